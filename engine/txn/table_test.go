package txn

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// reach brings "x" into a status by requests, and gives the producer as the coordinator has it.
func reach(s *stage, status Status, version int16) owner {
	s.init("x")
	as := s.init("x") // epoch 1, so that there is one before it
	if status == Empty {
		return as
	}
	if got := s.enlist("x", as, false, "t", 0); got != "NONE" {
		s.t.Fatal(got)
	}
	if status == Ongoing {
		return as
	}
	s.mute = status.decided()
	r := s.end(version, "x", as, status == PrepareCommit || status == CompleteCommit)
	t := s.state("x")
	if r.ErrorCode != 0 || t.status != status {
		s.t.Fatal(codeOf(r), t.status)
	}
	return owner{t.producer, t.epoch}
}

var reachable = []Status{Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit, CompleteAbort}

// outcome is what a request was answered, and where it led if it did something.
func outcome(s *stage, before string, code string) string {
	t := s.state("x")
	if after := describe(t); after != before {
		s.mute = false
		s.settle()
		return code + " " + t.status.String()
	}
	return code
}

// TestEndTxn5 is the table of KIP-890: a retry has the epoch before the present one. While markers
// are being written everything has to come again, as in Kafka, whose rows for the Prepare states
// stand behind that check.
func TestEndTxn5(t *testing.T) {
	const pf, its, ct, none = "PRODUCER_FENCED", "INVALID_TXN_STATE", "CONCURRENT_TRANSACTIONS", "NONE"
	want := map[Status][4]string{ // commit: retry, current; abort: retry, current
		Empty:          {pf, its, pf, "NONE CompleteAbort"},
		Ongoing:        {pf, "NONE CompleteCommit", pf, "NONE CompleteAbort"},
		CompleteCommit: {none, its, its, "NONE CompleteAbort"},
		CompleteAbort:  {pf, its, none, "NONE CompleteAbort"},
		PrepareCommit:  {ct, ct, ct, ct},
		PrepareAbort:   {ct, ct, ct, ct},
	}
	for _, status := range reachable {
		for i, want := range want[status] {
			s := newStage(t, Defaults())
			as := reach(s, status, 5)
			before, epoch := describe(s.state("x")), as.epoch
			if i%2 == 0 {
				as.epoch--
			}
			r := s.end(5, "x", as, i < 2)
			if got := outcome(s, before, codeOf(r)); got != want {
				t.Errorf("%v %d: %s, want %s", status, i, got, want)
			}
			now := s.state("x")
			if r.ErrorCode == 0 && (r.ProducerID != now.producer || r.ProducerEpoch != now.epoch) ||
				r.ErrorCode != 0 && (r.ProducerID != -1 || r.ProducerEpoch != -1) {
				t.Errorf("%v %d: answered %d/%d, it is %d/%d", status, i, r.ProducerID, r.ProducerEpoch, now.producer, now.epoch)
			}
			if bumped := now.epoch == epoch+1; bumped != (len(want) > len(none) && want[:5] == "NONE ") {
				t.Errorf("%v %d: epoch %d after %d", status, i, now.epoch, epoch)
			}
			if got := codeOf(s.end(5, "x", owner{as.producer + 1, as.epoch}, true)); !s.state("x").busy() &&
				got != "INVALID_PRODUCER_ID_MAPPING" {
				t.Errorf("%v: another producer: %s", status, got)
			}
			s.check()
		}
	}
}

// TestCommitAfterTimeout: a producer that the coordinator has aborted is fenced, which applications get over, as it is
// with TV1 (KAFKA-20785). So it is when its producer id was replaced by that.
func TestCommitAfterTimeout(t *testing.T) {
	for _, epoch := range []int16{0, epochMax} {
		s := newStage(t, Defaults())
		as := owner{s.init("x").producer, epoch}
		s.set("x", func(now *state) { now.epoch = epoch })
		s.enlist("x", as, false, "t", 0)
		s.tick(61 * time.Second)
		if got := codeOf(s.end(5, "x", as, true)); got != "PRODUCER_FENCED" || s.state("x").status != CompleteAbort {
			t.Errorf("epoch %d: %s, %s", epoch, got, describe(s.state("x")))
		}
		s.check()
	}
}

