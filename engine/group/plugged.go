package group

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/protocol"
)

// plugged is what makes a group one of a Kind.
type plugged struct {
	writes
	kind    *Kind
	members Members
	now     *Turn
	taken   int // records of the turn that are in writes
	timers  map[string]*timer
	charged int
	fresh   bool   // its first batch is not durable
	was     *group // until then: what it was before
}

func newPlugged(g *group, kind *Kind, members Members) *plugged {
	s := &plugged{kind: kind, members: members, timers: make(map[string]*timer)}
	s.g, s.rules = g, s
	g.plugged, g.other = s, s
	s.weigh()
	return s
}

func (s *plugged) weigh() {
	n := s.members.Bytes()
	s.g.charge(n - s.charged)
	s.charged = n
}

// Serve has a group of a Kind answer a request, now or when what it changed is durable.
func (c *Coordinator) Serve(now clock.Now, tok Token, a Ask, out *Effects) {
	c.begin(now, out)
	c.serve(tok, a)
}

func (c *Coordinator) serve(tok Token, a Ask) {
	i := slices.IndexFunc(c.o.Kinds, func(k Kind) bool { return k.Name == a.Kind })
	invariant.Checkf(i >= 0, "group: there are no %s groups", a.Kind)
	kind, version := &c.o.Kinds[i], a.Request.GetVersion()
	p, g, code := c.find(a.Group)
	var s *plugged
	if g != nil && g.plugged != nil && g.plugged.kind == kind {
		s = g.plugged
	}
	switch {
	case code != protocol.None:
	case s != nil && s.wait(func() func() {
		a := a
		a.Group, a.Request = strings.Clone(a.Group), keep(a.Request)
		return func() { c.serve(tok, a) }
	}):
		return
	case s == nil && !(a.Create && (g == nil || g.yields(kind))):
		code = protocol.GroupIdNotFound
	case !c.spare(s.growth(kind, &a), g == nil):
		code = noMemory(g == nil)
	}
	if code != protocol.None {
		c.reply(tok, a.Refuse(version, code))
		return
	}
	var resp kmsg.Response
	ask := func(m Members, t *Turn) { resp = a.Serve(m, t, a.Request) }
	done := func(code protocol.Code) {
		if code != protocol.None {
			resp = a.Refuse(version, storeError(code))
		}
		c.reply(tok, resp)
	}
	if s != nil {
		s.change(ask, done)
		return
	}
	name := strings.Clone(a.Group)
	members, t := kind.New(name), c.newTurn()
	if ask(members, t); len(t.records) == 0 {
		done(protocol.None)
		return
	}
	c.found(p, g, name, kind, members, t, done)
}

// growth is what a request adds to a group; s is nil for one that it begins.
func (s *plugged) growth(kind *Kind, a *Ask) (n int) {
	var m Members
	if s != nil {
		m = s.members
	} else {
		m, n = kind.New(a.Group), groupCost
	}
	if a.Growth != nil {
		n += a.Growth(m, a.Request)
	}
	return n
}

// found makes a group of a Kind with what its first request changed.
func (c *Coordinator) found(p *partition, old *group, name string, kind *Kind, members Members, t *Turn,
	done func(protocol.Code)) {
	if old != nil {
		p.remove(old)
	}
	g := c.newGroup(p, name)
	if old != nil {
		g.inherit(old.offsets)
	}
	s := newPlugged(g, kind, members)
	s.open, s.now, s.fresh, s.was, s.done = true, t, true, old, []func(protocol.Code){done}
	s.rebalance()
	if old != nil && old.recorded() {
		s.add(Record{Key: groupKey(name)})
	}
	s.take()
	s.store()
}

// yields says whether a group of a Kind may take the place of this one.
func (g *group) yields(kind *Kind) bool {
	return g.other == nil && g.isEmpty() && len(g.pending) == 0 && kind.Replaces
}

// noOffsets says whether it is of such a Kind.
func (g *group) noOffsets() bool { return g.plugged != nil && g.plugged.kind.NoOffsets }

// recorded says whether a classic group has a record of its own, beside offsets.
func (g *group) recorded() bool { return g.protocolType != "" || g.generation > 0 || g.blankRecord }

