package engine

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/engine/replica"
	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/protocol/hot"
	"millrace/raftmeta"
	"millrace/segment/producer"
)

// txnClient is a transactional producer of the rig.
type txnClient struct {
	*rig
	fd    int32
	id    string
	new   bool // speaks transaction.version 2
	pid   int64
	epoch int16
	seq   map[int32]int32
}

func newTxnClient(r *rig, fd int32, id string, modern bool) *txnClient {
	c := &txnClient{rig: r, fd: fd, id: id, new: modern}
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version, find.CoordinatorType, find.CoordinatorKeys = 4, coordinatorTransaction, []string{id}
	if co := r.ask(fd, find).(*kmsg.FindCoordinatorResponse).Coordinators[0]; co.ErrorCode != 0 {
		r.t.Fatal(co)
	}
	c.init()
	return c
}

func (c *txnClient) init() {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version, req.TransactionalID, req.TransactionTimeoutMillis = 4, &c.id, 60_000
	for {
		resp := c.ask(c.fd, req).(*kmsg.InitProducerIDResponse)
		if code := protocol.Code(resp.ErrorCode); code == protocol.None {
			c.pid, c.epoch, c.seq = resp.ProducerID, resp.ProducerEpoch, map[int32]int32{}
			return
		} else if code != protocol.ConcurrentTransactions && code != protocol.CoordinatorLoadInProgress {
			c.t.Fatal(code)
		}
		c.run()
	}
}

// batch is one of n records.
func (c *txnClient) batch(part int32, n int) []byte {
	var b batch.Builder
	b.Reset(batch.Options{Transactional: true, Idempotent: true, ProducerID: c.pid, ProducerEpoch: c.epoch,
		BaseSequence: c.seq[part]})
	for range n {
		b.Add(1_700_000_000_000, nil, []byte("v"), nil)
	}
	v, _ := b.Finish()
	c.seq[part] += int32(n)
	return append([]byte(nil), v...)
}

// request has a batch for each of the partitions.
func (c *txnClient) request(parts []int32, n int) *kmsg.ProduceRequest {
	req := produceRequest("t", parts[0], c.batch(parts[0], n))
	req.Version, req.TransactionID = 11, &c.id
	if c.new {
		req.Version = 12
	}
	for _, part := range parts[1:] {
		p := kmsg.NewProduceRequestTopicPartition()
		p.Partition, p.Records = part, c.batch(part, n)
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return req
}

// add says beforehand which partitions come, as older clients do.
func (c *txnClient) add(parts ...int32) {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch = 3, c.id, c.pid, c.epoch
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: parts}}
	for _, p := range c.ask(c.fd, req).(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions {
		if p.ErrorCode != 0 {
			c.t.Fatal(protocol.Code(p.ErrorCode))
		}
	}
}

func (c *txnClient) end(commit bool) protocol.Code {
	req := kmsg.NewPtrEndTxnRequest()
	req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = 4, c.id, c.pid, c.epoch, commit
	if c.new {
		req.Version = 5
	}
	resp := c.ask(c.fd, req).(*kmsg.EndTxnResponse)
	if c.new && resp.ErrorCode == 0 {
		c.pid, c.epoch, c.seq = resp.ProducerID, resp.ProducerEpoch, map[int32]int32{}
	}
	return protocol.Code(resp.ErrorCode)
}

// codes are those of all partitions of an answer.
func codesOf(resp kmsg.Response) (codes []protocol.Code) {
	for _, t := range resp.(*kmsg.ProduceResponse).Topics {
		for _, p := range t.Partitions {
			codes = append(codes, protocol.Code(p.ErrorCode))
		}
	}
	return codes
}

func (r *rig) stable(fd int32, part int32) int64 {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.IsolationLevel = 5, 1
	rt := kmsg.ListOffsetsRequestTopic{Topic: "t"}
	rp := kmsg.NewListOffsetsRequestTopicPartition()
	rp.Partition, rp.Timestamp = part, -1
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	return r.ask(fd, req).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
}