// TestEndTxn4 is TV1: the epoch stays, and only the end that was asked for before is an end again.
func TestEndTxn4(t *testing.T) {
	const its, ct, none = "INVALID_TXN_STATE", "CONCURRENT_TRANSACTIONS", "NONE"
	want := map[Status][2]string{
		Empty: {its, its}, Ongoing: {"NONE CompleteCommit", "NONE CompleteAbort"},
		CompleteCommit: {none, its}, CompleteAbort: {its, none}, PrepareCommit: {ct, ct}, PrepareAbort: {ct, ct},
	}
	for _, status := range reachable {
		for i, want := range want[status] {
			s := newStage(t, Defaults())
			as := reach(s, status, 4)
			before := describe(s.state("x"))
			for _, off := range []int16{-1, 1} {
				if got := codeOf(s.end(4, "x", owner{as.producer, as.epoch + off}, i == 0)); got != "PRODUCER_FENCED" {
					t.Errorf("%v: epoch %+d: %s", status, off, got)
				}
			}
			if got := codeOf(s.end(1, "x", owner{as.producer, as.epoch + 1}, i == 0)); got != "INVALID_PRODUCER_EPOCH" {
				t.Errorf("%v: version 1: %s", status, got)
			}
			if got := codeOf(s.end(4, "x", owner{as.producer + 1, as.epoch}, i == 0)); got != "INVALID_PRODUCER_ID_MAPPING" {
				t.Errorf("%v: another producer: %s", status, got)
			}
			r := s.end(4, "x", as, i == 0)
			if got := outcome(s, before, codeOf(r)); got != want {
				t.Errorf("%v %d: %s, want %s", status, i, got, want)
			}
			if s.state("x").epoch != as.epoch {
				t.Errorf("%v: the epoch is %d, not %d", status, s.state("x").epoch, as.epoch)
			}
			s.check()
		}
	}
}

// TestInit is InitProducerId in every state, of a client that says who it is, or does not.
func TestInit(t *testing.T) {
	for _, status := range reachable {
		for _, as := range []string{"nobody", "current", "before", "other epoch", "other producer", "used up"} {
			s := newStage(t, Defaults())
			now := reach(s, status, 4)
			last := s.state("x").last
			says := now
			switch as {
			case "nobody":
				says = nobody
			case "before":
				says.epoch--
			case "other epoch":
				says.epoch += 2
			case "other producer":
				says.producer++
			case "used up":
				says = owner{now.producer + 1, epochMax}
			}
			r := s.initAs(5, "x", says, 30*second)
			want, epoch := "NONE", now.epoch+1
			switch {
			case status.decided():
				want = "CONCURRENT_TRANSACTIONS"
			case as == "other producer" || as == "used up":
				want = "PRODUCER_FENCED"
			case status == Ongoing:
				want = "CONCURRENT_TRANSACTIONS"
				if s.state("x").status != CompleteAbort || s.state("x").epoch != now.epoch+1 {
					t.Errorf("%s: %s", as, describe(s.state("x")))
				}
			case as == "before" && last != says.epoch, as == "other epoch":
				want = "PRODUCER_FENCED"
			}
			if codeOf(r) != want {
				t.Errorf("%v as %s: %s, want %s", status, as, codeOf(r), want)
			}
			if want == "NONE" && (r.ProducerID != now.producer || r.ProducerEpoch != epoch || s.state("x").timeout != 30*second) {
				t.Errorf("%v as %s: %d/%d after %v", status, as, r.ProducerID, r.ProducerEpoch, now)
			}
			s.check()
		}
	}
}

