package txn

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/engine/coord"
	"millrace/internal/clock"
	"millrace/protocol"
)

// TestOrder: a decided end is durable before its client hears of it, markers come after that, and
// the transaction is complete when the last one is written.
func TestOrder(t *testing.T) {
	s := newStage(t, Defaults())
	as := s.init("x")
	s.enlist("x", as, false, "t", 0, 2)
	s.enlist("x", as, false, "u", 1)
	s.hold, s.mute = true, true
	if s.end(5, "x", as, true) != nil || len(s.markers) != 0 {
		t.Fatal("not durable yet")
	}
	s.decide(protocol.None)
	s.settle()
	if s.answers[s.tok] == nil || len(s.markers) != 3 || len(s.onWay) != 0 {
		t.Fatal(s.answers[s.tok], s.markers)
	}
	want := "t-0 t-2 u-1"
	for i, m := range s.markers {
		if got := fmt.Sprintf("%s-%d", m.Topic, m.Index); got != strings.Fields(want)[i] || m.ID != s.topics[m.Topic].id ||
			m.Producer != as.producer || m.Epoch != as.epoch+1 || !m.Commit || m.Version != epochBump || m.CoordinatorEpoch != s.epoch {
			t.Errorf("%+v", m)
		}
	}
	for i := range 3 {
		if len(s.onWay) != 0 {
			t.Fatalf("complete after %d markers", i)
		}
		s.mark(protocol.None)
		s.settle()
	}
	s.free()
	if s.state("x").status != CompleteCommit {
		t.Error(describe(s.state("x")))
	}
	s.check()
}

// TestPendingHoldsAllElse: while a record is on its way everything else of its id has to come again.
func TestPendingHoldsAllElse(t *testing.T) {
	s := newStage(t, Defaults())
	as := s.init("x")
	s.hold = true
	s.add("x", as, "t", 0)
	for _, got := range []string{
		codeOf(s.initAs(5, "x", nobody, second)), s.add("x", as, "t", 1), codeOf(s.end(5, "x", as, true)), codeOf(s.end(4, "x", as, true)),
	} {
		if got != "CONCURRENT_TRANSACTIONS" {
			t.Error(got)
		}
	}
	if got := s.enlist("x", as, true, "t", 0); got != "TRANSACTION_ABORTABLE" {
		t.Error("verified before it is durable:", got)
	}
	s.free()
	s.check()
}

// TestRefusedRecord: what could not be stored has not happened, and can be asked for again.
func TestRefusedRecord(t *testing.T) {
	s := newStage(t, Defaults())
	refuse := func(code protocol.Code, want string) {
		t.Helper()
		s.decide(code)
		s.settle()
		if got := codeOf(s.answers[s.tok]); got != want {
			t.Error(got, "want", want)
		}
		s.hold = false
		s.check()
	}
	s.hold = true
	s.initAs(5, "x", nobody, second)
	refuse(protocol.NotEnoughReplicas, "COORDINATOR_NOT_AVAILABLE")
	if d := s.c.Describe("x"); protocol.Code(d.ErrorCode) != protocol.TransactionalIdNotFound {
		t.Error("an id that was never stored is there")
	}
	as := s.init("x")
	s.hold = true
	s.add("x", as, "t", 0)
	refuse(protocol.KafkaStorageError, "NOT_COORDINATOR")
	s.add("x", as, "t", 0)
	s.hold = true
	s.end(5, "x", as, true)
	refuse(protocol.MessageTooLarge, "UNKNOWN_SERVER_ERROR")
	if r := s.end(5, "x", as, true); r.ErrorCode != 0 || r.ProducerEpoch != as.epoch+1 {
		t.Error(codeOf(r), r.ProducerEpoch)
	}
	s.check()
}

