package engine

import (
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/raftmeta/configdef"
)

// The greatest number that a setting takes means "for ever", though no time.Duration holds it.
func TestSettingsForEver(t *testing.T) {
	r := newRigWith(t, 1, func(cfg *Config) {
		cfg.IdleMillis, cfg.Groups.OffsetsRetentionMinutes = math.MaxInt64, math.MaxInt32
		cfg.Groups.OffsetsRetentionCheckMs = 1000
	})
	r.create("t", 1)
	fd := r.connect(0)
	r.ask(fd, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "g"})
	r.elapse(time.Second)
	r.ask(r.connect(0), &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 7}}}}})
	for range 60 {
		r.elapse(time.Second)
	}
	fetch := &kmsg.OffsetFetchRequest{Version: 7, Group: "g"}
	if got := r.ask(r.connect(0), fetch).(*kmsg.OffsetFetchResponse); len(got.Topics) != 1 {
		t.Errorf("the offset has expired: %+v", got)
	}
	if ago, _ := configdef.ResetBy("by_duration:P999999DT1H"); ago.Milliseconds() < r.now.Wall {
		t.Errorf("a share group begins %v ago", ago)
	}
	r.ask(fd, fetch) // the idle connection is still there
}