// TestInitAgain asks again for a bump whose answer was lost: it is the same, with no bump, until
// somebody else comes. So it is after a restart, too (KAFKA-20357).
func TestInitAgain(t *testing.T) {
	s := newStage(t, Defaults())
	first := s.init("x")
	for range 3 {
		if r := s.initAs(5, "x", first, second); r.ErrorCode != 0 || r.ProducerEpoch != first.epoch+1 {
			t.Fatal(codeOf(r), r.ProducerEpoch)
		}
		s.start()
	}
	s.init("x")
	s.start()
	if got := codeOf(s.initAs(4, "x", first, second)); got != "PRODUCER_FENCED" {
		t.Fatal(got)
	}
	if got := codeOf(s.initAs(3, "x", first, second)); got != "INVALID_PRODUCER_EPOCH" {
		t.Fatal(got)
	}
	if got := codeOf(s.initAs(5, "x", owner{first.producer, first.epoch + 1}, second)); got != "PRODUCER_FENCED" {
		t.Fatal(got)
	}
}

// TestInitWithNewProducerID: a producer id whose epochs are used up is replaced.
func TestInitWithNewProducerID(t *testing.T) {
	for _, as := range []bool{false, true} {
		s := newStage(t, Defaults())
		old := s.init("x")
		s.set("x", func(now *state) { now.epoch = epochMax })
		old.epoch = epochMax
		says := nobody
		if as {
			says = old
		}
		r := s.initAs(5, "x", says, second)
		if r.ErrorCode != 0 || r.ProducerID == old.producer || r.ProducerEpoch != 0 {
			t.Fatal(codeOf(r), r.ProducerID, r.ProducerEpoch)
		}
		s.start()
		again := s.initAs(5, "x", old, second) // the answer was lost
		if as != (again.ErrorCode == 0) || as && again.ProducerID != r.ProducerID {
			t.Fatal(as, codeOf(again), again.ProducerID)
		}
		s.check()
	}
}

func TestInitRefusals(t *testing.T) {
	s := newStage(t, Defaults())
	for _, c := range []struct {
		id      string
		as      owner
		timeout int32
		want    protocol.Code
	}{
		{"", nobody, second, protocol.InvalidRequest},
		{"x", owner{5, -1}, second, protocol.InvalidRequest},
		{"x", owner{-1, 5}, second, protocol.InvalidRequest},
		{"x", nobody, 0, protocol.InvalidTransactionTimeout},
		{"x", nobody, -1, protocol.InvalidTransactionTimeout},
		{"x", nobody, 900*second + 1, protocol.InvalidTransactionTimeout},
		{"x", nobody, math.MaxInt32, protocol.InvalidTransactionTimeout},
		{"x", nobody, 900 * second, protocol.None},
		{"y", owner{5, 5}, second, protocol.None}, // its id has expired
	} {
		r := s.initAs(5, c.id, c.as, c.timeout)
		if protocol.Code(r.ErrorCode) != c.want || c.want != 0 && (r.ProducerID != -1 || r.ProducerEpoch != -1) {
			t.Errorf("%+v: %s %d/%d", c, codeOf(r), r.ProducerID, r.ProducerEpoch)
		}
	}
	s.noIDs = true
	s.c.ids = producerIDs{}
	if got := codeOf(s.initAs(5, "z", nobody, second)); got != "COORDINATOR_LOAD_IN_PROGRESS" {
		t.Error(got)
	}
	s.noIDs = false
	s.initAs(5, "z", nobody, second) // it asks anew
	if got := codeOf(s.initAs(5, "z", nobody, second)); got != "NONE" {
		t.Error(got)
	}
	s.check()
}