// Records of a transaction are seen by readers of what is committed when it has ended, whichever
// cores have its partitions and its coordinator, and whichever protocol the client speaks.
func TestTransactions(t *testing.T) {
	for _, modern := range []bool{false, true} {
		for _, cores := range []int{1, 3} {
			t.Run(fmt.Sprintf("new=%v cores=%d", modern, cores), func(t *testing.T) {
				r := newRig(t, cores)
				r.create("t", 5)
				c := newTxnClient(r, r.connect(cores-1), "id", modern)
				all := []int32{0, 1, 2, 3, 4}
				for round := range int64(4) {
					if !modern {
						c.add(all...)
					}
					for range 2 {
						for i, code := range codesOf(r.ask(c.fd, c.request(all, 3))) {
							if code != protocol.None {
								t.Fatalf("round %d, partition %d: %v", round, i, code)
							}
						}
					}
					for _, part := range all {
						if got := r.stable(c.fd, part); got != 7*round {
							t.Fatalf("round %d: open transaction, last stable offset %d", round, got)
						}
					}
					if code := c.end(round%2 == 0); code != protocol.None {
						t.Fatal(code)
					}
					r.run()
					for _, part := range all {
						if got := r.stable(c.fd, part); got != 7*round+7 {
							t.Fatalf("round %d: ended transaction, last stable offset %d", round, got)
						}
					}
				}
			})
		}
	}
}

func TestRefusedMarkerFollowsAChangeOfItsTopic(t *testing.T) {
	r := newRig(t, 1)
	topic := r.create("t", 1)
	c := newTxnClient(r, r.connect(0), "id", true)
	r.ask(c.fd, c.request([]int32{0}, 1))
	part := r.cores[0].topics.find(protocol.TopicPartition{Topic: topic})
	led := part.Replica
	part.Replica = replica.Replica{Log: led.Log} // as if it had no leader
	c.end(true)
	r.pass(20)
	if part.Replica = led; r.stable(c.fd, 0) != 0 {
		t.Fatal("the marker was not refused")
	}
	r.beginToSet(kmsg.ConfigResourceTypeTopic, "t", "retention.bytes", "1000000")
	if r.run(); r.stable(c.fd, 0) != 2 {
		t.Error("it sleeps on")
	}
}

// The first batches of a transaction wait for its coordinator. Those that come behind them wait, too:
// they are stored in the order in which they came.
func TestBatchesWaitForTheirTransaction(t *testing.T) {
	r := newRig(t, 2)
	r.create("t", 1)
	c := newTxnClient(r, r.connect(1), "id", true)
	other := r.connect(0)
	r.held = true
	sent := 0
	for range 4 {
		r.write(c.fd, formatter.AppendRequest(nil, c.request([]int32{0}, 2), 1))
		sent++
	}
	r.write(other, formatter.AppendRequest(nil, produceRequest("t", 0, records(1, "v")), 1))
	r.run()
	r.release()
	for i := range sent {
		if p := produced(t, r.answer(c.fd, c.request([]int32{0}, 1))); p.ErrorCode != 0 || p.BaseOffset != int64(2*i) {
			t.Errorf("batch %d: %+v", i, p)
		}
	}
	if p := produced(t, r.answer(other, produceRequest("t", 0, nil))); p.ErrorCode != 0 || p.BaseOffset != 8 {
		t.Errorf("the other producer: %+v", p)
	}
}

