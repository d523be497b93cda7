package engine

import (
	"runtime"
	"runtime/debug"
	"sync"

	"golang.org/x/sys/unix"

	"millrace/internal/bulk"
	"millrace/internal/clock"
	"millrace/internal/sched"
	"millrace/netio"
)

// The driver is where a core meets a thread, a clock and the kernel. Everything here
// has a twin in the simulator.

const (
	// reapMax is how many completions one turn takes.
	reapMax = 512
	// yieldEach is how often a core steps aside by itself.
	yieldEach = clock.Instant(sched.YieldEach)
)

// driver runs one core on one ring.
type driver struct {
	core  *Core
	ring  netio.Ring
	jobs  helpers
	spare *sched.Spare // for those that compute
	cpu   int          // to pin to; −1: let the kernel choose
	done  chan struct{}
}

// run turns until the core says that it has ended. It keeps its thread to itself.
func (d *driver) run(clk clock.Clock) {
	runtime.LockOSThread() // never unlocked: the thread dies with the goroutine
	defer close(d.done)
	debug.SetPanicOnFault(true) // a disk may fail under the page cache: who reads there takes the fault
	sched.Pin(d.cpu)
	sched.Urgent()
	var in Input
	var out Output
	buf := make([]netio.Completion, reapMax)
	c := d.core
	began := clk.Now()
	yielded := began.Mono
	for {
		c.Gather(&in)
		in.Now = began
		c.Step(&in, &out)
		bulk.Fence() // only from here on does anybody learn of what the turn has copied
		d.submit(&out, buf)
		c.Perform(&out)
		if c.ended() {
			return
		}
		parked := clk.Now()
		in.Handed = parked.Mono
		yield := parked.Mono-yielded > yieldEach
		if yield {
			yielded = parked.Mono
		}
		in.Done = buf[:d.reap(buf, &out, yield, clk)]
		began = clk.Now()
		if began.Mono-parked.Mono > yieldEach {
			yielded = began.Mono // nobody looks after who sleeps
		}
		c.stats.BusyNanos += uint64(parked.Mono - in.Now.Mono)
		c.stats.ParkedNanos += uint64(began.Mono - parked.Mono)
	}
}

// reap ends a turn. Any Reap may take a wake-up, so a turn has to follow it before the core sleeps.
func (d *driver) reap(buf []netio.Completion, out *Output, yield bool, clk clock.Clock) int {
	switch {
	case yield:
		defer runtime.Gosched() // the kernel works meanwhile
	case !out.Rest:
		return d.ring.Reap(buf, out.Next)
	case len(out.Ops) == 0: // else those go first, and the next turn rests
		left := unix.NsecToTimespec(int64(max(out.Next.Sub(clk.Now().Mono), 0)))
		_ = unix.Nanosleep(&left, nil) // not in the ring, where each request would wake it
	}
	return d.ring.Reap(buf, 0)
}

// submit hands the turn's wishes over. A full ring is emptied by extra turns that only
// take completions.
func (d *driver) submit(out *Output, buf []netio.Completion) {
	for i := range out.Jobs {
		d.jobs[out.Jobs[i].Lane].run(out.Jobs[i], d.core, d.spare)
		out.Jobs[i] = Job{}
	}
	ops := out.Ops
	for len(ops) > 0 {
		n := d.ring.Submit(ops)
		ops = ops[n:]
		if len(ops) > 0 {
			d.core.keep(buf[:d.ring.Reap(buf, 0)])
			out.Next = 0 // for what was kept, and for a wake-up that went with it
		}
	}
}

// jobPool runs jobs on a few goroutines, which come and go with the work.
type jobPool struct {
	mu    sync.Mutex
	queue []func()
	busy  int
	limit int
	quiet sync.WaitGroup
}

// helpers are those of a broker, by lane.
type helpers [lanes]*jobPool

// newHelpers: jobs that open files come in floods and hardly wait. If more ran than Go has processors beside the
// cores', a core would queue behind them each time it wakes (docs/decisions/0049-wide-fetches.md).
func newHelpers(cores int) helpers {
	return helpers{
		laneUsual: {limit: 16}, laneCrypto: {limit: max(1, runtime.NumCPU()-cores)},
		laneOpen: {limit: max(2, runtime.NumCPU()-cores)}, laneSearch: {limit: max(2, runtime.NumCPU()-cores)},
	}
}

// wait returns when none has anything to do.
func (h helpers) wait() {
	for _, p := range h {
		p.quiet.Wait()
	}
}

func (p *jobPool) run(j Job, c *Core, spare *sched.Spare) {
	then := j.Then
	p.push(func() {
		var v any
		switch work := func() { v = j.Run() }; {
		case !j.Computes:
			work()
		case j.Lane == laneCrypto: // short, and a handshake is a coroutine
			sched.Preemptible(work)
		default:
			spare.Run(func() { sched.Preemptible(work) })
		}
		c.inbox.Post(func(c *Core) { then(c, v) })
	})
}

func (p *jobPool) push(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue = append(p.queue, f)
	if p.busy < p.limit {
		p.busy++
		p.quiet.Add(1)
		go p.loop()
	}
}

func (p *jobPool) loop() {
	defer p.quiet.Done()
	for {
		p.mu.Lock()
		if len(p.queue) == 0 {
			p.busy--
			p.mu.Unlock()
			return
		}
		f := p.queue[0]
		p.queue[0] = nil
		p.queue = p.queue[1:]
		p.mu.Unlock()
		f()
	}
}
