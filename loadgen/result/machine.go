package result

import (
	"fmt"
	"time"

	"github.com/prometheus/procfs"
)

// Most kernels sample user and system time at their tick, and a paced load beats with that: the same one reads as 0.03
// cores or as 1. Idle time they take from the clock (proc_stat(5), CONFIG_NO_HZ). So Busy is what is left of the time,
// and the samples only say how it is divided.

var origin = time.Now()

// ReadMachine reads the machine's counters, of which Since makes sense.
func ReadMachine() (Machine, error) {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return Machine{}, fmt.Errorf("result: %w", err)
	}
	at := time.Since(origin)
	stat, err := fs.Stat()
	if err != nil {
		return Machine{}, fmt.Errorf("result: %w", err)
	}
	m := machineAt(at, len(stat.CPU), stat.CPUTotal)
	// Not every kernel tells of pressure: zero then.
	if p, err := fs.PSIStatsForResource("cpu"); err == nil && p.Some != nil {
		m.Waiting = float64(p.Some.Total) / 1e6
	}
	return m, nil
}

func machineAt(at time.Duration, cores int, t procfs.CPUStat) Machine {
	m := Machine{Cores: cores, System: t.System, Interrupt: t.IRQ + t.SoftIRQ, Steal: t.Steal}
	m.User = t.User + t.Nice // guest time is in user
	m.Busy = float64(cores)*at.Seconds() - t.Idle - t.Iowait - t.Steal
	if t.Idle == 0 { // a sandbox does not tell
		m.Busy = m.sampled()
	}
	return m
}

func (m *Machine) sampled() float64 { return m.User + m.System + m.Interrupt }

// Since is what was done between two readings; broker and generator, over the same time, tell
// what was theirs. A broker that does not run on this machine, or does not tell its user time, is
// nil.
func (m Machine) Since(from Machine, broker, generator *Cost) *Machine {
	cores := m.Cores
	take(&m, &from)
	if m.Cores = cores; cores != from.Cores {
		m.Busy = m.sampled()
	}
	var own Cost
	for _, c := range []*Cost{broker, generator} {
		if c != nil {
			own.CPUSeconds, own.User = own.CPUSeconds+c.CPUSeconds, own.User+c.User
		}
	}
	m.Busy = max(m.Busy, own.CPUSeconds) // what is stolen from an idle processor was taken off twice
	seen := m.User
	if sampled := m.sampled(); sampled > 0 {
		scale := m.Busy / sampled
		m.User, m.System, m.Interrupt = scale*m.User, scale*m.System, scale*m.Interrupt
	}
	// Others do not beat with the tick, so the samples have all of theirs: what scaling adds is the load's.
	m.Foreign = max(min(min(seen, m.User)-own.User, m.Busy-own.CPUSeconds), 0)
	return &m
}
