package txn

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// asks builds the request of a line: its kind and version, what it is about, and as whom.
func asks(id, kind string, version int16, what string, as owner) kmsg.Request {
	topic, n, _ := strings.Cut(what, "-")
	part, _ := strconv.Atoi(n)
	switch kind {
	case "init":
		timeout, _ := strconv.Atoi(what)
		q := kmsg.NewPtrInitProducerIDRequest()
		q.TransactionalID, q.TransactionTimeoutMillis = &id, int32(timeout)
		q.ProducerID, q.ProducerEpoch, q.Version = as.producer, as.epoch, version
		return q
	case "add", "verify":
		q := kmsg.NewPtrAddPartitionsToTxnRequest()
		q.Version = version
		if version < AddBatched {
			q.TransactionalID, q.ProducerID, q.ProducerEpoch = id, as.producer, as.epoch
			q.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{int32(part)}}}
			return q
		}
		q.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{{
			TransactionalID: id, ProducerID: as.producer, ProducerEpoch: as.epoch, VerifyOnly: kind == "verify",
			Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: topic, Partitions: []int32{int32(part)}}},
		}}
		return q
	case "offsets":
		q := kmsg.NewPtrAddOffsetsToTxnRequest()
		q.Version, q.TransactionalID, q.Group = version, id, what
		q.ProducerID, q.ProducerEpoch = as.producer, as.epoch
		return q
	}
	q := kmsg.NewPtrEndTxnRequest()
	q.Version, q.TransactionalID, q.Commit = version, id, what == "commit"
	q.ProducerID, q.ProducerEpoch = as.producer, as.epoch
	return q
}

// serve has the coordinator answer any request.
func (s *stage) serve(req kmsg.Request) kmsg.Response {
	return s.ask(func(tok Token) {
		switch q := req.(type) {
		case *kmsg.InitProducerIDRequest:
			s.c.InitProducerID(s.now, tok, q, &s.out)
		case *kmsg.AddPartitionsToTxnRequest:
			s.c.AddPartitions(s.now, tok, q, &s.out)
		case *kmsg.AddOffsetsToTxnRequest:
			s.c.AddOffsets(s.now, tok, q, &s.out)
		case *kmsg.EndTxnRequest:
			s.c.End(s.now, tok, q, &s.out)
		}
	})
}

// given is the producer id and epoch in an answer, nobody if there is none.
func given(resp kmsg.Response) owner {
	switch r := resp.(type) {
	case *kmsg.InitProducerIDResponse:
		return owner{r.ProducerID, r.ProducerEpoch}
	case *kmsg.EndTxnResponse:
		return owner{r.ProducerID, r.ProducerEpoch}
	}
	return nobody
}

// shown is what DescribeTransactions tells.
func shown(d *kmsg.DescribeTransactionsResponseTransactionState) string {
	if d.ErrorCode != 0 {
		return protocol.Code(d.ErrorCode).String()
	}
	n := 0
	for _, t := range d.Topics {
		n += len(t.Partitions)
	}
	return fmt.Sprintf("%s/%d/%d", d.State, d.ProducerEpoch, n)
}

// usedUp are the ids of the recording that have few epochs left, and the epoch they begin with.
var usedUp = []string{"u0", "u1", "u2", "u3", "u4", "u5"}

const usedUpEpoch = epochMax - 4

// TestAnswersOfKafka makes requests at random that Apache Kafka 4.3.1 got one after the other, each
// when the markers of the one before were written, and compares every answer, and what
// DescribeTransactions told then.
func TestAnswersOfKafka(t *testing.T) {
	b, err := os.ReadFile("testdata/answers.txt")
	if err != nil {
		t.Fatal(err)
	}
	s := newStage(t, Defaults())
	for _, id := range usedUp {
		s.init(id)
		s.state(id).epoch = usedUpEpoch
	}
	lines := strings.Split(strings.TrimSpace(string(b)), "\n")[1:]
	for i, line := range lines {
		var id, kind, what string
		var version int16
		var as owner
		request, want, _ := strings.Cut(line, " = ")
		if _, err := fmt.Sscanf(request, "%s %s %d %s %d/%d", &id, &kind, &version, &what, &as.producer, &as.epoch); err != nil {
			t.Fatalf("line %d: %v", i+2, err)
		}
		if kind == "end" && version >= endBumps && what == "commit" && abortedBefore(want, as) {
			want = strings.Replace(want, "INVALID_TXN_STATE", "PRODUCER_FENCED", 1) // mended later: KAFKA-20785
		}
		if got := s.result(asks(id, kind, version, what, as), id); got != want {
			t.Fatalf("line %d: %s\n%s, want\n%s", i+2, request, got, want)
		}
	}
	if len(lines) < 1000 {
		t.Error("there are few answers")
	}
}

// abortedBefore says whether a recorded result shows an abort that has left the client's epoch behind.
func abortedBefore(result string, as owner) bool {
	_, rest, aborted := strings.Cut(result, " CompleteAbort/")
	return aborted && !strings.HasPrefix(rest, fmt.Sprint(as.epoch, "/"))
}

// result is the answer to a request and what is to be seen of its id afterwards.
func (s *stage) result(req kmsg.Request, id string) string {
	resp := s.serve(req)
	o, d := given(resp), s.c.Describe(id)
	return fmt.Sprintf("%s %d/%d %s", codeOf(resp), o.producer, o.epoch, shown(&d))
}