// TestAdd is AddPartitionsToTxn in every state, and its checks in their order.
func TestAdd(t *testing.T) {
	for _, status := range reachable {
		for _, verify := range []bool{false, true} {
			s := newStage(t, Defaults())
			as := reach(s, status, 4)
			ask := func(as owner, n int32) string {
				if verify {
					return s.enlist("x", as, true, "t", n)
				}
				return s.add("x", as, "t", n)
			}
			want := []string{"INVALID_PRODUCER_ID_MAPPING", "PRODUCER_FENCED", "PRODUCER_FENCED", "NONE", "NONE"}
			switch {
			case status.decided() && verify: // what is on its way does not count, but the state does
				want[3], want[4] = "CONCURRENT_TRANSACTIONS", "CONCURRENT_TRANSACTIONS"
			case status.decided():
				for i := range want {
					want[i] = "CONCURRENT_TRANSACTIONS"
				}
			case verify:
				want[4] = "TRANSACTION_ABORTABLE"
				if status != Ongoing {
					want[3] = want[4]
				}
			}
			got := []string{
				ask(owner{as.producer + 1, as.epoch}, 0), ask(owner{as.producer, as.epoch - 1}, 0),
				ask(owner{as.producer, as.epoch + 1}, 0), ask(as, 0), ask(as, 3),
			}
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%v, verify %v:\n%v\n%v", status, verify, got, want)
			}
			if is := s.state("x").status; !verify && !status.decided() && is != Ongoing {
				t.Errorf("%v: %v", status, is)
			}
			records := len(s.log[0]) + len(s.log[1]) + len(s.log[2])
			ask(as, 0)
			if records != len(s.log[0])+len(s.log[1])+len(s.log[2]) {
				t.Errorf("%v: what is in already is stored again", status)
			}
			s.check()
		}
	}
	s := newStage(t, Defaults())
	as := s.init("x")
	if got := codeOf(s.ask(func(tok Token) { s.sendAdd(tok, 1, "x", owner{as.producer, 9}, "t", 0) })); got != "INVALID_PRODUCER_EPOCH" {
		t.Error("version 1:", got)
	}
	if got := s.add("nobody", owner{1, 1}, "t", 0); got != "INVALID_PRODUCER_ID_MAPPING" {
		t.Error(got)
	}
	if got := s.add("", owner{1, 1}, "t", 0); got != "INVALID_REQUEST" {
		t.Error(got)
	}
}

// TestAddUnknown: one partition that is not there keeps the others out.
func TestAddUnknown(t *testing.T) {
	s := newStage(t, Defaults())
	as := s.init("x")
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch = 3, "x", as.producer, as.epoch
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{
		{Topic: "t", Partitions: []int32{0, 4, -1}}, {Topic: "none", Partitions: []int32{0}}, {Topic: "u", Partitions: []int32{1}},
	}
	r := s.ask(func(tok Token) { s.c.AddPartitions(s.now, tok, req, &s.out) }).(*kmsg.AddPartitionsToTxnResponse)
	var got []string
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			got = append(got, protocol.Code(p.ErrorCode).String())
		}
	}
	if fmt.Sprint(got) != "[OPERATION_NOT_ATTEMPTED UNKNOWN_TOPIC_OR_PARTITION UNKNOWN_TOPIC_OR_PARTITION "+
		"UNKNOWN_TOPIC_OR_PARTITION OPERATION_NOT_ATTEMPTED]" || s.state("x").status != Empty {
		t.Error(got, s.state("x").status)
	}
}

// TestAddBatched is the form of brokers: each transaction has its own answer, all leave together.
func TestAddBatched(t *testing.T) {
	s := newStage(t, Defaults())
	x, y := s.init("x"), s.init("y")
	s.add("y", y, "t", 1)
	one := func(id string, as owner, verify bool, n int32) kmsg.AddPartitionsToTxnRequestTransaction {
		return kmsg.AddPartitionsToTxnRequestTransaction{
			TransactionalID: id, ProducerID: as.producer, ProducerEpoch: as.epoch, VerifyOnly: verify,
			Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: "t", Partitions: []int32{n}}},
		}
	}
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.Version = 5
	req.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{
		one("x", x, false, 0), one("y", y, true, 1), one("y", y, true, 2), one("z", x, false, 0), one("y", owner{y.producer, 7}, false, 0),
	}
	s.hold = true
	if r := s.ask(func(tok Token) { s.c.AddPartitions(s.now, tok, req, &s.out) }); r != nil {
		t.Fatal("answered before it is durable")
	}
	s.free()
	r := s.answers[s.tok].(*kmsg.AddPartitionsToTxnResponse)
	got := ""
	for _, tx := range r.Transactions {
		got += tx.TransactionalID + " " + protocol.Code(tx.Topics[0].Partitions[0].ErrorCode).String() + ", "
	}
	if got != "x NONE, y NONE, y TRANSACTION_ABORTABLE, z INVALID_PRODUCER_ID_MAPPING, y PRODUCER_FENCED, " {
		t.Error(got)
	}
	if s.state("x").version != epochBump || s.state("y").version != 0 {
		t.Error("the version of the request decides")
	}
	req.Transactions = nil
	if s.ask(func(tok Token) { s.c.AddPartitions(s.now, tok, req, &s.out) }) == nil {
		t.Error("a request for nothing has no answer")
	}
	s.check()
}

