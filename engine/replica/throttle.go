package replica

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"millrace/protocol"
	"millrace/raftmeta"
)

// Kafka's throttles (KIP-73) bound what a broker sends to, and gets for, the listed replicas that are not in sync. A
// broker shares its rate evenly among the streams that have such replicas. The leader's end keeps to both shares.

// Side is the leader's throttle or the follower's.
type Side uint8

// The two.
const (
	Leading Side = iota
	Following
)

var (
	rateConfig = [2]string{"leader.replication.throttled.rate", "follower.replication.throttled.rate"}
	listConfig = [2]string{"leader.replication.throttled.replicas", "follower.replication.throttled.replicas"}
)

// rate is a broker's, in bytes a second; 0: it has none.
func (d Side) rate(img *raftmeta.Image, node protocol.NodeID) int64 {
	for _, name := range []string{strconv.Itoa(int(node)), ""} {
		if s, set := img.Configs(raftmeta.Resource{Type: raftmeta.ResourceBroker, Name: name}).Get(rateConfig[d]); set {
			n, _ := strconv.ParseInt(strings.TrimSpace(s), 10, 64) // validated
			return min(max(n, 1), math.MaxInt64/4)
		}
	}
	return 0
}

// covers says whether a broker's replica of a partition is throttled.
func (d Side) covers(img *raftmeta.Image, r *Replica, node protocol.NodeID) bool {
	list, _ := r.topic.Configs.Get(listConfig[d])
	if list == "" || d.rate(img, node) == 0 {
		return false
	}
	name := fmt.Sprintf("%d:%d", r.Log.TP.Partition, node)
	for _, item := range strings.Split(list, ",") {
		if item = strings.TrimSpace(item); item == "*" || item == name {
			return true
		}
	}
	return false
}

// quota is a stream's shares, by Side.
type quota struct {
	rate, left [2]int64
	used       bool // the leader's, as the last review found
}

// throttle looks which throttles a feed is under.
func (f *feed) throttle() {
	k, img := f.stream, f.stream.set.core.Image()
	f.throttled = [2]bool{}
	if f.lane() == catchingUp {
		f.throttled = [2]bool{Leading.covers(img, f.of, k.set.o.Self.ID), Following.covers(img, f.of, k.link.Node)}
	}
	k.quota.used = k.quota.used || f.throttled[Leading]
}

// allowance is how many bytes a feed may send now. A batch may go beyond, and is made up for.
func (f *feed) allowance() int {
	most := min(pieceMax, f.stream.set.o.Pool.Budget()/64)
	for d, throttled := range f.throttled {
		if throttled {
			most = min(most, f.stream.quota.left[d])
		}
	}
	return int(most)
}

func (f *feed) charge(bytes int) {
	for d, throttled := range f.throttled {
		if throttled {
			f.stream.quota.left[d] -= int64(bytes)
		}
	}
}

// shareThrottles ends a review, and says whether any stream is throttled.
func (s *Set) shareThrottles() bool {
	var streams, share [2]int64
	for _, k := range s.sinks {
		if k.quota.used {
			streams[Leading]++
		}
	}
	for _, o := range s.sources {
		if o.throttled {
			streams[Following]++
		}
	}
	for d := Leading; d <= Following; d++ {
		if all := s.core.Throttled(d, streams[d]-s.throttled[d]); all > 0 {
			share[d] = d.rate(s.core.Image(), s.o.Self.ID) / all
		}
	}
	for _, k := range s.sinks {
		q := &k.quota
		q.rate[Leading], q.used = share[Leading], false
		for d, rate := range q.rate {
			step := rate / int64(time.Second/reviewEach)
			q.left[d] = min(q.left[d]+step, 2*step)
		}
	}
	for _, o := range s.sources {
		if o.throttled {
			o.throttled = false
			tell(o.link, kindLimit, share[Following])
		}
	}
	s.throttled = streams
	return streams != [2]int64{}
}
