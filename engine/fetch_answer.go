package engine

import (
	"cmp"
	"slices"

	"millrace/engine/conn"
	"millrace/engine/session"
	"millrace/protocol"
	"millrace/protocol/hot"
	"millrace/segment"
)

var noAborted = []hot.Aborted{}

// fetchCut says that an item's records belong behind the first pos bytes of the answer.
type fetchCut struct {
	pos  int
	item int32
}

// answer is part of reader: it encodes what was read.
func (t *fetchTask) answer(c *Core) {
	cn := c.net.Find(t.to)
	if cn == nil {
		return // the connection is closing and ends the task with its answers
	}
	sessionID := int32(0)
	if t.ticketed {
		if sessionID = t.ticket.ID(); !t.ticket.Current() {
			t.code = protocol.InvalidFetchSessionEpoch
			t.items = t.items[:0]
		}
	}
	cn.Failures = t.failures()
	deferred := c.net.Quotas().On() && c.net.DeferFetch(cn, t.recordBytes())
	records := c.choose(t, cn.Session(), deferred)
	if !deferred {
		c.net.Fetched(cn, records)
	}
	b, mem := t.room(c, cn, t.metaMax()+c.scratch.hints.bytes)
	if mem == nil {
		return
	}
	pieces := t.lineUp(c.encodeFetch(t, mem, sessionID, t.throttleMillis(c, cn)), records)
	pieces.Scarce = pieces.Scarce || b == nil
	if len(t.cuts) > 0 && !cn.Session().Internal {
		c.noteDelivery(t)
	}
	if t.wide != nil {
		c.fetches.idle.setIdle(c, t)
	}
	t.close(c)
	if t.code != protocol.None {
		c.requests.Count(protocol.Fetch, t.code)
	}
	c.net.RespondPieces(cn, t.to, b, pieces)
}

// recordBytes is how many the answer would have.
func (t *fetchTask) recordBytes() (total int) {
	for i := range t.items {
		if it := &t.items[i]; it.read >= 0 {
			if r := &t.subs[it.core].reads[it.read]; t.fits(r, total) {
				total += r.bytes
			}
		}
	}
	return total
}

// choose decides which partitions go into the answer, and which with records: in the
// session's order until the request's limit. An answer that a quota has deferred has none.
func (c *Core) choose(t *fetchTask, client *conn.Session, deferred bool) int {
	c.scratch.hints.reset()
	total := 0
	for i := range t.items {
		it := &t.items[i]
		res := session.Result{Code: it.code, HighWatermark: -1, LogStart: -1}
		it.send = false
		if it.read >= 0 {
			r := &t.subs[it.core].reads[it.read]
			if it.code = r.code; r.code != protocol.None {
				if r.high, r.lso, r.start = -1, -1, -1; t.version >= fetchHints {
					it.leader = c.hint(client, r.tp, r.code)
				}
			}
			if r.code == protocol.KafkaStorageError && t.version <= 5 {
				it.code = protocol.NotLeaderOrFollower // older clients do not know the other
			}
			res.Code, res.HighWatermark, res.LogStart, res.Must = it.code, r.high, r.start, r.nearest >= 0
			if res.AtEnd = r.atEnd; !deferred && t.fits(r, total) {
				it.send = true
				res.Records = r.bytes
				total += r.bytes
			}
		}
		it.keep = t.ticket.Respond(it.part, &res)
		if !it.keep && it.send {
			it.send = false
			total -= res.Records
		}
	}
	return total
}

func (c *Core) encodeFetch(t *fetchTask, dst []byte, sessionID, throttleMillis int32) []byte {
	w := &c.scratch.fetchAnswer
	t.cuts = t.cuts[:0]
	w.Begin(dst, t.version, t.correlation, throttleMillis, t.code, sessionID, countTopics(t.items))
	for i := 0; i < len(t.items); {
		if !t.items[i].keep {
			i++
			continue
		}
		end, n := runOf(t.items, i)
		c.scratch.name = append(c.scratch.name[:0], t.items[i].part.Topic...)
		w.Topic(c.scratch.name, t.items[i].part.TopicID, n)
		for ; i < end; i++ {
			if t.items[i].keep {
				c.encodeFetched(w, t, i)
			}
		}
	}
	return w.End(c.scratch.hints.nodes)
}