func TestAddOffsets(t *testing.T) {
	s := newStage(t, Defaults())
	as := s.init("x")
	ask := func(version int16, as owner) string {
		return codeOf(s.ask(func(tok Token) {
			req := kmsg.NewPtrAddOffsetsToTxnRequest()
			req.Version, req.TransactionalID, req.Group = version, "x", "g"
			req.ProducerID, req.ProducerEpoch = as.producer, as.epoch
			s.c.AddOffsets(s.now, tok, req, &s.out)
		}))
	}
	got := []string{ask(1, owner{as.producer, 9}), ask(2, owner{as.producer, 9}), ask(4, as)}
	if fmt.Sprint(got) != "[INVALID_PRODUCER_EPOCH PRODUCER_FENCED NONE]" {
		t.Error(got)
	}
	p, _ := OffsetsPartition(s.topics, "g")
	if !s.state("x").has(&p) {
		t.Error(describe(s.state("x")))
	}
	delete(s.topics, OffsetsTopic)
	if got := ask(4, as); got != "COORDINATOR_NOT_AVAILABLE" {
		t.Error(got)
	}
}

// TestUnowned: without the partition of its records an id cannot be spoken of.
func TestUnowned(t *testing.T) {
	s := newStage(t, Defaults())
	as := s.init("x")
	all := func(want string) {
		t.Helper()
		filter, _ := NewFilter(kmsg.NewPtrListTransactionsRequest())
		_, listed := s.c.List(s.now, &filter, nil)
		got := []string{
			codeOf(s.initAs(5, "x", nobody, second)), s.add("x", as, "t", 0), codeOf(s.end(5, "x", as, true)),
			s.enlist("x", as, false, "t", 0), s.enlist("x", as, true, "t", 0), protocol.Code(s.c.Describe("x").ErrorCode).String(),
		}
		for _, got := range got {
			if got != want {
				t.Errorf("%v, want %s", got, want)
			}
		}
		if want != "NOT_COORDINATOR" && listed.String() != want {
			t.Error("list:", listed)
		}
	}
	for p := range int32(stateParts) {
		s.c.Unload(s.now, p, &s.out)
	}
	all("NOT_COORDINATOR")
	for p := range int32(stateParts) {
		s.c.Loading(p, stateParts)
	}
	all("COORDINATOR_LOAD_IN_PROGRESS")
}

// TestCodes: what a version does not know is said in older words.
func TestCodes(t *testing.T) {
	for _, c := range []struct {
		of      func(int16, protocol.Code) protocol.Code
		version int16
		code    protocol.Code
		want    protocol.Code
	}{
		{ProduceCode, 13, protocol.ProducerFenced, protocol.InvalidProducerEpoch},
		{ProduceCode, 11, protocol.TransactionAbortable, protocol.TransactionAbortable},
		{ProduceCode, 10, protocol.TransactionAbortable, protocol.InvalidTxnState},
		{ProduceCode, 12, protocol.ConcurrentTransactions, protocol.ConcurrentTransactions},
		{ProduceCode, 11, protocol.ConcurrentTransactions, protocol.NotEnoughReplicas},
		{ProduceCode, 12, protocol.NotCoordinator, protocol.NotEnoughReplicas},
		{ProduceCode, 12, protocol.CoordinatorLoadInProgress, protocol.NotEnoughReplicas},
		{ProduceCode, 12, protocol.InvalidProducerIdMapping, protocol.InvalidProducerIdMapping},
		{OffsetsCode, 5, protocol.ProducerFenced, protocol.InvalidProducerEpoch},
		{OffsetsCode, 4, protocol.TransactionAbortable, protocol.TransactionAbortable},
		{OffsetsCode, 3, protocol.TransactionAbortable, protocol.InvalidTxnState},
		{OffsetsCode, 2, protocol.CoordinatorLoadInProgress, protocol.CoordinatorLoadInProgress},
		{OffsetsCode, 1, protocol.CoordinatorLoadInProgress, protocol.CoordinatorNotAvailable},
	} {
		if got := c.of(c.version, c.code); got != c.want {
			t.Errorf("version %d, %v: %v, want %v", c.version, c.code, got, c.want)
		}
	}
	if ProduceVerifies(12) || !ProduceVerifies(11) || OffsetsVerify(5) || !OffsetsVerify(4) {
		t.Error("the version decides who adds partitions")
	}
}

