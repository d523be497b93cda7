package engine

import (
	"bytes"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/authz"
	"millrace/engine/conn"
	"millrace/engine/share"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/acl"
)

func allow(op acl.Operation, t acl.ResourceType, name string) acl.Binding {
	return acl.Binding{Pattern: acl.Pattern{Type: t, Name: name, Kind: acl.Literal},
		Entry: acl.Entry{Principal: conn.Anonymous, Host: acl.Wildcard, Operation: op, Permission: acl.Allow}}
}

var readsT, writesT, readsG = allow(acl.Read, acl.Topic, "t"), allow(acl.Write, acl.Topic, "t"), allow(acl.Read, acl.Group, "g")

// grant turns authorization on, and adds ACLs.
func (r *rig) grant(list ...acl.Binding) {
	for _, c := range r.cores {
		c.authz.On, c.admin.Authorizes = true, true
	}
	r.changeACLs(raftmeta.CreateACLs{Bindings: list})
}

func (r *rig) revoke(b acl.Binding) {
	r.changeACLs(raftmeta.DeleteACLs{Filters: []acl.Filter{{Binding: b}}})
}

func (r *rig) changeACLs(cmd raftmeta.Command) {
	r.quorum.Propose(cmd, func(_ raftmeta.Outcome, err error) {
		if err != nil {
			r.t.Fatal(err)
		}
	})
	r.run()
}

// newGuardedRig has two cores, the topic t with a record, and these ACLs.
func newGuardedRig(t *testing.T, list ...acl.Binding) (*rig, int32) {
	r, fd := newAdminRig(t, 2)
	r.create("t", 1)
	r.ask(fd, produceRequest("t", 0, records(1, "secret")))
	r.grant(list...)
	return r, fd
}

// faultsIn are the errors of an answer, each once.
func faultsIn(v reflect.Value) (codes []protocol.Code) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Struct:
		for field, f := range v.Fields() {
			if codes = append(codes, faultsIn(f)...); field.Name == "ErrorCode" && !f.IsZero() {
				codes = append(codes, protocol.Code(f.Int()))
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			codes = append(codes, faultsIn(v.Index(i))...)
		}
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

// says wants exactly these errors of an answer, and with any of them no record.
func (r *rig) says(resp kmsg.Response, want ...protocol.Code) {
	r.t.Helper()
	if got := faultsIn(reflect.ValueOf(resp)); !slices.Equal(got, want) || len(want) > 0 && bytes.Contains(resp.AppendTo(nil), []byte("secret")) {
		r.t.Errorf("%v, want %v: %+v", got, want, resp)
	}
}

// aboutT has one item in every list of a request, and calls everything t.
func aboutT(v reflect.Value, id protocol.TopicID) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		aboutT(v.Elem(), id)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		aboutT(v.Index(0), id)
	case reflect.Struct:
		for field, f := range v.Fields() {
			if field.IsExported() {
				aboutT(f, id)
			}
		}
	case reflect.String:
		v.SetString("t")
	case reflect.Array:
		v.Set(reflect.ValueOf([16]byte(id)))
	}
}

// Every API has a rule, and in every version it refuses who has no right, audits that, and changes nothing.
func TestEveryAPIRefusesAStranger(t *testing.T) {
	r, fd := newGuardedRig(t)
	var log strings.Builder
	r.cores[0].cfg.Audit = slog.New(slog.NewTextHandler(&log, nil))
	before := r.quorum.Image()
	for k := range protocol.Key(protocol.KeyCount) {
		if apis[k].serve == nil || strings.HasPrefix(authz.Needs(k), "nothing") {
			continue
		}
		if authz.Needs(k) == "" {
			t.Fatalf("%v has no rule in engine/authz", k)
		}
		if k == protocol.ListGroups || k == protocol.ListTransactions {
			continue // TestListsHaveWhatMayBeDescribed
		}
		for v := protocol.VersionsOf(k); v.Min <= v.Max; v.Min++ {
			req := kmsg.RequestForKey(int16(k))
			aboutT(reflect.ValueOf(req).Elem(), before.Topic("t").ID)
			req.SetVersion(v.Min)
			switch req := req.(type) {
			case *kmsg.ProduceRequest:
				req.Acks = 1
			case *kmsg.MetadataRequest:
				if v.Min < v.Max {
					req.Topics[0].TopicID = [16]byte{}
				}
			}
			resp := r.ask(fd, req)
			if dirs, is := resp.(*kmsg.DescribeLogDirsResponse); is && v.Min < 3 && len(dirs.Dirs) == 0 {
				continue // it has no code
			}
			if got := faultsIn(reflect.ValueOf(resp)); len(got) != 1 || !strings.HasSuffix(got[0].String(), "_AUTHORIZATION_FAILED") {
				t.Errorf("%v v%d: %v", k, v.Min, got)
			}
		}
		if !strings.Contains(log.String(), "event=authz ok=false principal=User:ANONYMOUS address=127.0.0.1 listener=PLAINTEXT api="+k.String()+" ") {
			t.Errorf("%v is not audited", k)
		}
	}
	if r.quorum.Image() != before {
		t.Error("something was proposed")
	}
}

