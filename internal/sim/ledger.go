package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/raftmeta"
)

// ledger is a topic to which transactions write what they move between accounts: the amounts of each of
// them are 0 together. Who reads what is committed sees all of a transaction, or nothing.
type ledger struct {
	name   string
	id     protocol.TopicID
	parts  []*ledgerPart
	moves  []*transfer   // by serial
	owners map[owner]int // which client has a producer id with an epoch
	ids    int           // transactional ids
	modern []bool        // which of them speak transaction.version 2: none goes back
	taken  []int64       // how many inputs of each, in the end
	term   int           // power losses that may have taken what was acknowledged: then ids are new
}

// owner is a producer id with an epoch.
type owner struct {
	pid   int64
	epoch int16
}

// transfer is what one transaction moves.
type transfer struct {
	serial int
	as     owner
	id     string
	input  int64  // what it is made of: each input of an id is taken once
	places []spot // of its records, in the order in which they are sent
	fate   fate
	safe   bool // it was decided when the broker started
}

// spot is where a record is.
type spot struct {
	part   *ledgerPart
	offset int64 // −1: not acknowledged
}

// fate is what clients know of the end of a transaction.
type fate uint8

const (
	undecided fate = iota
	unsure         // it was to be committed, and nobody heard of it
	committed
	aborted
	forgotten // a power loss may have taken some of it
)

// newLedger makes the topic in every second run; nil: there are no transactions in this one.
func newLedger(b *brokerRun, create func(string, int, ...raftmeta.Config) *dataTopic) *ledger {
	rng := rand.New(rand.NewPCG(b.o.Seed, 0x74786e73))
	if rng.IntN(2) == 0 {
		return nil
	}
	d := create("ledger", 1+rng.IntN(4), b.configs()...)
	create("__transaction_state", 1+rng.IntN(4), raftmeta.Config{Name: "cleanup.policy", Value: "compact"},
		raftmeta.Config{Name: "segment.bytes", Value: fmt.Sprint(4 << (10 + rng.IntN(8)))})
	l := &ledger{name: d.name, id: d.id, owners: map[owner]int{}, ids: 1 + rng.IntN(3)}
	l.modern = make([]bool, l.ids)
	for i := range d.parts {
		p := &ledgerPart{of: l, index: int32(i)}
		p.begin()
		l.parts = append(l.parts, p)
	}
	return l
}

// ledgerPart is one partition: its log as somebody saw it who reads everything, and what answers said of
// it that the log did not yet show.
type ledgerPart struct {
	of    *ledger
	index int32
	log   []entry
	told  []told
	floor int64 // what the last start found

	// What follows from the log.
	end    int64
	open   []openTxn       // in order
	ended  []endedTxn      // those that were aborted, by marker
	epochs map[int64]int16 // of producers
	stable map[int64]int64 // last stable offset, by high watermark
}

// entry is a batch.
type entry struct {
	base, next int64
	as         owner
	marker     batch.Marker
	moved      []amount // of its records
	fate       fate
}

// amount is a record: what a transfer brings to an account.
type amount struct {
	serial, number int
	sum            int64
}

type openTxn struct {
	pid, first int64
	from       int // its first batch in the log
}

type endedTxn struct{ pid, first, last int64 }

func (p *ledgerPart) String() string { return fmt.Sprintf("%s-%d", p.of.name, p.index) }

func (p *ledgerPart) begin() {
	p.end, p.open, p.ended = 0, nil, nil
	p.epochs, p.stable = map[int64]int16{}, map[int64]int64{0: 0}
}

// learn takes the next batch of the log.
func (p *ledgerPart) learn(b *brokerRun, v batch.View) {
	b.check(v.BaseOffset() == p.end && v.IsTransactional(), "%v: batch %d…%d, transactional %v, follows %d", p,
		v.BaseOffset(), v.NextOffset(), v.IsTransactional(), p.end)
	e := entry{base: v.BaseOffset(), next: v.NextOffset(), as: owner{v.ProducerID(), v.ProducerEpoch()},
		marker: batch.NoMarker}
	if v.IsControl() {
		e.marker = batch.MarkerOf(v)
		b.check(e.marker != batch.NoMarker, "%v: a control batch without a marker at %d", p, e.base)
	}
	for it := v.Records(plainOf(v)); !v.IsControl() && it.Next(); {
		var a amount
		_, err := fmt.Sscanf(string(it.Record.Value), "%d/%d/%d/", &a.serial, &a.number, &a.sum)
		b.check(err == nil && a.serial < len(p.of.moves), "%v: record %q at %d", p, it.Record.Value, it.Record.Offset)
		m := p.of.moves[a.serial]
		b.check(a.number < len(m.places) && m.places[a.number].part == p && m.as == e.as,
			"%v: record %d of transfer %d, which is of %v, is at %d as one of %v", p, a.number, a.serial, m.as,
			it.Record.Offset, e.as)
		at := &m.places[a.number].offset
		b.check(*at < 0 || *at == it.Record.Offset, "%v: record %d of transfer %d is at %d, it was at %d", p, a.number,
			a.serial, it.Record.Offset, *at)
		*at = it.Record.Offset
		e.moved = append(e.moved, a)
	}
	p.log = append(p.log, e)
	p.follow(b, len(p.log)-1)
	p.compare(b)
}

