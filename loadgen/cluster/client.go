package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"time"

	"millrace/loadgen/result"
	"millrace/loadgen/workload"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// dialTimeout and firstAnswer bound how long an unreachable broker takes to be told.
	dialTimeout = 5 * time.Second
	firstAnswer = 15 * time.Second
)

// common are the options of every client of a load.
func common(w *workload.Workload) ([]kgo.Opt, error) {
	p, err := w.Connection.Open()
	if err != nil {
		return nil, fmt.Errorf("loadgen: %w", err)
	}
	return append(p.ClientOptions(dialTimeout), kgo.SeedBrokers(w.Brokers...), kgo.ClientID("loadgen"),
		kgo.SoftwareNameAndVersion("loadgen", "1"), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(250*time.Millisecond)), nil
}

// CostSource reads what the load's broker uses; nil when that is not asked for.
func CostSource(w *workload.Workload) (*result.CostSource, error) {
	p, err := w.Connection.Open()
	if err != nil {
		return nil, fmt.Errorf("loadgen: %w", err)
	}
	s, err := result.NewCostSource(w.BrokerPid, w.Admin)
	if s != nil {
		s.Client = p.HTTP()
	}
	return s, err
}

// SessionLifetime is for how long a login holds at the first broker that accepts one; 0: for ever, or
// there is none.
func SessionLifetime(ctx context.Context, w *workload.Workload) time.Duration {
	p, err := w.Connection.Open()
	if err != nil || !p.Authenticates() {
		return 0
	}
	for _, addr := range w.Brokers {
		within, cancel := context.WithTimeout(ctx, dialTimeout)
		lifetime, err := p.Lifetime(within, addr)
		cancel()
		if err == nil {
			return lifetime
		}
	}
	return 0
}

// NewClient is a client with the load's common options and more.
func NewClient(w *workload.Workload, more ...kgo.Opt) (*kgo.Client, error) {
	opts, err := common(w)
	if err != nil {
		return nil, err
	}
	cl, err := kgo.NewClient(append(opts, more...)...)
	if err != nil {
		return nil, fmt.Errorf("loadgen: franz-go: %w", err)
	}
	return cl, nil
}

// reach connects and asks something, so that what is wrong with the way to the broker is told
// before any load.
func reach(ctx context.Context, cl *kgo.Client, w *workload.Workload) error {
	within, cancel := context.WithTimeout(ctx, firstAnswer)
	defer cancel()
	err := cl.Ping(within)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, context.DeadlineExceeded):
		err = fmt.Errorf("no answer within %v", firstAnswer)
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("loadgen: no broker listens at %s (%w): is it running, and is --brokers right?",
			strings.Join(w.Brokers, ", "), syscall.ECONNREFUSED)
	}
	var unknown *net.DNSError
	if errors.As(err, &unknown) && unknown.IsNotFound {
		return fmt.Errorf("loadgen: nobody knows the host %s: is --brokers right?", unknown.Name)
	}
	p, _ := w.Connection.Open() // the client was made by it
	if words := cmp.Or(p.Refusal(err), p.HangUp(err)); words != "" {
		err = errors.New(words)
	}
	return fmt.Errorf("loadgen: no way to a broker at %s: %w", strings.Join(w.Brokers, ", "), err)
}
