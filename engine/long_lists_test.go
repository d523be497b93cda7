package engine

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"millrace/protocol"
)

// listsOf calls visit with each list in a value, and in the first element of each.
func listsOf(v reflect.Value, path string, visit func(path string, list reflect.Value)) {
	switch v = reflect.Indirect(v); {
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8 && v.Len() > 0:
		visit(path, v)
		if v.Len() > 0 {
			listsOf(v.Index(0), path, visit)
		}
	case v.Kind() == reflect.Struct:
		for field, f := range v.Fields() {
			if field.IsExported() {
				listsOf(f, path+"."+field.Name, visit)
			}
		}
	}
}

// distinguish makes the i-th element of a list differ from the others in its names and its first number.
func distinguish(v reflect.Value, i int) {
	switch v.Kind() {
	case reflect.Int32, reflect.Int64:
		v.SetInt(int64(i))
	case reflect.String:
		v.SetString(fmt.Sprintf("t%06d", i))
	case reflect.Array:
		v.Set(reflect.ValueOf([16]byte{byte(i), byte(i >> 8), byte(i >> 16), 1}))
	case reflect.Pointer:
		if v.Type().Elem().Kind() == reflect.String {
			v.Set(reflect.New(v.Type().Elem()))
			distinguish(v.Elem(), i)
		}
	case reflect.Struct:
		for field, f := range v.Fields() {
			if field.IsExported() && (field.Index[0] == 0 || !f.CanInt()) {
				distinguish(f, i)
			}
		}
	}
}

// plausibleFields get requests beyond their first checks.
var plausibleFields = map[string]int64{"Acks": 1, "ResourceType": 2, "ResourcePatternType": 3, "Operation": 3,
	"PermissionType": 3, "SessionTimeoutMillis": 30_000, "RebalanceTimeoutMillis": 30_000, "Generation": -1,
	"ReplicaID": -1, "MaxRecords": 1, "MaxBytes": 1000, "ResponsePartitionLimit": 1000}

func makePlausible(v reflect.Value) {
	if v = reflect.Indirect(v); v.Kind() != reflect.Struct {
		return
	}
	for name, n := range plausibleFields {
		if f := v.FieldByName(name); f.CanInt() {
			f.SetInt(n)
		}
	}
}

// mendRequest takes out of a request with all its fields what would be refused at once.
func mendRequest(req kmsg.Request) {
	switch req := req.(type) {
	case *kmsg.JoinGroupRequest:
		req.MemberID = ""
	case *kmsg.OffsetCommitRequest:
		req.MemberID, req.InstanceID = "", nil
	case *kmsg.ConsumerGroupHeartbeatRequest:
		req.ServerAssignor = nil
	case *kmsg.StreamsGroupHeartbeatRequest:
		req.InstanceID, req.TaskOffsets, req.TaskEndOffsets = nil, nil, nil
		for i := range req.Topology.Subtopologies {
			req.Topology.Subtopologies[i].SourceTopics = []string{"t"}
		}
	case *kmsg.CreateTopicsRequest:
		if req.ValidateOnly = true; len(req.Topics) > 0 {
			req.Topics[0].Topic, req.Topics[0].NumPartitions, req.Topics[0].ReplicationFactor = "new", -1, -1
		}
	}
}

// plausibleRequest has one element in each list.
func plausibleRequest(k protocol.Key, id protocol.TopicID) (kmsg.Request, reflect.Value) {
	req := kmsg.RequestForKey(int16(k))
	v := reflect.ValueOf(req).Elem()
	aboutT(v, id)
	makePlausible(v)
	listsOf(v, "", func(_ string, list reflect.Value) { makePlausible(list.Index(0)) })
	return req, v
}

// longRequest has n elements in the list at a path, one in those around it, and no others.
func longRequest(k protocol.Key, id protocol.TopicID, at string, n int) kmsg.Request {
	req, v := plausibleRequest(k, id)
	listsOf(v, "", func(path string, list reflect.Value) {
		if !strings.HasPrefix(at+".", path+".") {
			list.SetLen(0)
		}
	})
	mendRequest(req)
	listsOf(v, "", func(path string, list reflect.Value) {
		for i := 1; i < n && path == at; i++ {
			list.Set(reflect.Append(list, list.Index(0)))
			distinguish(list.Index(i), i)
		}
	})
	req.SetVersion(protocol.VersionsOf(k).Max)
	return req
}

func threadTime() time.Duration {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &ts) // every Linux has it
	return time.Duration(ts.Nano())
}

// costOf is the processor time that a new broker takes for a request, sent twice: the second meets what the first left.
func costOf(t *testing.T, k protocol.Key, path string, n int) time.Duration {
	r, fd := newAdminRig(t, 1)
	frame := formatter.AppendRequest(nil, longRequest(k, r.create("t", 1), path, n), 1)
	r.findCoordinators(fd)
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began := threadTime()
	for range 2 {
		fd = r.connect(0)
		r.write(fd, frame)
		r.pass(4)
	}
	return threadTime() - began
}

