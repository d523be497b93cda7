package sim

import (
	"fmt"
	"slices"
	"time"

	"millrace/engine"
	"millrace/internal/clock"
	"millrace/netio"
)

// longSleep is more than the pauses after which a core looks again at what waits for memory or for a copy.
const longSleep = 10 * time.Millisecond

// drive runs one of the engine's cores as its driver would.
func (w *World) drive(c *engine.Core, turned func()) *Core {
	var in engine.Input
	var out engine.Output
	var jobs []Job
	turns, seen := 0, map[int]uint32{}
	return w.AddCore(func(now clock.Now, done []netio.Completion) ([]netio.Op, []Job, clock.Instant) {
		c.Gather(&in)
		in.Now, in.Done = now, done
		c.Step(&in, &out)
		c.Perform(&out)
		if turns++; turns%4 == 0 && out.Next > now.Mono.Add(longSleep) && !c.Ended() { // most turns stay as they are
			checkSleep(c, &in, &out)
		}
		if c.Unwoken(&out, seen) {
			panic(broken("a core has messages, and is not woken"))
		}
		turned()
		jobs = jobs[:0]
		for _, j := range out.Jobs {
			jobs = append(jobs, Job{Run: j.Run, Done: func(v any) { c.JobDone(j, v) }})
		}
		return out.Ops, jobs, out.Next
	})
}

// checkSleep gives a core one more turn, in which nothing has happened (engine's I8). Whatever it sends then would have
// waited for chance on an idle broker; here other clients hide that.
func checkSleep(c *engine.Core, in *engine.Input, out *engine.Output) {
	for i := range out.Ops {
		out.Ops[i].Vec = slices.Clone(out.Ops[i].Vec) // a turn uses these arrays again
	}
	var more engine.Output
	in.Done, in.Events = nil, in.Events[:0]
	c.Step(in, &more)
	c.Perform(&more)
	for _, op := range more.Ops {
		if op.Kind == netio.OpSend || op.Kind == netio.OpWake {
			panic(broken(fmt.Sprintf("a core would have slept for %v with something to send (op %d, tag %d)",
				out.Next.Sub(in.Now.Mono), op.Kind, op.Tag.Kind())))
		}
	}
	out.Ops, out.Jobs, out.Next = append(out.Ops, more.Ops...), append(out.Jobs, more.Jobs...), more.Next
}
