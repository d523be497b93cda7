package replica

import (
	"slices"
	"testing"

	"millrace/engine/peer"
	"millrace/internal/arena/arenatest"
	"millrace/protocol/batch"
	"millrace/segment"
)

func twoBatches() []byte { return slices.Concat(batch.Filler(5, 7, 1), batch.Filler(9, 12, 2)) }

// No bit changes on the way unnoticed, also outside of Kafka's CRC, and wherever the leader's memory is cut.
func TestEveryBitCounts(t *testing.T) {
	payload := twoBatches()
	for at := range payload {
		m := records{from: 5, sum: 77}
		m.sumUp([]segment.Extent{{Mem: payload[:at]}, {Mem: payload[at:]}}, new([batch.HeaderSize]byte))
		_, other := m.sound(78, payload)
		if first, ok := m.sound(77, payload); !ok || other || first != 5 || m.to != 12 {
			t.Fatalf("cut at %d: %+v; as of another partition: %v", at, m, other)
		}
		for bit := range 8 {
			damaged := slices.Clone(payload)
			damaged[at] ^= 1 << bit
			if _, ok := m.sound(77, damaged); ok {
				t.Fatalf("bit %d of byte %d", bit, at)
			}
		}
	}
}

func TestHeaderThatFaults(t *testing.T) {
	pages := arenatest.Faulty(t, twoBatches(), batch.HeaderSize+10)
	if _, ok := new(records).sumUp([]segment.Extent{{Mem: pages}}, new([batch.HeaderSize]byte)); ok {
		t.Error("it was summed")
	}
}

func TestRecordsOfAnOlderLeader(t *testing.T) {
	var m records
	c := peer.Reader([]byte{2, 10, 24, 0, 0, 0, 2})
	if m.fields(c); !c.OK() || m != (records{number: 1, from: 5, to: 12, counted: true}) {
		t.Errorf("%+v", m)
	}
}

func FuzzMessages(f *testing.F) {
	f.Add([]byte{2, 10, 24, 0, 0, 0, 2}, twoBatches())
	f.Fuzz(func(t *testing.T, fields, payload []byte) {
		var m records
		for _, read := range []peer.Fields{new(want).fields, new(stop).fields, new(start).fields,
			new(answer).fields, m.fields} {
			read(peer.Reader(fields))
		}
		if first, ok := m.sound(0, payload); ok && (first < 0 || first > m.to) {
			t.Fatalf("%+v begins at %d", m, first)
		}
	})
}