// TestFenceBumpsOnce: however often the fence of an open transaction fails, the epoch rises by one
// (KAFKA-19367), in both versions.
func TestFenceBumpsOnce(t *testing.T) {
	for _, version := range []int16{0, 2} {
		o := Defaults()
		o.Version = func() int16 { return version }
		s := newStage(t, o)
		as := s.init("x")
		s.add("x", as, "t", 0)
		for range 3 {
			s.hold = true
			s.initAs(5, "x", nobody, second)
			s.decide(protocol.RequestTimedOut)
			s.settle()
			if got := codeOf(s.answers[s.tok]); got != "COORDINATOR_NOT_AVAILABLE" {
				t.Fatal(got)
			}
		}
		s.hold = false
		if got := codeOf(s.initAs(5, "x", nobody, second)); got != "CONCURRENT_TRANSACTIONS" {
			t.Fatal(got)
		}
		m := s.written[len(s.written)-1]
		if m.Epoch != as.epoch+1 || m.Commit || m.Version != version || s.state("x").epoch != as.epoch+1 {
			t.Errorf("%+v", m)
		}
		if next := s.init("x"); next != (owner{as.producer, as.epoch + 2}) {
			t.Error(next)
		}
		got := codeOf(s.end(4, "x", as, true))
		if got != "PRODUCER_FENCED" {
			t.Error("whoever was fenced can go on:", got)
		}
	}
}

// TestLastEpoch: the end of a transaction with the last epoch brings another producer id, also when
// the coordinator ends it (KAFKA-20090); its client is told before the markers are written, and an
// end whose answer was lost is told the same.
func TestLastEpoch(t *testing.T) {
	for _, timeout := range []bool{false, true} {
		s := newStage(t, Defaults())
		s.init("x")
		s.set("x", func(now *state) { now.epoch = epochMax })
		as := owner{s.state("x").producer, epochMax}
		s.enlist("x", as, false, "t", 0)
		s.mute = true
		var next owner
		if timeout {
			s.tick(61 * time.Second)
		} else {
			r := s.end(5, "x", as, false)
			next = owner{r.ProducerID, r.ProducerEpoch}
			if got := codeOf(s.end(5, "x", next, false)); got != "CONCURRENT_TRANSACTIONS" {
				t.Error(got)
			}
		}
		if m := s.markers[0]; m.Producer != as.producer || m.Epoch != math.MaxInt16 {
			t.Errorf("%+v", m)
		}
		s.start() // the next producer id is in the record
		s.free()
		r := s.end(5, "x", as, false)
		if r.ErrorCode != 0 || r.ProducerID == as.producer || r.ProducerEpoch != 0 || !timeout && r.ProducerID != next.producer {
			t.Error(codeOf(r), r.ProducerID, next)
		}
		if now := s.state("x"); now.next != -1 || now.previous != as.producer {
			t.Error(describe(now))
		}
		if got := s.enlist("x", owner{r.ProducerID, 0}, false, "t", 0); got != "NONE" {
			t.Error(got)
		}
		s.check()
	}
}

// TestLastEpochWithoutIDs: without a producer id to follow, a transaction cannot end yet.
func TestLastEpochWithoutIDs(t *testing.T) {
	s := newStage(t, Defaults())
	s.init("x")
	s.set("x", func(now *state) { now.epoch = epochMax })
	as := owner{s.state("x").producer, epochMax}
	s.enlist("x", as, false, "t", 0)
	s.noIDs, s.c.ids = true, producerIDs{}
	if got := codeOf(s.end(5, "x", as, true)); got != "COORDINATOR_LOAD_IN_PROGRESS" {
		t.Error(got)
	}
	s.tick(time.Minute)
	if s.state("x").status != Ongoing {
		t.Error(describe(s.state("x")))
	}
	s.noIDs = false
	s.tick(5 * time.Second) // it is tried again
	if s.state("x").status != CompleteAbort {
		t.Error(describe(s.state("x")))
	}
	s.check()
}

// TestTimeout: a transaction that is open for too long is aborted, its client fenced, also over a
// restart and for what was left of its time.
func TestTimeout(t *testing.T) {
	for _, restart := range []bool{false, true} {
		s := newStage(t, Defaults())
		as := s.init("x")
		s.add("x", as, "t", 0)
		s.tick(40 * time.Second)
		s.add("x", as, "t", 1) // gives it no more time
		if restart {
			s.start()
		}
		s.tick(19 * time.Second)
		if s.state("x").status != Ongoing {
			t.Fatal("aborted too soon")
		}
		s.tick(2 * time.Second)
		if s.state("x").status != CompleteAbort || len(s.written) != 2 || s.written[0].Epoch != as.epoch+1 {
			t.Fatal(describe(s.state("x")), s.written)
		}
		if got := s.add("x", as, "t", 0); got != "PRODUCER_FENCED" {
			t.Error(got)
		}
		s.check()
	}
}

