package txn

import (
	"encoding/hex"
	"fmt"
	"math"
	"os"
	"reflect"
	"strings"
	"testing"

	"millrace/engine/coord"
)

// TestRecordsOfKafka makes the requests that Apache Kafka 4.3.1 got, at the same times, and
// compares what is in the log afterwards byte by byte, but for the field that came after 4.3.1.
func TestRecordsOfKafka(t *testing.T) {
	b, err := os.ReadFile("testdata/kafka.txt")
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Split(strings.TrimSpace(string(b)), "\n")[1:]
	s := newStage(t, Defaults())
	s.c.ids = producerIDs{next: 0x21, end: 5000}
	at := func(wall int64) { s.now.Wall = 0x1a298d5ac00 + wall }
	at(0xd0)
	as := s.init("fence")
	s.add("fence", as, "t", 1)
	at(0xd4)
	s.mute = true
	s.initAs(5, "fence", nobody, 60*second)
	at(0xd8)
	s.free()
	at(0xe2)
	s.initAs(5, "fence", as, 60*second) // with the epoch before the fence: no bump
	at(0xe4)
	now := s.init("fence")
	at(0xe5)
	s.initAs(5, "fence", now, 60*second)
	at(0xe7)
	s.initAs(5, "fence", now, 60*second) // again: no bump
	log := s.log[coord.PartitionOf("fence", stateParts)]
	if len(log) != len(want) {
		t.Fatalf("%d records, not %d", len(log), len(want))
	}
	for i, last := range []string{"", "", "0000", "0000", "0000", "", "0002", "0002"} {
		if last != "" { // a third tagged field
			const two = "0008000000000000002102020002"
			want[i] = strings.TrimSuffix(want[i], "02"+two) + "03" + two + "0402" + last
		}
	}
	for i, r := range log {
		if got := hex.EncodeToString(r.Key) + " " + hex.EncodeToString(r.Value); got != want[i] {
			t.Errorf("record %d:\n%s\n%s", i, got, want[i])
		}
	}
}

// TestValues are values that TransactionLog.valueToBytes of Apache Kafka 4.3.1 gives.
func TestValues(t *testing.T) {
	in := []topic{{name: "t", parts: []int32{3}}}
	const at = 1700000000000
	for _, c := range []struct {
		s       state
		version int16
		want    string
	}{
		{state{status: Empty, timeout: 60000, producer: 1000, previous: 1000, next: -1, start: -1, updated: at}, 0,
			"000000000000000003e800000000ea6000ffffffff0000018bcfe56800ffffffffffffffff"},
		{state{status: Empty, timeout: 60000, producer: 1000, previous: 1000, next: -1, start: -1, updated: at}, 2,
			"000100000000000003e800000000ea6000000000018bcfe56800ffffffffffffffff01000800000000000003e8"},
		{state{status: Ongoing, timeout: 60000, producer: 1000, previous: 1000, next: -1, start: at + 1, updated: at + 1, topics: in}, 0,
			"000000000000000003e800000000ea60010000000100017400000001000000030000018bcfe568010000018bcfe56801"},
		{state{status: Ongoing, version: 2, timeout: 60000, producer: 1000, previous: 1000, next: -1, start: at + 1, updated: at + 1, topics: in}, 2,
			"000100000000000003e800000000ea60010202740200000003000000018bcfe568010000018bcfe5680102000800000000000003e802020002"},
		{state{status: PrepareCommit, version: 2, epoch: math.MaxInt16, timeout: 60000, producer: 1000, previous: 1000, next: 2000, start: at + 1, updated: at + 2, topics: in}, 2,
			"000100000000000003e87fff0000ea60020202740200000003000000018bcfe568020000018bcfe5680103000800000000000003e8010800000000000007d002020002"},
		{state{status: CompleteCommit, version: 2, timeout: 60000, producer: 2000, previous: 1000, next: -1, start: at + 1, updated: at + 3}, 2,
			"000100000000000007d000000000ea6004010000018bcfe568030000018bcfe5680102000800000000000003e802020002"},
	} {
		c.s.last = -1
		got := c.s.value(c.version)
		if hex.EncodeToString(got) != c.want {
			t.Errorf("%+v\n%x\n%s", c.s, got, c.want)
		}
		back, ok := read(got)
		if c.version < 1 { // what has no place there
			c.s.previous, c.s.version = -1, 0
		}
		if !ok || !reflect.DeepEqual(back, c.s) {
			t.Errorf("%+v\nbecomes\n%+v", c.s, back)
		}
	}
	if got := hex.EncodeToString(key("tid")); got != "00000003746964" {
		t.Error(got)
	}
}

