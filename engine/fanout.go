package engine

import (
	"millrace/engine/admin"
)

// gather runs fn once on each core named in at, and then done here. fn may answer
// later by calling its argument, from its own core, exactly once. It is the way of cold
// requests that touch partitions of several cores.
func (c *Core) gather(cores []int, fn func(c *Core, i int, ok func()), done func()) {
	left := len(cores)
	if left == 0 {
		done()
		return
	}
	home := c.id
	for i, core := range cores {
		c.call(core, func(on *Core) {
			fn(on, i, func() {
				on.call(home, func(*Core) {
					if left--; left == 0 {
						done()
					}
				})
			})
		})
	}
}

// OnPartitions is part of admin.Core. A partition that moves is waited for.
func (s services) OnPartitions(list []admin.PartitionWork, done func()) {
	c := s.c
	byCore := make([][]*admin.PartitionWork, c.cores())
	for i, w := range list {
		core := c.topics.byID[w.Of.Topic].parts[w.Of.Partition].core
		if byCore[core] == nil {
			byCore[core] = make([]*admin.PartitionWork, 0, len(list)/len(byCore)+1)
		}
		byCore[core] = append(byCore[core], &list[i])
	}
	var cores []int
	for i := range byCore {
		if len(byCore[i]) > 0 {
			cores = append(cores, i)
		}
	}
	c.gather(cores, func(on *Core, i int, ok func()) {
		left := len(byCore[cores[i]])
		one := func(*Core) {
			if left--; left == 0 {
				ok()
			}
		}
		here := func() { one(on) }
		for _, w := range byCore[cores[i]] {
			on.onOwner(w.Of, func(at *Core, p *partition) {
				ok := here
				if at != on {
					ok = func() { at.call(on.id, one) }
				}
				if p != nil {
					w.Do(local{at, p}, ok)
					return
				}
				if w.Code != nil {
					*w.Code = int16(at.topics.absent(w.Of))
				}
				ok()
			})
		}
	}, done)
}