// TestTwoPhaseCommitHasNoTimeout: the longest timeout is that of KIP-939.
func TestTwoPhaseCommitHasNoTimeout(t *testing.T) {
	s := newStage(t, Defaults())
	as := s.init("x")
	s.add("x", as, "t", 0)
	s.set("x", func(now *state) { now.timeout = endless })
	s.tick(100 * 24 * time.Hour)
	if s.state("x").status != Ongoing {
		t.Error(describe(s.state("x")))
	}
	s.check()
}

// TestResume: an end that was decided before a crash is carried out after it, and the client that
// asks again hears that it is done.
func TestResume(t *testing.T) {
	for _, commit := range []bool{true, false} {
		s := newStage(t, Defaults())
		as := s.init("x")
		s.add("x", as, "t", 0, 1)
		s.mute = true
		s.end(4, "x", as, commit)
		s.mark(protocol.None)
		s.start()
		if len(s.markers) != 2 || s.markers[0].Commit != commit || s.markers[0].CoordinatorEpoch != s.epoch {
			t.Fatalf("%+v", s.markers)
		}
		if got := codeOf(s.end(4, "x", as, commit)); got != "CONCURRENT_TRANSACTIONS" {
			t.Error(got)
		}
		s.free()
		if got := codeOf(s.end(4, "x", as, commit)); got != "NONE" {
			t.Error(got)
		}
		s.check()
	}
}

// TestRecreatedTopic: no marker reaches a topic that was made anew under the name of one that was
// in the transaction, whenever that happens.
func TestRecreatedTopic(t *testing.T) {
	anew := topicRow{protocol.TopicID{77}, 4}
	for _, when := range []string{"open", "markers under way", "joined again"} {
		s := newStage(t, Defaults())
		as := s.init("x")
		s.add("x", as, "t", 0, 1)
		s.add("x", as, "u", 0)
		s.mute = true
		if when != "markers under way" {
			s.topics["t"] = anew
		}
		if when == "joined again" {
			if got := s.add("x", as, "t", 1); got != "NONE" || !s.state("x").has(&Partition{"t", anew.id, 1}) {
				t.Error(got)
			}
		}
		s.end(4, "x", as, true)
		s.topics["t"] = anew
		for len(s.markers) > 0 {
			code := protocol.None
			if m := s.markers[0]; m.Topic == "t" && m.ID != anew.id {
				if when != "markers under way" {
					t.Errorf("%s: %+v", when, m)
				}
				code = protocol.UnknownTopicOrPartition
			}
			s.mark(code)
			s.settle()
		}
		s.tick(time.Second)
		want := "[u-0]"
		if when == "joined again" {
			want = "[t-1 u-0]"
		}
		var got []string
		for _, m := range s.written {
			got = append(got, fmt.Sprintf("%s-%d", m.Topic, m.Index))
		}
		if fmt.Sprint(got) != want || s.state("x").status != CompleteCommit {
			t.Errorf("%s: %v, %v", when, got, s.state("x").status)
		}
		s.check()
	}
}

// TestDeletedTopic: a topic that is gone when its transaction is loaded holds nothing up.
func TestDeletedTopic(t *testing.T) {
	s := newStage(t, Defaults())
	x, y := s.init("x"), s.init("y")
	for _, topic := range []string{"t", "u"} {
		s.add("x", x, topic, 0)
		s.add("y", y, topic, 0)
	}
	s.mute = true
	s.end(4, "x", x, true)
	delete(s.topics, "t")
	s.start()
	if len(s.markers) != 1 || s.markers[0].Topic != "u" {
		t.Errorf("%+v", s.markers)
	}
	s.free()
	if got := codeOf(s.end(4, "y", y, false)); got != "NONE" {
		t.Error(got)
	}
	if a, b := s.state("x").status, s.state("y").status; a != CompleteCommit || b != CompleteAbort {
		t.Error(a, b)
	}
	s.check()
}