func TestDescribeAndList(t *testing.T) {
	s := newStage(t, Defaults())
	x := s.init("x-1")
	s.add("x-1", x, "t", 2, 1)
	s.init("y")
	d := s.c.Describe("x-1")
	if d.State != "Ongoing" || d.ProducerID != x.producer || d.TimeoutMillis != 60*second || d.StartTimestamp != s.now.Wall ||
		len(d.Topics) != 1 || fmt.Sprint(d.Topics[0].Partitions) != "[1 2]" {
		t.Errorf("%+v", d)
	}
	if a, b := s.c.Describe("z"), s.c.Describe(""); protocol.Code(a.ErrorCode) != protocol.TransactionalIdNotFound ||
		protocol.Code(b.ErrorCode) != protocol.InvalidRequest {
		t.Error(a.ErrorCode, b.ErrorCode)
	}
	s.tick(10 * time.Second)
	list := func(edit func(*kmsg.ListTransactionsRequest)) string {
		req := kmsg.NewPtrListTransactionsRequest()
		req.Version = 2
		edit(req)
		f, code := NewFilter(req)
		if code != 0 {
			return code.String()
		}
		found, _ := s.c.List(s.now, &f, nil)
		line := fmt.Sprint(f.Unknown)
		for _, l := range f.Named(found) {
			line += " " + l.TransactionalID + ":" + l.TransactionState
		}
		return line
	}
	pattern := func(p string) func(*kmsg.ListTransactionsRequest) {
		return func(r *kmsg.ListTransactionsRequest) { r.TransactionalIDPattern = &p }
	}
	both := list(func(*kmsg.ListTransactionsRequest) {})
	if both != "[] x-1:Ongoing y:Empty" && both != "[] y:Empty x-1:Ongoing" {
		t.Error(both)
	}
	for _, c := range []struct {
		edit func(*kmsg.ListTransactionsRequest)
		want string
	}{
		{func(r *kmsg.ListTransactionsRequest) { r.StateFilters = []string{"Ongoing", "Odd"} }, "[Odd] x-1:Ongoing"},
		{func(r *kmsg.ListTransactionsRequest) { r.StateFilters = []string{"Odd"} }, "[Odd]"},
		{func(r *kmsg.ListTransactionsRequest) { r.ProducerIDFilters = []int64{x.producer} }, "[] x-1:Ongoing"},
		{func(r *kmsg.ListTransactionsRequest) {
			r.DurationFilterMillis, r.StateFilters = 9999, []string{"Ongoing"}
		}, "[] x-1:Ongoing"},
		{func(r *kmsg.ListTransactionsRequest) {
			r.DurationFilterMillis, r.StateFilters = 10_000, []string{"Ongoing"}
		}, "[]"},
		{pattern("x"), "[]"},
		{pattern("x|x-."), "[] x-1:Ongoing"}, // the whole id, whichever way matches
		{pattern("x.*"), "[] x-1:Ongoing"},
		{pattern("-1"), "[]"},
		{pattern(`\Qx-1`), "[] x-1:Ongoing"},
		{pattern("a)|(b"), "INVALID_REGULAR_EXPRESSION"},
		{pattern(""), both},
	} {
		if got := list(c.edit); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
