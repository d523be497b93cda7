package engine

import (
	"log/slog"
	"math"
	"math/rand/v2"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
	"millrace/raftmeta/acl"
)

// extremes makes requests that are well formed and mostly sensible, with some values at the ends of their ranges.
// Random bytes hardly ever get that far.
type extremes struct {
	*rand.Rand
	topic protocol.TopicID
	odds  int                        // one field in so many is extreme
	told  map[string][]reflect.Value // what answers had, by the name of the field: ids and epochs that are good
}

var (
	extremeNumbers = []int64{math.MinInt64, math.MinInt32, math.MinInt16, -3, -2, -1, 0, 1, 2, 3, 4, 100, math.MaxInt8,
		math.MaxInt16 - 1, math.MaxInt16, math.MaxInt32 - 1, math.MaxInt32, math.MaxInt32 + 1, math.MaxInt64 - 1, math.MaxInt64}
	extremeFloats  = []float64{-1, 0, math.SmallestNonzeroFloat64, 1e9, math.MaxFloat64, math.Inf(1), math.NaN()}
	extremeStrings = []string{"", " ", "u", "*", ".", "..", "-1", "1", "9223372036854775807", "\x00", "\xff", "t:t:t", "(",
		"__consumer_offsets", "__transaction_state", "__share_group_state", strings.Repeat("x", 249),
		strings.Repeat("x", protocol.MaxString), strings.Repeat("\xff", protocol.MaxString),
		strings.Repeat("\x00", protocol.MaxString/2), strings.Repeat("a,", protocol.MaxString/2)}
	// sensibleStrings are by the name of the field; others are "t".
	sensibleStrings = map[string][]string{
		"Group": {"g", "g", "h"}, "GroupID": {"s", "s", "g"}, "Groups": {"g", "h", "s"}, "MemberID": {"", "m", "n"},
		"ProtocolType": {"consumer"}, "Principal": {"User:a"}, "Host": {"*"}, "Type": {"user", "client-id", "ip"},
		"Key": {"producer_byte_rate", "connection_creation_rate"}, "ResourceName": {"t", "g", "s", "", "1"},
		"Name": {"t", "retention.ms", "segment.ms", "segment.bytes", "cleanup.policy", "max.message.bytes", "log.retention.ms",
			"share.record.lock.duration.ms", "consumer.session.timeout.ms", "streams.num.standby.replicas"},
		"Value": {"1", "60000", "2147483647", "compact"},
	}
	// rareFields are null in most requests.
	rareFields = map[string]bool{"InstanceID": true, "ServerAssignor": true, "SubscribedTopicRegex": true,
		"TaskOffsets": true, "TaskEndOffsets": true, "ReplicaAssignment": true, "ForgottenTopics": true, "ForgottenTopicsData": true}
)

func pick[T any](x *extremes, from []T) T { return from[x.IntN(len(from))] }

func (x *extremes) fill(v reflect.Value, name string) {
	odd := x.IntN(x.odds) == 0
	if told := x.told[name]; len(told) > 0 && !odd && x.IntN(4) > 0 {
		if last := told[len(told)-1-x.IntN(min(len(told), 2))]; last.Type() == v.Type() {
			v.Set(last)
			return
		}
	}
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		for field, f := range v.Fields() {
			if field.IsExported() && field.Name != "Version" {
				x.fill(f, field.Name)
			}
		}
	case (kind == reflect.Pointer || kind == reflect.Slice) && rareFields[name] != odd:
		v.SetZero()
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		x.fill(v.Elem(), name)
	case name == "Records":
		v.SetBytes(records(3, "v"))
	case kind == reflect.Slice:
		n := pick(x, []int{0, 1, 1, 1, 1, 1, 2, 3})
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			x.fill(v.Index(i), name)
		}
	default:
		x.scalar(v, name, odd)
	}
}

func (x *extremes) scalar(v reflect.Value, name string, odd bool) {
	switch kind := v.Kind(); {
	case kind == reflect.Bool:
		v.SetBool(x.IntN(3) == 0)
	case kind == reflect.Array && !odd:
		v.Set(reflect.ValueOf([16]byte(x.topic)))
	case kind == reflect.String && odd:
		v.SetString(pick(x, extremeStrings))
	case kind == reflect.String && sensibleStrings[name] != nil:
		v.SetString(pick(x, sensibleStrings[name]))
	case kind == reflect.String:
		v.SetString("t")
	case v.CanFloat():
		v.SetFloat(pick(x, extremeFloats))
	case v.CanInt() && odd:
		v.SetInt(pick(x, extremeNumbers))
	case v.CanInt() && plausibleFields[name] != 0 && x.IntN(8) > 0:
		v.SetInt(plausibleFields[name])
	case v.CanInt() && strings.HasSuffix(name, "Millis"):
		v.SetInt(2000)
	case v.CanInt():
		v.SetInt(pick(x, []int64{0, 0, 0, 0, 1, 2}))
	}
}