func commitTo(group string, topics ...string) *kmsg.OffsetCommitRequest {
	req := &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1}
	for i, name := range topics {
		req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: int64(10 + i)}}})
	}
	return req
}

func TestListsHaveWhatMayBeDescribed(t *testing.T) {
	r, fd := newAdminRig(t, 2)
	r.create("hidden", 1000) // so that Metadata is made off the core
	r.create("shown", 1)
	r.create("very-hidden", 1)
	r.ask(fd, &kmsg.FindCoordinatorRequest{CoordinatorKey: "shown"})
	for _, name := range []string{"hidden", "shown"} {
		newTxnClient(r, fd, name, true)
		r.says(r.ask(fd, commitTo(name, "hidden", "shown")))
	}
	r.grant(allow(acl.Read, acl.Topic, "shown"), allow(acl.Read, acl.Group, "shown"), allow(acl.Write, acl.TransactionalID, "shown"))
	r.says(r.ask(fd, &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "shown", MemberID: "m", RebalanceTimeoutMillis: 1000,
		SubscribedTopicRegex: new(".*n"), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}))
	r.now.Wall += 2000
	r.now.Mono += 2_000_000_000
	beat := r.ask(fd, &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "shown", MemberID: "m", RebalanceTimeoutMillis: 1000,
		SubscribedTopicRegex: new(".*n"), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}).(*kmsg.ConsumerGroupHeartbeatResponse)
	if a := beat.Assignment; a == nil || len(a.Topics) != 1 || a.Topics[0].TopicID != r.quorum.Image().Topic("shown").ID {
		t.Errorf("by a regular expression: %+v", a)
	}
	for _, req := range []kmsg.Request{
		&kmsg.MetadataRequest{}, &kmsg.MetadataRequest{Version: 12}, &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1},
		&kmsg.DescribeTopicPartitionsRequest{Cursor: &kmsg.DescribeTopicPartitionsRequestCursor{Partition: -1}},
		&kmsg.ListGroupsRequest{}, &kmsg.ListTransactionsRequest{}, &kmsg.OffsetFetchRequest{Version: 7, Group: "shown"},
		&kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "shown"}}},
	} {
		if said := string(r.ask(fd, req).AppendTo(nil)); strings.Contains(said, "hidden") || !strings.Contains(said, "shown") {
			t.Errorf("%T v%d: %.300q", req, req.GetVersion(), said)
		}
	}
}

// The memory of a commit from which a topic was struck serves the next one.
func TestPartOfACommit(t *testing.T) {
	r, fd := newGuardedRig(t, readsT, readsG, allow(acl.Read, acl.Topic, "u"))
	r.create("u", 1)
	r.ask(fd, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
	r.says(r.ask(fd, commitTo("g", "other", "t")), protocol.TopicAuthorizationFailed)
	first, _ := r.committed(fd, "g", false)
	r.says(r.ask(fd, commitTo("g", "t", "u")))
	if second, _ := r.committed(fd, "g", false); first != 11 || second != 10 {
		t.Error(first, second)
	}
}

func TestFirstUseNeedsCreate(t *testing.T) {
	r, fd := newGuardedRig(t, allow(acl.Write, acl.Topic, "new"))
	ask := &kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: true, IncludeTopicAuthorizedOperations: true,
		Topics: []kmsg.MetadataRequestTopic{{Topic: new("new")}}}
	if r.says(r.ask(fd, ask), protocol.TopicAuthorizationFailed); r.quorum.Image().Topic("new") != nil {
		t.Error("created")
	}
	r.grant(allow(acl.Create, acl.Cluster, acl.ClusterName))
	if got := r.ask(fd, ask).(*kmsg.MetadataResponse).Topics[0]; got.ErrorCode != 0 || got.AuthorizedOperations != 1<<acl.Write|1<<acl.Describe {
		t.Errorf("%+v", got)
	}
}