// TestEnlistWaits: a client of TV2 begins its next transaction before the markers of the last one
// are written, and need not hear of that (KAFKA-18654). It does not wait for long.
func TestEnlistWaits(t *testing.T) {
	s := newStage(t, Defaults())
	as := s.init("x")
	s.enlist("x", as, false, "t", 0)
	s.mute = true
	r := s.end(5, "x", as, true)
	next := owner{r.ProducerID, r.ProducerEpoch}
	if got := s.enlist("x", next, true, "t", 0); got != "CONCURRENT_TRANSACTIONS" {
		t.Error("to verify does not wait:", got)
	}
	var asked []Token
	for n := range int32(3) {
		if got := s.enlist("x", next, false, "t", n); got != "-" {
			t.Fatal(got)
		}
		asked = append(asked, s.tok)
	}
	s.tick(99 * time.Millisecond)
	s.check()
	s.free()
	for _, tok := range asked {
		if got := codeOf(s.answers[tok]); got != "NONE" {
			t.Error(got)
		}
	}
	if got := describe(s.state("x")); !strings.HasSuffix(got, "t[0 1 2]") {
		t.Error(got)
	}
	s.mute = true
	r = s.end(5, "x", next, true)
	s.enlist("x", owner{r.ProducerID, r.ProducerEpoch}, false, "t", 0)
	s.tick(100 * time.Millisecond)
	if got := codeOf(s.answers[s.tok]); got != "CONCURRENT_TRANSACTIONS" {
		t.Error(got)
	}
	s.enlist("x", owner{r.ProducerID, r.ProducerEpoch}, false, "t", 0)
	s.c.Unload(s.now, coord.PartitionOf("x", stateParts), &s.out)
	s.settle()
	if got := codeOf(s.answers[s.tok]); got != "NOT_COORDINATOR" {
		t.Error(got)
	}
}

// TestExpiry: an id that nobody used for a week goes, unless its transaction has not ended.
func TestExpiry(t *testing.T) {
	s := newStage(t, Defaults())
	for _, id := range []string{"idle", "busy", "open", "prepared"} {
		as := s.init(id)
		if id == "open" || id == "prepared" {
			s.add(id, as, "t", 0)
		}
		if id == "open" {
			s.set(id, func(now *state) { now.timeout = endless })
		}
		if id == "prepared" {
			s.mute = true
			s.end(4, id, as, true)
		}
	}
	s.tick(6 * 24 * time.Hour)
	s.init("busy")
	s.tick(25 * time.Hour)
	got := ""
	for _, id := range []string{"idle", "busy", "open", "prepared"} {
		got += fmt.Sprint(protocol.Code(s.c.Describe(id).ErrorCode) == protocol.TransactionalIdNotFound, " ")
	}
	if got != "true false false false " {
		t.Error(got)
	}
	s.check()
	s.free()
	s.tick(9 * 24 * time.Hour)
	if st := s.c.Stats(); st.Transactions[CompleteCommit] != 0 || st.Transactions[Ongoing] != 1 || s.c.bytes > 3000 {
		t.Errorf("%+v, %d bytes", st, s.c.bytes)
	}
	s.check()
}

// TestExpiryOfMany goes in steps, each with a batch that storage takes.
func TestExpiryOfMany(t *testing.T) {
	o := Defaults()
	o.BatchMax = func() int { return 2000 }
	s := newStage(t, o)
	for i := range 700 {
		s.init(fmt.Sprint("id", i))
	}
	s.hold = true
	s.tick(7*24*time.Hour + time.Hour)
	for _, a := range s.onWay {
		size := batchOverhead
		for _, r := range a.Records {
			size += recordSize(&r)
		}
		if size > 2000 {
			t.Fatalf("a batch of %d bytes", size)
		}
	}
	s.decide(protocol.NotEnoughReplicas) // these come again in an hour
	s.free()
	if left := s.c.Stats().Transactions[Empty]; left == 0 || left > 100 {
		t.Error(left)
	}
	s.tick(time.Hour)
	if left := s.c.Stats().Transactions[Empty]; left != 0 || s.c.bytes != 0 {
		t.Error(left, s.c.bytes)
	}
	s.check()
}

// TestMemory: whoever makes ids without end is refused before the others are.
func TestMemory(t *testing.T) {
	o := Defaults()
	o.Memory = 100_000
	s := newStage(t, o)
	as := s.init("x")
	for i := 0; ; i++ {
		r := s.initAs(5, fmt.Sprint("id", i), nobody, second)
		if r.ErrorCode != 0 {
			if codeOf(r) != "COORDINATOR_NOT_AVAILABLE" || i < 50 {
				t.Error(i, codeOf(r))
			}
			break
		}
	}
	if got := s.add("x", as, "t", 0, 1, 2, 3); got != "NONE" {
		t.Error(got)
	}
	if held, most := s.c.Memory(); held > most {
		t.Error(held, most)
	}
	s.topics["wide"] = topicRow{protocol.TopicID{5}, 1 << 20}
	all := make([]int32, 50_000)
	for i := range all {
		all[i] = int32(i)
	}
	if got := s.add("x", as, "wide", all...); got != "COORDINATOR_NOT_AVAILABLE" {
		t.Error(got)
	}
	s.c.o.Memory = 64 << 20
	s.c.o.BatchMax = func() int { return 100_000 }
	if got := s.add("x", as, "wide", all...); got != "UNKNOWN_SERVER_ERROR" {
		t.Error("a record that is too large would never end:", got)
	}
	s.check()
}