// Batches that come when their transaction has ended are refused, with the code that the client's version
// knows.
func TestLateBatches(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 1)
	for _, modern := range []bool{false, true} {
		c := newTxnClient(r, r.connect(0), fmt.Sprint("id", modern), modern)
		if !modern {
			c.add(0)
		}
		r.ask(c.fd, c.request([]int32{0}, 1))
		late := c.request([]int32{0}, 1)
		if code := c.end(false); code != protocol.None {
			t.Fatal(code)
		}
		r.run()
		want := protocol.TransactionAbortable
		if modern {
			want = protocol.InvalidProducerEpoch
		}
		if got := codesOf(r.ask(c.fd, late)); got[0] != want {
			t.Errorf("new=%v: %v, want %v", modern, got, want)
		}
	}
	c := newTxnClient(r, r.connect(0), "nameless", true)
	req := c.request([]int32{0}, 1)
	req.TransactionID = nil
	if got := codesOf(r.ask(c.fd, req)); got[0] != protocol.TransactionalIdAuthorizationFailed {
		t.Error("without its id:", got)
	}
}

// Producer ids that no coordinator knows leave nothing behind that would keep others out.
func TestUnknownProducersTakeNoPlaces(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 1)
	c := newTxnClient(r, r.connect(0), "honest", true)
	stranger := newTxnClient(r, r.connect(0), "stranger", true)
	try := func(c *txnClient, want protocol.Code) {
		records, offsets := codesOf(r.ask(c.fd, c.request([]int32{0}, 1)))[0], c.commit("g", 1)
		if records != want || offsets != want {
			t.Fatalf("%s: %v and %v, want %v", c.id, records, offsets, want)
		}
	}
	for range producer.MaxProducers {
		stranger.pid++
		try(stranger, protocol.InvalidProducerIdMapping)
	}
	try(c, protocol.None)
}

// A transaction whose client is gone is aborted when its time is up.
func TestTransactionTimesOut(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 1)
	c := newTxnClient(r, r.connect(0), "id", true)
	if got := codesOf(r.ask(c.fd, c.request([]int32{0}, 1))); got[0] != protocol.None {
		t.Fatal(got)
	}
	r.now.Mono += clock.Instant(61_000_000_000)
	r.now.Wall += 61_000
	r.run()
	if got := r.stable(c.fd, 0); got != 2 {
		t.Errorf("last stable offset %d", got)
	}
	if code := c.end(true); code != protocol.ProducerFenced {
		t.Error(code)
	}
}

// commit commits an offset of a group inside the transaction.
func (c *txnClient) commit(group string, offset int64) protocol.Code {
	if !c.new {
		add := kmsg.NewPtrAddOffsetsToTxnRequest()
		add.Version, add.TransactionalID, add.ProducerID, add.ProducerEpoch, add.Group = 3, c.id, c.pid, c.epoch, group
		if code := protocol.Code(c.ask(c.fd, add).(*kmsg.AddOffsetsToTxnResponse).ErrorCode); code != protocol.None {
			return code
		}
	}
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch = 4, c.id, c.pid, c.epoch
	if c.new {
		req.Version = 5
	}
	req.Group, req.Generation = group, -1
	p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	p.Offset = offset
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{
		Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{p},
	}}
	for {
		resp := c.ask(c.fd, req).(*kmsg.TxnOffsetCommitResponse)
		if code := protocol.Code(resp.Topics[0].Partitions[0].ErrorCode); code != protocol.CoordinatorLoadInProgress {
			return code
		}
		c.run() // the topic has just been created
	}
}

// committed is what a group has committed, for readers that want nothing undecided or do not care.
func (r *rig) committed(fd int32, group string, stable bool) (int64, protocol.Code) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Version, req.RequireStable = 8, stable
	req.Groups = []kmsg.OffsetFetchRequestGroup{{Group: group, Topics: []kmsg.OffsetFetchRequestGroupTopic{
		{Topic: "t", Partitions: []int32{0}},
	}}}
	p := r.ask(fd, req).(*kmsg.OffsetFetchResponse).Groups[0].Topics[0].Partitions[0]
	return p.Offset, protocol.Code(p.ErrorCode)
}