func TestRevocationReachesOpenConnections(t *testing.T) {
	r, fd := newGuardedRig(t, readsT, writesT)
	put, get := produceRequest("t", 0, records(1, "secret")), fetchRequest("t", 0, 0, 0)
	get.SessionEpoch = 0
	r.says(r.ask(fd, put))
	opened := r.ask(fd, get).(*kmsg.FetchResponse)
	r.says(opened)
	r.revoke(readsT)
	r.revoke(writesT)
	get.SessionID, get.SessionEpoch, get.Topics = opened.SessionID, 1, nil // the session remembers the topic
	r.says(r.ask(fd, put), protocol.TopicAuthorizationFailed)
	r.says(r.ask(fd, get), protocol.TopicAuthorizationFailed)
	r.grant(readsT)
	if get.SessionEpoch++; bytes.Count(r.ask(fd, get).AppendTo(nil), []byte("secret")) != 2 {
		t.Error("the session does not get the two records that were allowed")
	}
}

func TestParkedFetchObeysRevocation(t *testing.T) {
	for core := range 2 {
		for _, version := range []int16{12, 13} {
			r, producer := newGuardedRig(t, readsT, writesT)
			fd, get := r.connect(core), fetchRequest("t", 0, 1, 60_000)
			get.Version, get.Topics[0].TopicID = version, r.quorum.Image().Topic("t").ID
			r.write(fd, formatter.AppendRequest(nil, get, 1))
			r.revoke(readsT)
			r.says(r.ask(producer, produceRequest("t", 0, records(1, "secret"))))
			r.says(r.answer(fd, get), protocol.TopicAuthorizationFailed)
		}
	}
}

func TestShareSessionObeysRevocation(t *testing.T) {
	for right, code := range map[acl.Binding]protocol.Code{readsT: protocol.TopicAuthorizationFailed, readsG: protocol.GroupAuthorizationFailed} {
		r, producer := newGuardedRig(t, readsT, writesT, readsG)
		a := newShareClient(r, 0, "a", r.quorum.Image().Topic("t").ID)
		r.beginShares(a.topic, 1)
		a.wants("0: 0-0 1", a.fetch(0))
		parked := a.request(10_000)
		r.write(a.fd, formatter.AppendRequest(nil, parked, 1))
		r.revoke(right)
		r.ask(producer, produceRequest("t", 0, records(1, "secret")))
		r.says(r.answer(a.fd, parked), code)
		a.epoch++
		a.wants(code.String(), a.acknowledge(0, 0, 0, share.Accept).String())
		r.grant(right)
		a.wants("0: 1-1 1", a.fetch())

		// This one has its record, and waits for its acknowledgement to be stored.
		r.ask(producer, produceRequest("t", 0, records(1, "secret")))
		acks := a.request(0, 0)
		acks.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{share.Accept}}}
		r.held = true
		r.write(a.fd, formatter.AppendRequest(nil, acks, 1))
		r.revoke(right)
		r.release()
		r.says(r.answer(a.fd, acks), code)
	}
}

// A client that called itself a replica was served as one.
func TestCVE_2018_1288(t *testing.T) {
	r, fd := newGuardedRig(t, readsT, allow(acl.All, acl.Cluster, acl.ClusterName))
	for _, version := range []int16{4, 12, 15} {
		get := fetchRequest("t", 0, 0, 0)
		get.Version, get.Topics[0].TopicID = version, r.quorum.Image().Topic("t").ID
		r.says(r.ask(fd, get))
		get.ReplicaID, get.ReplicaState.ID = 2, 2
		r.says(r.ask(fd, get), protocol.TopicAuthorizationFailed)
	}
}

// dispossessed has an open transaction, and has lost the right to its id.
func dispossessed(t *testing.T) *txnClient {
	owns := allow(acl.Write, acl.TransactionalID, "x")
	r, fd := newGuardedRig(t, readsT, writesT, readsG, owns)
	c := newTxnClient(r, fd, "x", true)
	r.says(r.ask(fd, c.request([]int32{0}, 1)))
	r.revoke(owns)
	return c
}