// follow notes what follows from a batch of the log.
func (p *ledgerPart) follow(b *brokerRun, i int) {
	e := &p.log[i]
	known, ok := p.epochs[e.as.pid]
	b.check(!ok || e.as.epoch >= known, "%v: batch of %v at %d, its epoch was %d", p, e.as, e.base, known)
	p.epochs[e.as.pid] = e.as.epoch
	at := -1
	for k := range p.open {
		if p.open[k].pid == e.as.pid {
			at = k
		}
	}
	switch {
	case e.marker == batch.NoMarker:
		e.fate = undecided
		if at < 0 {
			p.open = append(p.open, openTxn{e.as.pid, e.base, i})
		}
	case at >= 0:
		p.decide(p.open[at], e)
		p.open = append(p.open[:at], p.open[at+1:]...)
	}
	p.end = e.next
	p.stable[p.end] = p.end
	if len(p.open) > 0 {
		p.stable[p.end] = p.open[0].first
	}
}

// decide ends a transaction with a marker.
func (p *ledgerPart) decide(t openTxn, marker *entry) {
	fate := committed
	if marker.marker == batch.Abort {
		fate = aborted
		p.ended = append(p.ended, endedTxn{t.pid, t.first, marker.base})
	}
	for k := t.from; p.log[k].base < marker.base; k++ {
		if e := &p.log[k]; e.as.pid == t.pid && e.marker == batch.NoMarker {
			e.fate = fate
		}
	}
}

// cut takes all from end on: a power loss did.
func (p *ledgerPart) cut(b *brokerRun, end int64) {
	b.check(end >= p.floor, "%v: End is %d, %d was safe", p, end, p.floor)
	for n := len(p.log); n > 0 && p.log[n-1].next > end; n-- {
		p.log = p.log[:n-1]
	}
	p.begin()
	for i := range p.log {
		p.follow(b, i)
	}
	kept := p.told[:0]
	for _, t := range p.told {
		if t.high <= end {
			kept = append(kept, t)
		}
	}
	p.told = kept
}

// forget: a power loss may have taken some of what was acknowledged. Of a transaction that was decided
// when the broker started it took nothing.
func (l *ledger) forget(b *brokerRun) {
	for _, p := range l.parts {
		p.cut(b, b.marks(l.id, p.index).End)
	}
	for _, m := range l.moves {
		if m.safe {
			continue
		}
		m.fate = forgotten
		for i := range m.places {
			if p := &m.places[i]; p.offset >= p.part.end {
				p.offset = -1
			}
		}
	}
	l.term++
}

// found follows a start: what is there then cannot be lost any more.
func (l *ledger) found(b *brokerRun) {
	for _, p := range l.parts {
		p.floor = b.marks(l.id, p.index).End
	}
	for i := range l.modern {
		l.modern[i] = l.modern[i] || b.rng.IntN(3) == 0
	}
	for _, m := range l.moves {
		m.safe = m.safe || m.fate == committed || m.fate == aborted
	}
}

// balance holds the logs against what clients know of their transactions.
func (l *ledger) balance(b *brokerRun) {
	type account struct {
		records int
		sum     int64
	}
	accounts := make([]account, len(l.moves))
	for _, p := range l.parts {
		for i := range p.log {
			for _, a := range p.log[i].moved {
				if p.log[i].fate == committed {
					accounts[a.serial].records++
					accounts[a.serial].sum += a.sum
				}
			}
		}
	}
	taken := map[string][]int64{} // inputs of each id
	for i, m := range l.moves {
		a := accounts[i]
		whole := a.records == len(m.places) && a.sum == 0
		b.check(m.fate == forgotten || m.fate != committed && a.records == 0 || m.fate != aborted && whole,
			"transfer %d of %v: %d of %d records are committed, their sum is %d; its client says %d", i, m.as,
			a.records, len(m.places), a.sum, m.fate)
		if a.records > 0 && m.fate != forgotten {
			taken[m.id] = append(taken[m.id], m.input)
		}
	}
	for i := range l.ids {
		id := l.idOf(i)
		slices.Sort(taken[id])
		for k, input := range taken[id] {
			b.check(input == int64(k), "%s: of its inputs it has taken %v", id, taken[id])
		}
		l.taken = append(l.taken, int64(len(taken[id])))
	}
}

// idOf is a transactional id, which is a group's, too.
func (l *ledger) idOf(i int) string { return fmt.Sprintf("txn-%d-%d", l.term, i) }
