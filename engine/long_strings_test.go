package engine

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/netio"
	"millrace/protocol"
	"millrace/raftmeta"
)

// stringsOf calls visit with each string in a value, and in the first element of each of its lists.
func stringsOf(v reflect.Value, path string, visit func(path string, s reflect.Value)) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.String:
		visit(path, v)
	case reflect.Slice:
		if v.Len() > 0 {
			stringsOf(v.Index(0), path, visit)
		}
	case reflect.Struct:
		for field, f := range v.Fields() {
			if field.IsExported() {
				stringsOf(f, path+"."+field.Name, visit)
			}
		}
	}
}

// wholeRequest has one element in each list, and gets beyond its first checks.
func wholeRequest(k protocol.Key, version int16, id protocol.TopicID) kmsg.Request {
	req, _ := plausibleRequest(k, id)
	mendRequest(req)
	req.SetVersion(version)
	return req
}

// What a broker makes of a string is often longer than it: an error's message, the id of a member. The request is
// answered nevertheless, and so are those of others that ask for what it has left.
func TestLongestStringInEveryField(t *testing.T) {
	for _, k := range apisNamed("") {
		for _, version := range slices.Compact([]int16{protocol.VersionsOf(k).Min, protocol.VersionsOf(k).Max}) {
			paths := []string{clientID}
			stringsOf(reflect.ValueOf(wholeRequest(k, version, protocol.TopicID{})), "",
				func(path string, _ reflect.Value) { paths = append(paths, path) })
			for _, path := range paths {
				t.Run(fmt.Sprint(k, version, path), func(t *testing.T) { askWithLongString(t, k, version, path) })
			}
		}
	}
}

// clientID is the path of the header's string.
const clientID = ".client"

func askWithLongString(t *testing.T, k protocol.Key, version int16, at string) {
	r, fd := newAdminRig(t, 1)
	id, long, format := r.create("t", 1), strings.Repeat("x", protocol.MaxString), formatter
	r.findCoordinators(fd)
	req := wholeRequest(k, version, id)
	stringsOf(reflect.ValueOf(req), "", func(path string, s reflect.Value) {
		if path == at {
			s.SetString(long)
		}
	})
	if at == clientID {
		format = kmsg.NewRequestFormatter(kmsg.FormatterClientID(long))
	}
	r.write(fd, format.AppendRequest(nil, req, 42))
	r.pass(4)
	r.answer(fd, req)

	fd = r.connect(0)
	for _, k := range apisNamed("Describe|^List") {
		all := kmsg.RequestForKey(int16(k)) // without a filter
		all.SetVersion(protocol.VersionsOf(k).Max)
		r.ask(fd, all)
		r.ask(fd, wholeRequest(k, all.GetVersion(), id))
	}
}

// Appends at the same time can make a value that no answer can carry. Other resources are described nevertheless.
func TestConfigThatIsTooLong(t *testing.T) {
	r, fd := newAdminRig(t, 1)
	const name = "leader.replication.throttled.replicas"
	r.create("long", 1, raftmeta.Config{Name: name, Value: strings.Repeat("0:1,", 10_000) + "0:2"})
	r.create("short", 1)
	req := &kmsg.DescribeConfigsRequest{Version: 4}
	for _, topic := range []string{"long", "short"} {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{name}})
	}
	all := r.ask(fd, req).(*kmsg.DescribeConfigsResponse).Resources
	if protocol.Code(all[0].ErrorCode) != protocol.InvalidConfig || all[1].ErrorCode != 0 || len(all[1].Configs) != 1 {
		t.Errorf("%d, then %+v", all[0].ErrorCode, all[1])
	}
}

// An answer with a name that is too long costs its connection, and no more.
func TestAnswerThatCannotBeWritten(t *testing.T) {
	r, fd := newAdminRig(t, 1)
	r.quorum.Propose(raftmeta.RegisterBroker{ID: r.cores[0].cfg.NodeID, Rack: strings.Repeat("x", protocol.MaxString+1),
		Endpoints: []raftmeta.Endpoint{{Listener: "PLAINTEXT", Host: "broker", Port: 9092}}}, func(raftmeta.Outcome, error) {})
	r.run()
	closed := false
	r.watch = func(ops []netio.Op) {
		closed = closed || slices.ContainsFunc(ops, func(op netio.Op) bool { return op.Kind == netio.OpClose && op.Fd == fd })
	}
	r.write(fd, formatter.AppendRequest(nil, &kmsg.MetadataRequest{Version: 9}, 42))
	if got := r.ends[fd].got; len(got) > 0 || !closed {
		t.Errorf("%d bytes of an answer; closed: %v", len(got), closed)
	}
	r.ask(r.connect(0), kmsg.NewPtrApiVersionsRequest())
}