// A crafted Produce got a transactional batch past the check of its id.
func TestCVE_2018_17196(t *testing.T) {
	c := dispossessed(t)
	put := c.request([]int32{0}, 1)
	c.says(c.ask(c.fd, put), protocol.TransactionalIdAuthorizationFailed)
	parts := &put.Topics[0].Partitions
	*parts = slices.Insert(*parts, 0, kmsg.ProduceRequestTopicPartition{Records: records(1, "plain")})
	c.says(c.ask(c.fd, put), protocol.TransactionalIdAuthorizationFailed)
	put.TransactionID = nil
	c.says(c.ask(c.fd, put), protocol.TransactionalIdAuthorizationFailed)
	c.says(c.ask(c.fd, produceRequest("t", 0, slices.Concat((*parts)[0].Records, (*parts)[1].Records))), protocol.InvalidRecord)
}

// Redpanda's requests about transactions had no checks.
func TestCVE_2023_50976(t *testing.T) {
	c := dispossessed(t)
	for _, req := range []kmsg.Request{
		&kmsg.AddPartitionsToTxnRequest{TransactionalID: c.id, ProducerID: c.pid, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}}},
		&kmsg.AddOffsetsToTxnRequest{TransactionalID: c.id, ProducerID: c.pid, Group: "g"},
		&kmsg.TxnOffsetCommitRequest{TransactionalID: c.id, ProducerID: c.pid, Group: "g",
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}}}}},
		&kmsg.EndTxnRequest{TransactionalID: c.id, ProducerID: c.pid, Commit: true},
		&kmsg.InitProducerIDRequest{TransactionalID: &c.id, TransactionTimeoutMillis: 1000},
	} {
		c.says(c.ask(c.fd, req), protocol.TransactionalIdAuthorizationFailed)
	}
	if stable := c.stable(c.fd, 0); stable != 1 {
		t.Error("the transaction has ended:", stable)
	}
}

// Kafka's pages said that ConsumerGroupDescribe needs READ, and its brokers asked for DESCRIBE. Ours say what is done.
func TestCVE_2026_41115(t *testing.T) {
	blind := allow(acl.Describe, acl.Group, "g")
	blind.Permission = acl.Deny
	r, fd := newGuardedRig(t, readsG, blind, allow(acl.Describe, acl.Group, "h"))
	r.ask(fd, &kmsg.FindCoordinatorRequest{CoordinatorKey: "h"})
	r.says(r.ask(fd, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}}), protocol.GroupAuthorizationFailed)
	r.says(r.ask(fd, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"h"}}), protocol.GroupIdNotFound)
	if needs := authz.Needs(protocol.ConsumerGroupDescribe); !strings.HasPrefix(needs, "DESCRIBE group") {
		t.Error(needs)
	}
}

// When one of several ACLs of a resource was removed, only one of the others stayed in force.
func TestCVE_2024_27309(t *testing.T) {
	denies := writesT
	denies.Permission = acl.Deny
	r, fd := newGuardedRig(t, allow(acl.All, acl.Topic, "t"), readsT, denies)
	r.revoke(readsT)
	r.says(r.ask(fd, produceRequest("t", 0, records(1, "v"))), protocol.TopicAuthorizationFailed)
	r.says(r.ask(fd, fetchRequest("t", 0, 0, 0)))
}

// allow.everyone.if.no.acl.found let in whomever the ACLs of a resource did not name.
func TestKAFKA_14435(t *testing.T) {
	r, fd := newGuardedRig(t)
	r.cores[1].authz.AllowIfNoACL = true
	r.says(r.ask(fd, fetchRequest("t", 0, 0, 0)))
	bobs := writesT
	bobs.Principal = "User:bob"
	r.grant(bobs)
	r.says(r.ask(fd, fetchRequest("t", 0, 0, 0)), protocol.TopicAuthorizationFailed)
}

// BenchmarkProduceCheck is all that authorization adds to a Produce, among 100 000 ACLs: for a topic that the
// connection remembers, and for one that it does not.
func BenchmarkProduceCheck(b *testing.B) {
	r := newRig(b, 1)
	var list []acl.Binding
	for i := range 100_000 {
		list = append(list, allow(acl.Write, acl.Topic, fmt.Sprint("orders.", i)))
	}
	r.grant(list...)
	c, put := r.cores[0], formatter.AppendRequest(nil, produceRequest("t", 0, nil), 1)
	r.write(r.connect(0), put)
	to, client := c.produces.spare.Get(1).to, &conn.Session{Principal: conn.Anonymous}
	topics := []topic{{meta: &raftmeta.Topic{Name: "orders.12345"}}, {meta: &raftmeta.Topic{Name: "orders.54321"}}}
	for mask, name := range []string{"remembered", "looked-up"} {
		b.Run(name, func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				if mayNotWrite(c.authz.View(to, client), &topics[i&mask], nil) {
					b.Fatal("denied")
				}
			}
		})
	}
}