// Offsets that a transaction commits hold once it is committed, and never if it is aborted.
func TestOffsetsInTransactions(t *testing.T) {
	for _, cores := range []int{1, 3} {
		for _, modern := range []bool{false, true} {
			r := newRig(t, cores)
			r.create("t", 1)
			c := newTxnClient(r, r.connect(0), "id", modern)
			for i, group := range []string{"g", "another", "and one more"} {
				for round, want := range []int64{-1, 10, 10, 30} {
					if code := c.commit(group, int64(10*round+10)); code != protocol.None {
						t.Fatal(group, round, code)
					}
					if _, code := r.committed(c.fd, group, true); code != protocol.UnstableOffsetCommit {
						t.Error("while it is open:", code)
					}
					if got, code := r.committed(c.fd, group, false); got != want || code != protocol.None {
						t.Errorf("round %d: %d %v, want %d", round, got, code, want)
					}
					if code := c.end(round%2 == 0); code != protocol.None {
						t.Fatal(code)
					}
					r.run()
				}
				if got, code := r.committed(c.fd, group, true); got != 30 || code != protocol.None {
					t.Errorf("cores %d, group %d: %d %v", cores, i, got, code)
				}
			}
		}
	}
}

// A batch that its coordinator refuses writes nothing, and nothing else wakes an idle core for its answer (I8).
func TestRefusalOnAnIdleCore(t *testing.T) {
	r, fd := newAdminRig(t, 1)
	r.create("t", 1)
	c := newTxnClient(r, fd, "x", false)
	r.says(r.ask(fd, c.request([]int32{0}, 1)), protocol.TransactionAbortable)
}

// No client has markers written to a coordinator's log.
func TestInternalTopicsAreNotAdded(t *testing.T) {
	r, fd := newAdminRig(t, 1)
	r.create("t", 1)
	c := newTxnClient(r, fd, "x", false)
	req := &kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: c.id, ProducerID: c.pid,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{
			{Topic: "__transaction_state", Partitions: []int32{0}}, {Topic: "t", Partitions: []int32{0}}}}
	got := r.ask(fd, req).(*kmsg.AddPartitionsToTxnResponse).Topics
	if protocol.Code(got[0].Partitions[0].ErrorCode) != protocol.TopicAuthorizationFailed ||
		protocol.Code(got[1].Partitions[0].ErrorCode) != protocol.OperationNotAttempted {
		t.Errorf("%+v", got)
	}
}

// All groups of a partition share the places for guards, and a refusal that is not about the producer id took one.
func TestRefusedOffsetCommitsKeepNobodyOut(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 1)
	c, stranger := newTxnClient(r, r.connect(0), "id", true), newTxnClient(r, r.connect(0), "stranger", true)
	stranger.id = ""
	for range producer.MaxProducers {
		if stranger.pid++; stranger.commit("g", 1) == protocol.None {
			t.Fatal("it is taken")
		}
	}
	if code := c.commit("g", 1); code != protocol.None {
		t.Error(code)
	}
}

func TestRefusedFirstBatchHoldsUpItsSenderAlone(t *testing.T) {
	f, rq := firsts{}, &hot.ProduceRequest{}
	rq.Partition.Records = slices.Clone(records(1, "v"))
	head := func(sequence uint32) {
		binary.BigEndian.PutUint64(rq.Partition.Records[43:], 7) // the producer id
		binary.BigEndian.PutUint32(rq.Partition.Records[53:], sequence)
	}
	head(0)
	f.overtakes(0, "User:a", rq, true)
	if head(1); !f.overtakes(1, "User:a", rq, false) || f.overtakes(1, "User:b", rq, false) {
		t.Error(f)
	}
}

// As in Kafka. A stale replica of it would forget what was decided.
func TestTransactionsAreNeverElectedUncleanly(t *testing.T) {
	r := newRig(t, 1)
	newTxnClient(r, r.connect(0), "id", true)
	if v, _ := r.quorum.Image().Topic(admin.TransactionsTopic).Configs.Get(raftmeta.UncleanElection); v != "false" {
		t.Errorf("it is %q", v)
	}
}