func (c *Core) encodeFetched(w *hot.FetchWriter, t *fetchTask, i int) {
	it := &t.items[i]
	res := &c.scratch.fetchResult
	*res = hot.FetchResult{
		Index: it.part.Want.Index, Code: it.code, Preferred: -1, Leader: it.leader,
		HighWatermark: -1, LastStable: -1, LogStart: -1,
	}
	if t.committed && it.code == protocol.None || it.read < 0 { // what cannot be looked at has none, for Kafka
		res.Aborted = noAborted
	}
	if it.read >= 0 {
		r := &t.subs[it.core].reads[it.read]
		res.HighWatermark, res.LastStable, res.LogStart, res.Preferred = r.high, r.lso, r.start, r.nearest
		if it.send {
			res.Records, r.sent = r.bytes, true
			if r.aborted[1] > r.aborted[0] {
				res.Aborted = c.leftOut(t.subs[it.core].aborted[r.aborted[0]:r.aborted[1]])
			}
		}
	}
	if it.code != protocol.None {
		c.requests.Count(protocol.Fetch, it.code)
	}
	cut := w.Partition(res)
	if it.send {
		t.cuts = append(t.cuts, fetchCut{pos: cut, item: int32(i)})
	}
}

// leftOut is how clients want to know of aborted transactions: in the order in which they began.
func (c *Core) leftOut(all []segment.Abort) []hot.Aborted {
	list := c.scratch.aborted[:0]
	for _, a := range all {
		list = append(list, hot.Aborted{ProducerID: a.PID, FirstOffset: a.First})
	}
	slices.SortFunc(list, func(a, b hot.Aborted) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	c.scratch.aborted = list
	return list
}

// runOf returns where the run of items of one topic that begins at i ends, and how many
// of them go into the answer.
func runOf(items []fetchItem, i int) (end, n int) {
	for end = i; end < len(items); end++ {
		if !items[end].keep {
			continue
		}
		if !items[end].sameTopic(&items[i]) {
			break
		}
		n++
	}
	return end, n
}

func (it *fetchItem) sameTopic(other *fetchItem) bool {
	return it.part.Topic == other.part.Topic && it.part.TopicID == other.part.TopicID
}

func countTopics(items []fetchItem) int {
	n := 0
	for i := 0; i < len(items); {
		if !items[i].keep {
			i++
			continue
		}
		i, _ = runOf(items, i)
		n++
	}
	return n
}

// lineUp puts the pieces of the answer together, which has mem and so many bytes of records.
func (t *fetchTask) lineUp(mem []byte, records int) conn.Pieces {
	p, at := conn.Pieces{Vec: t.pieces[:0], Size: len(mem) + records}, 0
	for _, cut := range t.cuts {
		if cut.pos > at {
			p.Vec = append(p.Vec, conn.Piece(mem[at:cut.pos]))
			at = cut.pos
		}
		it := &t.items[cut.item]
		s := t.subs[it.core]
		r := &s.reads[it.read]
		p.Scarce = p.Scarce || s.scarce
		addExtents(&p, s.extents[r.from:r.to])
	}
	if at < len(mem) {
		p.Vec = append(p.Vec, conn.Piece(mem[at:]))
	}
	t.pieces = p.Vec
	return p
}

func addExtents(p *conn.Pieces, exts []segment.Extent) {
	for _, e := range exts {
		if p.Vec = append(p.Vec, conn.Piece(e.Mem)); e.Buf.Borrowed() {
			p.Windows++
		}
	}
}

// metaMax is the room that the answer takes at most, without its records.
func (t *fetchTask) metaMax() int {
	n := hot.FetchAnswerMax
	var last *fetchItem
	for i := range t.items {
		it := &t.items[i]
		if !it.keep {
			continue
		}
		if last == nil || !it.sameTopic(last) {
			n, last = n+hot.FetchTopicMax+len(it.part.Topic), it
		}
		if n += hot.FetchPartitionMax; it.send {
			r := &t.subs[it.core].reads[it.read]
			n += hot.AbortedMax * (r.aborted[1] - r.aborted[0])
		}
	}
	return n
}