// A core that compares each element of a list with all others stands still for a minute. Ten times as many then cost a
// hundred times as much.
func TestCostIsLinearInEveryList(t *testing.T) {
	const long, harmless, mostTimes = 20_000, 400 * time.Millisecond, 35
	for k := range protocol.Key(protocol.KeyCount) {
		if apis[k].serve == nil {
			continue
		}
		all := reflect.ValueOf(kmsg.RequestForKey(int16(k))).Elem()
		aboutT(all, protocol.TopicID{})
		listsOf(all, "", func(path string, _ reflect.Value) {
			t.Run(k.String()+path, func(t *testing.T) {
				for range 3 { // the machine can only add to a cost
					cost := costOf(t, k, path, long)
					if t.Log(cost); cost < harmless || cost < mostTimes*costOf(t, k, path, long/10) {
						return
					}
				}
				t.Error("the cost grows faster than the list")
			})
		})
	}
}

// Some tens of kilobytes asked for gigabytes, where each element got a key or a message with the name in it.
func TestLongNameBeforeALongList(t *testing.T) {
	r := newRig(t, 1)
	for length, served := range map[int]bool{249: true, 30_000: false} {
		name := strings.Repeat("x", length)
		for k, path := range map[protocol.Key]string{protocol.DescribeProducers: ".Topics.Partitions",
			protocol.Fetch: ".Topics.Partitions", protocol.DescribeShareGroupOffsets: ".Groups.Topics.Partitions"} {
			req, fd := longRequest(k, protocol.TopicID{}, path, 1000), r.connect(0)
			req.SetVersion(protocol.VersionsOf(k).Min)
			reflect.ValueOf(req).Elem().FieldByName(strings.Split(path, ".")[1]).Index(0).Field(0).SetString(name)
			r.write(fd, formatter.AppendRequest(nil, req, 1))
			if r.pass(1); (len(r.ends[fd].got) > 0) != served {
				t.Errorf("%v with a name of %d bytes: %d bytes of an answer", k, length, len(r.ends[fd].got))
			}
		}
	}
}

// Any name is that of a group, with all the configs that groups have.
func TestConfigsOfInventedGroups(t *testing.T) {
	r, fd := newAdminRig(t, 1)
	req := &kmsg.DescribeConfigsRequest{Version: 4}
	for i := range 15_000 {
		req.Resources = append(req.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: fmt.Sprint(i)})
	}
	all := r.ask(fd, req).(*kmsg.DescribeConfigsResponse).Resources
	if all[10_000].ErrorCode != 0 || protocol.Code(all[len(all)-1].ErrorCode) != protocol.MessageTooLarge {
		t.Error(all[10_000].ErrorCode, all[len(all)-1].ErrorCode)
	}
}

// Partitions beyond what a request may add are refused before they are placed; those of coordinators always.
func TestPartitionsThatAreRefused(t *testing.T) {
	r, fd := newAdminRig(t, 1)
	r.ask(fd, &kmsg.FindCoordinatorRequest{Version: 6, CoordinatorKeys: []string{"g"}})
	req := &kmsg.CreatePartitionsRequest{Version: 3, ValidateOnly: true,
		Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "__consumer_offsets", Count: 51}}}
	for i := range 200 {
		r.create(fmt.Sprint("t", i), 1)
		req.Topics = append(req.Topics, kmsg.CreatePartitionsRequestTopic{Topic: fmt.Sprint("t", i), Count: 9000})
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	all := r.ask(fd, req).(*kmsg.CreatePartitionsResponse).Topics
	runtime.ReadMemStats(&after)
	if protocol.Code(all[0].ErrorCode) != protocol.InvalidPartitions || all[1].ErrorCode != 0 || all[200].ErrorCode == 0 {
		t.Error(all[0].ErrorCode, all[1].ErrorCode, all[200].ErrorCode)
	}
	if n := after.TotalAlloc - before.TotalAlloc; n > 20<<20 {
		t.Errorf("%d bytes for it", n)
	}
}

