package engine

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// saturated is a broker whose disk stands still, with requests of heavy producers waiting.
type saturated struct {
	*rig
	owner *Core
	known [][]int32 // by core: connections whose requests are known to have few batches
	heavy []func() int64
}

const heavyBytes, heavyHeld = 12_000, 4

func newSaturated(t *testing.T, cores int) *saturated {
	s := &saturated{rig: newRig(t, cores, 1)}
	s.create("t", 1)
	s.owner = s.cores[0]
	s.known = make([][]int32, cores)
	for i := range 400 * cores {
		fd := s.rig.connect(i % cores)
		s.post(fd, 1)()
		s.known[i%cores] = append(s.known[i%cores], fd)
	}
	s.held = true
	for len(s.owner.produces.hold) < heavyHeld {
		if s.heavy = append(s.heavy, s.post(s.connect(0), heavyBytes)); len(s.heavy) > 200 {
			t.Fatalf("%d requests wait: %+v", len(s.owner.produces.hold), s.owner.net.Figures())
		}
	}
	return s
}

func (s *saturated) connect(core int) (fd int32) {
	fd, s.known[core] = s.known[core][0], s.known[core][1:]
	return fd
}

// post sends a record of each size, each in a request. The result takes the next answer's offset.
func (s *saturated) post(fd int32, sizes ...int) (offset func() int64) {
	var req *kmsg.ProduceRequest
	var all []byte
	for _, size := range sizes {
		req = produceRequest("t", 0, records(1, strings.Repeat("v", size)))
		all = append(all, formatter.AppendRequest(nil, req, 1)...)
	}
	s.write(fd, all)
	return func() int64 {
		p := s.answer(fd, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if p.ErrorCode != 0 {
			s.t.Fatalf("error code %d", p.ErrorCode)
		}
		return p.BaseOffset
	}
}

// firstHeld is the offset that the first of those that wait would get.
func (s *saturated) firstHeld() int64 { return s.owner.shard.Logs()[0].Marks().End }

func TestSmallRequestsAreInTheNextCommit(t *testing.T) {
	for core := range 2 {
		s := newSaturated(t, 2)
		fd, first := s.connect(core), s.firstHeld()
		light := []func() int64{s.post(fd, 100), s.post(fd, 100), s.post(fd, 100)}
		for range 2 { // the one in flight, and the next
			parked := s.parked[0]
			s.parked[0] = nil
			for i := range parked {
				s.file(0, &parked[i])
			}
			if s.turn(0); s.owner.produces.held() && s.outs[0].Next > s.now.Mono {
				t.Fatal("the next commit is not filled at once")
			}
			s.run()
		}
		for i, offset := range light {
			if got := offset(); got != first+int64(i) {
				t.Errorf("core %d: request %d is at %d, from %d on", core, i, got, first)
			}
		}
	}
}

func TestNoRequestPassesItsConnection(t *testing.T) {
	for core := range 2 {
		s := newSaturated(t, 2)
		next := s.post(s.connect(core), 100, 5000, 100, 100)
		if s.owner.short {
			t.Error("memory counts as short")
		}
		s.release()
		if got := []int64{next(), next(), next(), next()}; !slices.IsSorted(got) || len(s.owner.produces.queued) > 0 {
			t.Errorf("core %d: offsets %v, still counted: %v", core, got, s.owner.produces.queued)
		}
	}
}

func TestSmallRequestsStarveNobody(t *testing.T) {
	const size = 3000
	s := newSaturated(t, 1)
	first := s.firstHeld()
	for range 2 * aheadCredit / size {
		s.post(s.connect(0), size)
	}
	s.release()
	if passed := s.heavy[len(s.heavy)-heavyHeld]() - first; passed == 0 || passed > aheadCredit/size {
		t.Errorf("%d have gone ahead", passed)
	}
}
