package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
	"millrace/protocol/batch"
)

// simTxn is a transactional producer. It speaks transaction.version 1, adding partitions beforehand, or 2;
// several may have one transactional id, and fence each other. Who loses the connection goes on by
// another, where the same may be sent again while the first is still on its way.
type simTxn struct {
	b      *brokerRun
	number int
	link   *link
	aside  *link // by which it says that it aborts while batches are on their way

	id      string
	slot    int  // its number
	modern  bool // transaction.version 2
	as      owner
	timeout int32
	seqs    map[*ledgerPart]int32
	stale   bool // requests of an earlier connection may yet come: TV1 has no other guard than a new epoch

	move   *transfer // nil: none is open
	queue  []*moving // its batches, in order
	added  map[*ledgerPart]bool
	asking int  // requests with batches that have no answer
	failed bool // one of them was refused for now
	commit bool // how it is to end
	hasty  bool // it is aborted at once, whatever is on its way
	asks   int  // times that this was sent
	gone   bool // it does not come back

	input  int64 // how much its group has taken in, −1: to be asked for
	listed bool  // the group's partition is in the transaction
	booked bool  // and so is the offset behind the input that the transaction is made of
}

// moving is a batch of a transaction.
type moving struct {
	part  *ledgerPart
	raw   []byte
	from  int // number of its first record in the transfer
	count int
	acked bool
	sent  bool
}

func newTxn(b *brokerRun, number int) *simTxn {
	c := &simTxn{b: b, number: number, as: owner{-1, -1}, input: -1}
	c.link, c.aside = newLink(b, c.next, c.down), newLink(b, func() {}, nil)
	return c
}

func (c *simTxn) down() {
	c.stale, c.asking, c.failed = true, 0, false
	c.hasty = c.hasty || c.move != nil && !c.commit && len(c.added) > 0 && c.b.rng.IntN(2) == 0
}

func (c *simTxn) soon() { c.link.soon(2*time.Millisecond, c.next) }

// next does what comes next.
func (c *simTxn) next() {
	b := c.b
	switch {
	case c.gone:
	case c.move == nil && b.ending:
	case c.as.pid < 0, c.move == nil && c.stale && !c.modern:
		c.init()
	case b.w.Chance(0.02):
		c.trouble()
	case c.input < 0:
		c.position()
	case c.move == nil:
		c.begin()
		c.next()
	case c.hasty, c.asks > 0: // it may have ended already: nothing more goes into it
		c.end()
	case !c.booked && (c.modern || c.listed) && b.rng.IntN(3) == 0:
		c.book()
	case !c.booked && !c.modern && !c.listed && b.rng.IntN(3) == 0:
		c.list()
	case !c.modern && c.unadded() != nil:
		c.add()
	case slices.ContainsFunc(c.queue, func(m *moving) bool { return !m.acked }):
		c.push()
	case c.commit && !c.booked:
		c.soon()
	default:
		c.end()
	}
}

// trouble is what happens to clients in the middle of their work.
func (c *simTxn) trouble() {
	b := c.b
	switch b.rng.IntN(5) {
	case 0:
		c.link.drop()
	case 1:
		c.link.vanish()
	case 2: // it ends, and another one begins in its place
		c.lose()
		c.link.vanish()
	case 3:
		c.gone = b.ending
		c.link.soon(time.Duration(c.timeout)*time.Millisecond*2, c.next)
	default:
		c.link.soon(10*time.Millisecond, c.next)
	}
}

// lose gives everything up: a transaction that is open is nobody's.
func (c *simTxn) lose() {
	if m := c.move; m != nil && m.fate == undecided {
		m.fate = aborted
		if c.asks > 0 && c.commit {
			m.fate = unsure
		}
	}
	c.move, c.as, c.queue, c.input = nil, owner{-1, -1}, nil, -1
}

// again says whether an answer only means that the same has to be asked again.
func (c *simTxn) again(code protocol.Code) bool {
	return loading(code) || code == protocol.ConcurrentTransactions || code == protocol.NotEnoughReplicas ||
		c.b.refused(code)
}

// fenced says whether somebody else has the transactional id, or its transaction took too long.
func fenced(code protocol.Code) bool {
	return code == protocol.ProducerFenced || code == protocol.InvalidProducerEpoch
}