// Deleting topics costs no more because a group has offsets of them all.
func TestDeletingTheTopicsOfAWideGroup(t *testing.T) {
	cost := func(committed bool) time.Duration {
		r, fd := newAdminRig(t, 1)
		create, remove := &kmsg.CreateTopicsRequest{Version: 4}, &kmsg.DeleteTopicsRequest{Version: 4}
		commit := &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Generation: -1}
		for i := range 3000 {
			name := fmt.Sprint("t", i)
			create.Topics = append(create.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1})
			commit.Topics = append(commit.Topics,
				kmsg.OffsetCommitRequestTopic{Topic: name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}}})
			remove.TopicNames = append(remove.TopicNames, name)
		}
		r.ask(fd, create)
		r.ask(fd, &kmsg.FindCoordinatorRequest{Version: 6, CoordinatorKeys: []string{"g"}})
		if committed && r.ask(fd, commit).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode != 0 {
			t.Fatal("nothing is committed")
		}
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		began := threadTime()
		r.ask(fd, remove)
		return threadTime() - began
	}
	if with, without := cost(true), cost(false); with > 3*without+400*time.Millisecond {
		t.Errorf("%v with offsets, %v without", with, without)
	}
}

// Each repetition is alive at every byte of every id.
func TestPatternThatWouldTakeTooLong(t *testing.T) {
	r, fd := newAdminRig(t, 1)
	for i := range 4 {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = new(fmt.Sprint(i, strings.Repeat("x", 30_000))), 1000
		r.ask(fd, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "x", CoordinatorType: coordinatorTransaction})
		r.says(r.ask(fd, req))
	}
	list := func(pattern string) *kmsg.ListTransactionsResponse {
		return r.ask(fd, &kmsg.ListTransactionsRequest{Version: 2, DurationFilterMillis: -1,
			TransactionalIDPattern: &pattern}).(*kmsg.ListTransactionsResponse)
	}
	if n := len(list("[12].*").TransactionStates); n != 2 {
		t.Errorf("%d are listed", n)
	}
	r.says(list(strings.Repeat(".*", 16_000)), protocol.InvalidRegularExpression)
}

// A group may be named some times, and each time all its partitions are asked for.
func TestOffsetsOfAShareGroupNamedAgainAndAgain(t *testing.T) {
	r, fd := newAdminRig(t, 1)
	r.create("t", 100)
	name := strings.Repeat("g", 20_000)
	alter := &kmsg.AlterShareGroupOffsetsRequest{GroupID: name, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: "t"}}}
	for n := range int32(100) {
		alter.Topics[0].Partitions = append(alter.Topics[0].Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: n})
	}
	r.says(r.ask(fd, alter))
	all := r.ask(fd, &kmsg.DescribeShareGroupOffsetsRequest{
		Groups: slices.Repeat([]kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: name}}, 50),
	}).(*kmsg.DescribeShareGroupOffsetsResponse).Groups
	if len(all[0].Topics) != 1 || protocol.Code(all[49].ErrorCode) != protocol.MessageTooLarge {
		t.Error(len(all[0].Topics), all[49].ErrorCode)
	}
}

// Each such entry goes through all segments, or all records in flight.
func TestPartitionNamedTooOften(t *testing.T) {
	r, _ := newAdminRig(t, 1)
	id := r.create("t", 1)
	for _, key := range []protocol.Key{protocol.OffsetForLeaderEpoch, protocol.DeleteRecords, protocol.ShareFetch,
		protocol.ShareAcknowledge, protocol.DescribeProducers} {
		for times, served := range map[int]bool{65: true, 66: false} {
			req, fd := kmsg.RequestForKey(int16(key)), r.connect(0)
			aboutT(reflect.ValueOf(req).Elem(), id)
			req.SetVersion(protocol.VersionsOf(key).Max)
			list := reflect.ValueOf(req).Elem().FieldByName("Topics").Index(0).FieldByName("Partitions")
			list.Set(reflect.MakeSlice(list.Type(), times, times))
			r.write(fd, formatter.AppendRequest(nil, req, 1))
			if r.pass(1); (len(r.ends[fd].got) > 0) != served {
				t.Errorf("%v, %d times: %d bytes of an answer", key, times, len(r.ends[fd].got))
			}
		}
	}
}

// A compact string could be as long as its request, and these are kept with connections and tasks.
func TestLongStringsOfProduceAndFetch(t *testing.T) {
	r, _ := newAdminRig(t, 1)
	for length, served := range map[int]bool{32_767: true, 32_768: false} {
		// The string is put in by hand: kmsg writes nothing at all for so long a one.
		text, long := "here", append(binary.AppendUvarint(nil, uint64(length+1)), strings.Repeat("x", length)...)
		for _, req := range []kmsg.Request{
			&kmsg.ProduceRequest{Version: 9, Acks: 1, TransactionID: &text}, &kmsg.FetchRequest{Version: 12, Rack: text},
		} {
			fd, frame := r.connect(0), bytes.Replace(formatter.AppendRequest(nil, req, 1), []byte("\x05here"), long, 1)
			binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
			r.write(fd, frame)
			if r.pass(1); (len(r.ends[fd].got) > 0) != served {
				t.Errorf("%T with %d bytes: %d bytes of an answer", req, length, len(r.ends[fd].got))
			}
		}
	}
}
