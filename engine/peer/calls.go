package peer

import (
	"maps"
	"slices"

	"millrace/protocol"
)

// Fields names those of a request or of an answer, to write them or to read them.
type Fields func(c *Codec)

// Caller asks other brokers.
type Caller struct {
	Links *Set
	to    map[protocol.NodeID]*calling
}

// calling is the calls to one broker.
type calling struct {
	caller  *Caller
	link    *Link
	last    uint64
	waiting map[uint64]call
}

type call struct {
	answer Fields
	then   func(answered bool)
}

// Call sends a request of a kind above 0. then runs when its answer has been read, or when the link has broken: then it
// may have been carried out or not.
func (c *Caller) Call(to protocol.NodeID, kind uint8, request, answer Fields, then func(answered bool)) {
	k := c.to[to]
	if k == nil {
		if c.to == nil {
			c.to = map[protocol.NodeID]*calling{}
		}
		k = &calling{caller: c, waiting: map[uint64]call{}}
		k.link, c.to[to] = c.Links.Dial(to, c.Links.o.Core, true, k), k
	}
	k.last++
	k.waiting[k.last] = call{answer, then}
	k.link.numbered(kind, k.last, request)
}

// GiveUp ends the calls to a broker.
func (c *Caller) GiveUp(to protocol.NodeID) {
	if k := c.to[to]; k != nil {
		k.link.Close()
	}
}

func (l *Link) numbered(kind uint8, number uint64, fields Fields) {
	c := l.Begin(kind)
	Int(c, &number)
	fields(c)
	l.End(nil)
}

func (k *calling) Message(_ uint8, fields *Codec, _ []byte) bool {
	var number uint64
	Int(fields, &number)
	if w, ok := k.waiting[number]; ok {
		delete(k.waiting, number)
		w.answer(fields)
		w.then(fields.OK())
	}
	return true
}

func (k *calling) Closed() {
	delete(k.caller.to, k.link.Node)
	for _, number := range slices.Sorted(maps.Keys(k.waiting)) {
		k.waiting[number].then(false)
	}
}

// Callee answers the calls of a link. Serve reads a request at once, and replies once; false: it is not understood.
type Callee struct {
	Link  *Link
	Serve func(kind uint8, request *Codec, reply func(answer Fields)) bool
}

// Message is part of Handler.
func (e Callee) Message(kind uint8, fields *Codec, _ []byte) bool {
	var number uint64
	Int(fields, &number)
	if !e.Serve(kind, fields, func(answer Fields) { e.Link.numbered(kind, number, answer) }) {
		e.Link.Fail("a call is not understood")
	}
	return true
}

// Closed is part of Handler.
func (Callee) Closed() {}
