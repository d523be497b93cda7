package franz

import (
	"context"
	"testing"
	"time"

	"millrace/loadgen/cluster"
	"millrace/loadgen/raw"
	"millrace/loadgen/result"
	"millrace/loadgen/workload"
	"millrace/test/broker"
)

// What a broker says of its work is what the load must have cost: on its way in, every byte is copied from
// the socket, to the tail and, unless the batch is large, to the journal; on its way out to the socket.
func TestWorkOfABroker(t *testing.T) {
	for _, io := range []string{"auto", "epoll"} {
		t.Run(io, func(t *testing.T) {
			p := broker.Start(t, "", "--io", io)
			w := short(workload.Produce, p.Addr)
			w.Topic, w.Client, w.BrokerPid, w.Admin = "work", workload.Raw, p.Pid(), p.Admin
			w.Rate, w.Warmup, w.Batch = workload.Rate{PerSecond: 40_000}, 0, workload.Batch{Records: 10}
			w.Messages, w.Duration = 24_000, time.Minute // it ends with the last answer: no work is done behind that
			if _, err := cluster.Prepare(context.Background(), w); err != nil {
				t.Fatal(err)
			}
			r, err := raw.Run(context.Background(), w)
			if err != nil {
				t.Fatal(err)
			}
			whole(t, r)
			did := r.Broker.Work
			// How many I/Os a request takes is up to the disk: a quick one gives each a write and a flush of its own.
			causes := r.Requests + did[result.IOs] + r.Requests/4 // the last are timers and jobs
			for name, most := range map[string]int64{result.SystemCalls: 10 * r.Requests, result.Wakes: causes,
				result.IOs: 5 * r.Requests, result.PageFaults: 1 << 20, result.FreshBytes: 1 << 30} {
				if n := did[name]; n < 1 || n > most {
					t.Errorf("%s: %d of %d requests", name, n, r.Requests)
				}
			}
			if n := did[result.CopiedBytes]; n < 3*r.AckedBytes || n > 4*r.AckedBytes {
				t.Errorf("%d bytes copied for %d", n, r.AckedBytes)
			}
			c := short(workload.Consume, p.Addr)
			c.Topic, c.Client, c.BrokerPid, c.Admin, c.Create = "work", workload.Raw, p.Pid(), p.Admin, false
			c.Again, c.Warmup = true, 0
			// Counted around the run: its own first look at the broker comes when answers are flowing already.
			before := usage(t, p)
			if r, err = raw.Run(context.Background(), c); err != nil {
				t.Fatal(err)
			}
			var n int64 // a client may have bytes before the core has heard that they are out
			for late := time.Now().Add(10 * time.Second); n < r.ReceivedBytes && time.Now().Before(late); {
				n = usage(t, p).Since(*before).Work[result.CopiedBytes]
			}
			if n < r.ReceivedBytes || n > 2*r.ReceivedBytes {
				t.Errorf("%d bytes copied for %d read", n, r.ReceivedBytes)
			}
		})
	}
}

func usage(t *testing.T, p *broker.Process) *result.Usage {
	t.Helper()
	source, err := result.NewCostSource(p.Pid(), p.Admin)
	if err != nil {
		t.Fatal(err)
	}
	var u result.Usage
	if err := source.ReadWork(t.Context(), &u); err != nil {
		t.Fatal(err)
	}
	return &u
}
