package record

import (
	"context"
	"os/exec"
	"syscall"
	"time"

	"millrace/bench/workspace"
	"millrace/internal/parallel"
)

// A shared machine changes its speed by a tenth within seconds, which hides differences of a few percent between runs
// that follow each other. Interleaved runs go on at the same time, but all generators except one are stopped: each
// broker has the machine to itself, and all have the same seconds of it. That suits loads without a schedule. Rates
// are a share of the real ones, and latencies mean nothing.

// timeSlice is long beside a request, and no divisor of the 100 ms in which hypervisors hand out processor time.
const timeSlice = 37 * time.Millisecond

// interleaved measures all variants at once.
func (c *Experiment) interleaved(ctx context.Context, l *Load, round int, order []string) ([]*Sample, error) {
	for _, name := range order {
		if err := c.prepare(ctx, l, name); err != nil {
			return nil, err
		}
	}
	c.turn = make(chan struct{}, 1)
	defer func() { c.turn = nil }()
	samples := make([]*Sample, len(order))
	err := parallel.Do(len(order), len(order), func(i int) (err error) {
		samples[i], err = c.measure(ctx, l, round, order[i])
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, s := range samples {
		s.Disturbed = "" // by each other, and by the rest alike
		c.row(l, s)
	}
	workspace.Rest(ctx, c.Settle, c.Patience)
	return samples, nil
}

// generate runs a load generator to its end.
func (c *Experiment) generate(cmd *exec.Cmd) error {
	if c.turn == nil {
		return cmd.Run()
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // a stopped one would stay for ever
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	_ = cmd.Process.Signal(syscall.SIGSTOP)
	for len(ended) == 0 {
		c.turn <- struct{}{} // a channel serves who has waited longest
		_ = cmd.Process.Signal(syscall.SIGCONT)
		time.Sleep(timeSlice)
		_ = cmd.Process.Signal(syscall.SIGSTOP)
		<-c.turn
	}
	return <-ended
}