// A start has less memory than the one that let the ids in.
func TestLoadedBeyondTheLimit(t *testing.T) {
	s := newStage(t, Defaults())
	as := s.init("x")
	for i := range 100 {
		s.init(fmt.Sprint("id", i))
	}
	s.o.Memory = 20_000
	s.start()
	if got := s.add("x", as, "t", 0, 1); got != "NONE" {
		t.Error("an id that was there:", got)
	}
	if got := codeOf(s.initAs(5, "new", nobody, second)); got != "COORDINATOR_NOT_AVAILABLE" {
		t.Error("a new one:", got)
	}
}

// TestUnload: what was on its way when a partition was given up is answered when that is decided, and
// what comes of it is the next coordinator's.
func TestUnload(t *testing.T) {
	s := newStage(t, Defaults())
	as := s.init("x")
	old := s.init("old")
	s.add("x", as, "t", 0)
	s.mute = true
	s.end(4, "x", as, true)
	number := s.markers[0].Number
	s.tick(s.o.Expiration - time.Minute)
	s.hold = true
	s.add("old", old, "t", 0)
	add := s.tok
	s.initAs(5, "new", nobody, second)
	for p := range int32(stateParts) {
		s.c.Unload(s.now, p, &s.out)
	}
	s.c.Marked(s.now, number, protocol.None, &s.out)
	s.decide(protocol.None)
	s.decide(protocol.NotCoordinator)
	s.settle()
	if a, b := codeOf(s.answers[add]), codeOf(s.answers[s.tok]); a != "NOT_COORDINATOR" || b != a {
		t.Error(a, b)
	}
	if s.c.bytes != 0 || len(s.c.markers) != 0 || s.c.Next() != clock.Never {
		t.Error("something is left:", s.c.bytes, len(s.c.markers), s.c.Next())
	}
	s.start()
	s.free()
	if a, b := s.state("x").status, s.state("old").status; a != CompleteCommit || b != Ongoing {
		t.Error(a, b)
	}
	s.check()
}

// TestUnloadWhileExpiring: tombstones on their way do no harm to a partition that is gone.
func TestUnloadWhileExpiring(t *testing.T) {
	s := newStage(t, Defaults())
	s.init("x")
	s.hold = true
	s.tick(s.o.Expiration + s.o.ExpirationCheck)
	if len(s.onWay) != 1 {
		t.Fatal(s.onWay)
	}
	if got := codeOf(s.initAs(5, "x", nobody, second)); got != "CONCURRENT_TRANSACTIONS" {
		t.Error(got)
	}
	s.c.Unload(s.now, s.onWay[0].Partition, &s.out)
	s.decide(protocol.None)
	if s.c.bytes != 0 {
		t.Error(s.c.bytes)
	}
}

// A transaction is charged for its partitions, not for how often they were named.
func TestRepeatedPartitionsLeaveNoRoom(t *testing.T) {
	if got := join(nil, slices.Repeat([]Partition{{Topic: "t"}}, 10_000))[0].parts; len(got) != 1 || cap(got) > 8 {
		t.Error(len(got), cap(got))
	}
}

// All may end at once, and nothing refuses a marker.
func TestMarkersHaveRoomBeforehand(t *testing.T) {
	o := Defaults()
	o.Memory = 100 * markerCost
	s := newStage(t, o)
	s.topics["wide"] = topicRow{protocol.TopicID{5}, 60}
	all := make([]int32, 60)
	for i := range all {
		all[i] = int32(i)
	}
	x, y := s.init("x"), s.init("y")
	first, second := s.add("x", x, "wide", all...), s.add("y", y, "wide", all...)
	if first != "NONE" || second != "COORDINATOR_NOT_AVAILABLE" {
		t.Error(first, second)
	}
	s.check()
}