// TestBadRecords: what no coordinator can have written is counted and left out, and so are records
// of kinds that are not known.
func TestBadRecords(t *testing.T) {
	good := state{status: Ongoing, timeout: 1, producer: 1, next: -1, start: 1, topics: []topic{{name: "t", parts: []int32{3, 1, 3}}}}
	edited := func(edit func(*state)) []byte {
		s := good
		s.topics = []topic{good.topics[0], {name: "u"}}
		edit(&s)
		return s.value(epochBump)
	}
	lastOf := func(field ...byte) []byte { // other length and bytes of the field at the end, lastEpochTag
		v := good.value(epochBump)
		return append(v[:len(v)-3], field...)
	}
	s := newStage(t, Defaults())
	p := coord.PartitionOf("x", stateParts)
	s.c.Unload(s.now, p, &s.out)
	s.c.Loading(p, stateParts)
	for _, v := range [][]byte{
		{}, {0}, {0, 2, 0}, {0, 1, 0}, edited(func(s *state) { s.status = Dead }), edited(func(s *state) { s.status = -1 }),
		edited(func(s *state) { s.producer = -1 }), edited(func(s *state) { s.epoch = -1 }), edited(func(s *state) { s.timeout = -1 }),
		edited(func(s *state) { s.topics[1].name = "t" }), edited(func(s *state) { s.topics[1].name = "" }),
		edited(func(s *state) { s.topics[1].parts = []int32{-1} }), edited(func(s *state) { s.last = -2 }),
		lastOf(0), lastOf(1, 0), lastOf(3, 0, 0, 0), lastOf(2, 0),
	} {
		bad := s.c.Stats().Bad
		s.c.Load(p, coord.Entry{Record: Record{Key: key("x"), Value: v}, Producer: coord.NoTransaction})
		if s.c.Stats().Bad != bad+1 {
			t.Errorf("%x is taken", v)
		}
	}
	before := s.c.Stats()
	s.c.Load(p, coord.Entry{Record: Record{Key: []byte{0}, Value: good.value(1)}, Producer: coord.NoTransaction})
	s.c.Load(p, coord.Entry{Record: Record{Key: key(""), Value: good.value(1)}, Producer: coord.NoTransaction})
	s.c.Load(p, coord.Entry{Record: Record{Key: key("x"), Value: good.value(1)}, Producer: 7})
	s.c.Marker(p, coord.Marker{Producer: 7, Commit: true})
	s.c.Load(p, coord.Entry{Record: Record{Key: []byte{0, 1}, Value: good.value(1)}, Producer: coord.NoTransaction})
	s.c.Load(p, coord.Entry{Record: Record{Key: key("x")}, Producer: coord.NoTransaction}) // a tombstone of nothing
	if now := s.c.Stats(); now.Bad != before.Bad+3 || now.Skipped != before.Skipped+1 || now.Transactions != before.Transactions {
		t.Errorf("%+v", now)
	}
	s.c.Load(p, coord.Entry{Record: Record{Key: key("x"), Value: good.value(1)}, Producer: coord.NoTransaction})
	s.c.LoadDone(s.now, p, &s.out)
	if got := fmt.Sprint(s.state("x").topics[0].parts); got != "[1 3]" {
		t.Error(got)
	}
}

// FuzzLoad: whatever lies in __transaction_state, loading neither panics nor leaves a coordinator
// that does.
func FuzzLoad(f *testing.F) {
	one := state{status: Ongoing, timeout: 60000, producer: 1000, previous: 1000, next: -1, start: 1, updated: 1,
		topics: []topic{{name: "t", parts: []int32{3}}, {name: "gone", parts: []int32{0}}}}
	f.Add(key("x"), one.value(2), true)
	f.Add(key("x"), one.value(0), true)
	one.status, one.epoch, one.next, one.version = PrepareCommit, math.MaxInt16, 2000, 2
	f.Add(key("x"), one.value(2), false)
	f.Add(key("x"), []byte(nil), true)
	one.status, one.epoch = Ongoing, math.MaxInt16 // what nobody writes
	f.Add(key("x"), one.value(2), false)
	f.Add([]byte{0, 1, 0, 0}, []byte{0, 1}, false)
	f.Fuzz(func(t *testing.T, k, v []byte, twice bool) {
		if len(v) == 0 {
			v = nil
		}
		s := newStage(t, Defaults())
		as := s.init("x")
		p := coord.PartitionOf("x", stateParts)
		s.c.Unload(s.now, p, &s.out)
		s.c.Loading(p, stateParts)
		s.c.Load(p, coord.Entry{Record: Record{Key: k, Value: v}, Producer: coord.NoTransaction})
		if twice {
			s.c.Load(p, coord.Entry{Record: s.log[p][0], Producer: coord.NoTransaction})
		}
		s.c.LoadDone(s.now, p, &s.out)
		s.settle()
		for _, t := range s.c.partitions[p].list {
			if back, ok := read(t.value(epochBump)); !ok || describe(&transaction{id: t.id, state: back}) != describe(t) {
				s.t.Fatalf("%s is not what its record says", describe(t))
			}
		}
		for range 3 {
			s.initAs(5, "x", nobody, second)
			s.add("x", as, "t", 1)
			s.end(5, "x", as, true)
			s.tick(2 * s.o.ExpirationCheck)
		}
	})
}