// change lets a request change the group. done runs once: with None when that is durable, or else
// when it is undone.
func (s *plugged) change(change func(m Members, t *Turn), done func(protocol.Code)) {
	alone, epoch := s.turn(), s.members.Epoch()
	change(s.members, s.now)
	if s.members.Epoch() != epoch {
		s.rebalance()
	}
	s.done = append(s.done, done)
	s.take()
	if alone {
		s.store()
	}
}

// take takes over what the turn has come to since.
func (s *plugged) take() {
	s.cut()
	for _, r := range s.now.records[s.taken:] {
		s.add(r)
	}
	s.taken = len(s.now.records)
	s.set(s.now)
}

// set arms and stops timers.
func (s *plugged) set(t *Turn) {
	for _, o := range t.timers {
		at := s.timers[o.name]
		if at == nil {
			at = &timer{}
			at.fire = func() { s.expire(o.name, at) }
			s.timers[o.name] = at
		}
		if o.after > 0 {
			s.g.c.arm(at, o.after)
			continue
		}
		s.g.c.timers.cancel(at)
		at.due = clock.Never
		delete(s.timers, o.name)
	}
	t.timers = t.timers[:0]
}

// expire is called when a timer's time is there. While it waits for its turn it may be set anew.
func (s *plugged) expire(name string, t *timer) {
	if t.due > s.g.c.now.Mono || s.wait(func() func() { return func() { s.expire(name, t) } }) {
		return
	}
	s.change(func(m Members, t *Turn) { m.Expired(t, name) }, func(protocol.Code) {})
}

// begin is part of turning.
func (s *plugged) begin() { s.now, s.taken = s.g.c.newTurn(), 0 }

// last is part of turning.
func (s *plugged) last() bool { return false }

// end is part of turning.
func (s *plugged) end() (undo func(from int), whole bool) {
	t := s.now
	s.now, s.taken = nil, 0
	s.weigh()
	for _, w := range t.works {
		s.work(w.run, func(v any) {
			s.change(func(_ Members, t *Turn) { w.then(t, v) }, func(protocol.Code) {})
		})
	}
	return func(from int) {
		for i := len(t.undo) - 1; i >= from; i-- { // a new group is undone from the first
			t.undo[i].run()
		}
		s.loaded()
	}, s.fresh
}

// decided is part of turning.
func (s *plugged) decided(code protocol.Code) {
	fresh, was := s.fresh, s.was
	s.fresh, s.was = false, nil
	if fresh && code != protocol.None && !s.g.dead {
		s.g.giveBack(was)
	}
}

// loadPlugged takes a record of a group of a Kind.
func (c *Coordinator) loadPlugged(p *partition, kind *Kind, key, value []byte) bool {
	name, _, ok := text(key[2:])
	if !ok {
		return false
	}
	g := p.groups[string(name)]
	if value == nil && (g == nil || g.plugged == nil || g.plugged.kind != kind) {
		return true
	}
	if g == nil {
		g = c.newGroup(p, string(name))
		g.since = -1
	}
	if s := g.plugged; s != nil && s.kind != kind { // that group was deleted, and this one has its name
		g.charge(-s.charged)
		g.plugged = nil
	}
	if g.plugged == nil {
		newPlugged(g, kind, kind.New(g.name))
	}
	ok = g.plugged.members.Load(key, value)
	g.plugged.weigh()
	return ok
}

// kindOf is the Kind that has records with such a key, nil: none.
func (c *Coordinator) kindOf(version int16) *Kind {
	for i := range c.o.Kinds {
		if slices.Contains(c.o.Kinds[i].Records, version) {
			return &c.o.Kinds[i]
		}
	}
	return nil
}

// Members is a group of a Kind, to be read only; nil: there is none.
func (c *Coordinator) Members(kind, name string) (Members, protocol.Code) {
	_, g, code := c.find(name)
	switch {
	case name == "":
		return nil, protocol.InvalidGroupId
	case code != protocol.None:
		return nil, code
	case g == nil || g.plugged == nil || g.plugged.kind.Name != kind:
		return nil, protocol.GroupIdNotFound
	}
	return g.plugged.members, protocol.None
}