// learn notes the ids and epochs of an answer.
func (x *extremes) learn(resp kmsg.Response) {
	for field, f := range reflect.ValueOf(resp).Elem().Fields() {
		switch field.Name {
		case "MemberID", "MemberEpoch", "Generation", "ProducerID", "ProducerEpoch", "SessionID":
			if !f.IsZero() && !(f.CanInt() && f.Int() < 0) || field.Name == "ProducerEpoch" && f.Int() == 0 {
				x.told[field.Name] = append(x.told[field.Name], f)
			}
		}
	}
}

// request is one of an API, in a version that is served.
func (x *extremes) request(k protocol.Key) kmsg.Request {
	req, versions := kmsg.RequestForKey(int16(k)), protocol.VersionsOf(k)
	x.fill(reflect.ValueOf(req).Elem(), "")
	req.SetVersion(min(versions.Min+int16(x.IntN(2*int(versions.Max-versions.Min)+1)), versions.Max))
	if x.IntN(2) == 0 {
		sensibleJoin(req)
	}
	return req
}

// sensibleJoin leaves out of a heartbeat what a member that joins must not say.
func sensibleJoin(req kmsg.Request) {
	switch req := req.(type) {
	case *kmsg.ConsumerGroupHeartbeatRequest:
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	case *kmsg.StreamsGroupHeartbeatRequest:
		for _, tasks := range []any{&req.ActiveTasks, &req.StandbyTasks, &req.WarmupTasks} {
			v := reflect.ValueOf(tasks).Elem()
			v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		}
	}
}

// relatedAPIs are patterns for the names of those that work on the same state.
var relatedAPIs = []string{"Produce|Fetch|ListOffsets|DeleteRecords|Txn|Transactions|Producer|OffsetForLeader", "Share",
	"JoinGroup|SyncGroup|Heartbeat|LeaveGroup|OffsetCommit|OffsetFetch|OffsetDelete|Groups|GroupDescribe", "Streams",
	"ConsumerGroup|JoinGroup|SyncGroup", "Config|Topics|Partition|Metadata|LogDirs|Quotas|Acls|Scram|Produce|Fetch"}

// FuzzExtremes plays sequences of such requests. The broker survives them, every answer can be written and read, and
// after a kill it can read all that it has stored.
func FuzzExtremes(f *testing.F) {
	for seed := range uint64(2 * len(relatedAPIs)) {
		f.Add(seed)
	}
	f.Fuzz(playExtremes)
}

func playExtremes(t *testing.T, seed uint64) {
	var log strings.Builder
	r := newRigWith(t, 2, func(cfg *Config) { cfg.Log = slog.New(slog.NewTextHandler(&log, nil)) })
	x := &extremes{Rand: rand.New(rand.NewPCG(seed, 0)), topic: r.create("t", 3), told: map[string][]reflect.Value{}}
	x.odds = 4 + x.IntN(40)
	all, related := apisNamed(""), apisNamed(relatedAPIs[seed%uint64(len(relatedAPIs))])
	r.findCoordinators(r.connect(0))
	if x.IntN(4) == 0 {
		r.grant(allow(acl.All, acl.Topic, "t"), allow(acl.All, acl.Group, "g"), allow(acl.All, acl.Group, "s"),
			allow(acl.All, acl.TransactionalID, "t"), allow(acl.All, acl.Cluster, acl.ClusterName))
	}
	for range 2 {
		fd := r.connect(0)
		for range 250 {
			req := x.request(pick(x, pick(x, [][]protocol.Key{related, related, related, related, all})))
			r.write(fd, formatter.AppendRequest(nil, req, 42))
			if len(r.ends[fd].got) == 0 || x.IntN(50) == 0 {
				r.pass(4)
			}
			if len(r.ends[fd].got) > 0 {
				x.learn(r.answer(fd, req))
			} else { // it waits, or wants no answer, or was dismissed
				fd = r.connect(x.IntN(2))
			}
		}
		r.pass(x.IntN(100))
		r.restart()
		r.pass(2)
		for _, c := range r.cores {
			if n := c.groups.rules.Stats().Bad + c.txns.rules.Stats().Bad + c.shares.rules.Stats().Bad; n > 0 {
				t.Errorf("%d records of coordinators cannot be read", n)
			}
		}
	}
	if strings.Contains(log.String(), "cannot be written") {
		t.Error("an answer could not be written")
	}
}

// apisNamed are those that are served and whose names match a pattern.
func apisNamed(pattern string) (keys []protocol.Key) {
	re := regexp.MustCompile(pattern)
	for k := range protocol.Key(protocol.KeyCount) {
		if apis[k].serve != nil && re.MatchString(k.String()) {
			keys = append(keys, k)
		}
	}
	return keys
}

// findCoordinators has their topics made.
func (r *rig) findCoordinators(fd int32) {
	for kind, key := range []string{"t", "t", "t:AAAAAAAAAAAAAAAAAAAAAQ:0"} {
		r.ask(fd, &kmsg.FindCoordinatorRequest{Version: 6, CoordinatorType: int8(kind), CoordinatorKeys: []string{key}})
	}
}
