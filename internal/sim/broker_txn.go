package sim

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine"
	"millrace/protocol"
)

// trade lets clients write to the ledger and others read it.
func (b *brokerRun) trade() {
	for i := range 1 + b.rng.IntN(4) {
		b.txns = append(b.txns, newTxn(b, i))
	}
	b.auditor = newAuditor(b, true)
	newAuditor(b, false)
}

// txnGrace is how long after its time a transaction of a client that is gone may keep readers back.
const txnGrace = 10 * time.Second

// settle waits until all transactions have come to their end, and looks at what is left.
func (b *brokerRun) settle() {
	l := b.ledger
	longest := int32(0)
	for _, c := range b.txns {
		longest = max(longest, c.timeout)
	}
	until := b.w.now.Mono.Add(time.Duration(longest)*time.Millisecond + txnGrace)
	free := func() bool {
		for _, p := range l.parts {
			if m := b.marks(l.id, p.index); m.LastStable < m.End {
				return false
			}
		}
		return true
	}
	if l.term == 0 { // else the coordinator may have forgotten what a partition has open
		b.run(5_000_000, func() bool { return free() || b.w.now.Mono > until })
		b.check(free(), "readers of what is committed wait for ever: %v", l.parts)
	}
	read := func() bool {
		for _, p := range l.parts {
			if p.end < b.marks(l.id, p.index).High {
				return false
			}
		}
		return true
	}
	b.check(b.run(2_000_000, read), "the ledger is not read to its end")
	l.balance(b)
	before := b.inquire()
	for i := range l.ids {
		b.check(l.term > 0 || before[i].input == l.taken[i], "%s has taken %d inputs, its offset is %d", l.idOf(i),
			l.taken[i], before[i].input)
	}
}

// dieAtFailpoint ends a life in the middle of a transaction's way, if it comes there within so many events.
// Some clients end with it, so that nobody repeats what the broker may have forgotten.
func (b *brokerRun) dieAtFailpoint(events int) {
	names := engine.Failpoints()
	// A durable marker is the moment at which the journals of two cores must agree.
	name, times := "Marker/durable", 1+b.rng.IntN(8)
	if b.rng.IntN(2) == 0 {
		name = names[b.rng.IntN(len(names))]
	}
	if b.run(events, func() bool { return b.reached[name] >= times }) {
		b.w.Tally[Failpoints]++
	}
	b.crash(b.rng.IntN(4) > 0)
	for _, c := range b.txns {
		if b.rng.IntN(4) > 0 {
			c.lose()
		}
	}
}

// standing is what the broker says of a transactional id at rest.
type standing struct {
	code    protocol.Code
	state   string
	timeout int32
	start   int64
	as      owner
	input   int64 // offset of its group
}

// inquire asks for all of them, until none has anything to do any more.
func (b *brokerRun) inquire() []standing {
	if b.ledger == nil {
		return nil
	}
	var all []standing
	var who *link
	ask := func() {}
	over := false
	who = newLink(b, func() { ask() }, nil)
	ask = func() {
		now, rest := make([]standing, b.ledger.ids), 0
		req := kmsg.NewPtrDescribeTransactionsRequest()
		for i := range now {
			req.TransactionalIDs = append(req.TransactionalIDs, b.ledger.idOf(i))
		}
		who.ask(req, func(r kmsg.Response) {
			for i, t := range r.(*kmsg.DescribeTransactionsResponse).TransactionStates {
				now[i] = standing{protocol.Code(t.ErrorCode), t.State, t.TimeoutMillis, t.StartTimestamp,
					owner{t.ProducerID, t.ProducerEpoch}, 0}
			}
		})
		for i := range now {
			who.ask(positionOf(b.ledger.name, b.ledger.idOf(i)), func(r kmsg.Response) {
				resp, s := r.(*kmsg.OffsetFetchResponse), &now[i]
				if resp.ErrorCode == 0 && resp.Topics[0].Partitions[0].ErrorCode == 0 && !loading(s.code) &&
					!strings.HasPrefix(s.state, "Prepare") && s.state != "Ongoing" {
					s.input = max(resp.Topics[0].Partitions[0].Offset, 0)
					rest++
				}
				if all, over = now, rest == len(now); !over && i == len(now)-1 {
					who.soon(20*time.Millisecond, ask)
				}
			})
		}
	}
	until := b.w.now.Mono.Add(txnGrace)
	b.run(5_000_000, func() bool { return over || b.w.now.Mono > until })
	b.check(over, "transactional ids do not come to rest: %+v", all)
	ask = func() {}
	return all
}