// init asks for a producer id and an epoch, sometimes for those that follow the present ones.
func (c *simTxn) init() {
	b, l := c.b, c.b.ledger
	req := kmsg.NewPtrInitProducerIDRequest()
	req.SetVersion(int16(b.rng.IntN(6)))
	as := c.as
	if req.Version < 3 || b.rng.IntN(2) == 0 {
		as = owner{-1, -1}
	}
	if c.as.pid < 0 {
		c.slot = b.rng.IntN(l.ids)
		c.id = l.idOf(c.slot)
		c.timeout = int32(20 << b.rng.IntN(6))
	}
	modern := l.modern[c.slot] // a client of TV2 that was fenced could get the epoch of one that speaks TV1
	req.TransactionalID, req.TransactionTimeoutMillis = &c.id, c.timeout
	req.ProducerID, req.ProducerEpoch = as.pid, as.epoch
	c.link.ask(req, func(r kmsg.Response) {
		resp := r.(*kmsg.InitProducerIDResponse)
		switch code := protocol.Code(resp.ErrorCode); {
		case code == protocol.None:
			c.become(owner{resp.ProducerID, resp.ProducerEpoch})
			// Not before: if the answer is lost, sequences of TV1 that never arrived would go on under TV2.
			c.modern, c.stale, c.input = modern, false, -1
		case fenced(code) && as.pid >= 0:
			b.w.Tally[Fenced]++
			c.lose()
		default:
			b.check(c.again(code), "InitProducerId v%d of %s as %v: %v", resp.Version, c.id, as, code)
		}
		c.soon()
	})
}

// become takes a producer id with an epoch, which nobody else may have been given.
func (c *simTxn) become(as owner) {
	whose, given := c.b.ledger.owners[as]
	c.b.check(!given || whose == c.number, "client %d is given %v, client %d had it", c.number, as, whose)
	c.b.ledger.owners[as] = c.number
	if as != c.as {
		c.seqs = map[*ledgerPart]int32{}
	}
	c.as = as
}

// begin decides what is moved, and whether that is to last.
func (c *simTxn) begin() {
	b, l := c.b, c.b.ledger
	c.move = &transfer{serial: len(l.moves), as: c.as, id: c.id, input: c.input}
	l.moves = append(l.moves, c.move)
	c.queue, c.added, c.asks, c.asking, c.hasty = nil, map[*ledgerPart]bool{}, 0, 0, false
	c.failed, c.listed, c.booked = false, false, false
	c.commit = b.rng.IntN(4) > 0
	batches, left := 1+b.rng.IntN(6), int64(0)
	for i := range batches {
		m := &moving{part: l.parts[b.rng.IntN(len(l.parts))], from: len(c.move.places), count: 1 + b.rng.IntN(3)}
		var bb batch.Builder
		bb.Reset(batch.Options{Idempotent: true, Transactional: true, ProducerID: c.as.pid, ProducerEpoch: c.as.epoch,
			BaseSequence: c.seqs[m.part], Codec: batch.Codec(b.rng.IntN(4) / 3 * 2)})
		for k := range m.count {
			sum := b.rng.Int64N(2000) - 1000
			if i == batches-1 && k == m.count-1 {
				sum = -left
			}
			left += sum
			value := fmt.Sprintf("%d/%d/%d/%s", c.move.serial, m.from+k, sum, padding[:b.rng.IntN(len(padding))])
			bb.Add(b.w.now.Wall, nil, []byte(value), nil)
			c.move.places = append(c.move.places, spot{m.part, -1})
		}
		v, err := bb.Finish()
		b.check(err == nil, "building a batch: %v", err)
		m.raw = append([]byte(nil), v...)
		if !c.commit && (c.modern || i > 0) && b.rng.IntN(6) == 0 {
			break // it gives up early: this one is never sent
		}
		c.seqs[m.part] = batch.AddSequence(c.seqs[m.part], int32(m.count))
		c.queue = append(c.queue, m)
	}
}

// unadded is a partition that the transaction needs next and does not have.
func (c *simTxn) unadded() *ledgerPart {
	for _, m := range c.queue {
		if !c.added[m.part] {
			return m.part
		}
	}
	return nil
}

// add puts the next partition into the transaction, or all.
func (c *simTxn) add() {
	b := c.b
	parts := []int32{c.unadded().index}
	if b.rng.IntN(2) == 0 {
		parts = parts[:0]
		for i := range b.ledger.parts {
			parts = append(parts, int32(i))
		}
	}
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.SetVersion(int16(b.rng.IntN(4)))
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = c.id, c.as.pid, c.as.epoch
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: b.ledger.name, Partitions: parts}}
	c.link.ask(req, func(r kmsg.Response) {
		got := r.(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions
		b.check(len(got) == len(parts), "AddPartitionsToTxn of %d partitions answers for %d", len(parts), len(got))
		if c.passes("AddPartitionsToTxn", protocol.Code(got[0].ErrorCode)) {
			for _, i := range parts {
				c.added[b.ledger.parts[i]] = true
			}
		}
		c.soon()
	})
}
