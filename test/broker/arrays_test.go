package broker

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/test/wire"
)

// Each array of each API is empty once, and has the same element twice.
func TestCVE_2026_83525_EmptyArrays(t *testing.T) {
	p := Start(t, "", "--set", "group.initial.rebalance.delay.ms=0")
	for _, n := range []int{0, 2} {
		for path, req := range wire.Stretched(n, func(int) string { return "name" }) {
			c := wire.Over(p.Dial(t), time.Minute)
			if _, err := c.Ask(req); err != nil && !errors.Is(err, wire.ErrClosed) {
				t.Fatalf("%s of %d, version %d: %v", path, n, req.GetVersion(), err)
			}
			_ = c.Close()
		}
	}
	p.Stop(t)
}

func TestSameDescriptionIsNotGivenWithoutEnd(t *testing.T) {
	p := Start(t, "")
	for n, want := range map[int]error{10: nil, 1000: wire.ErrClosed} {
		req := &kmsg.DescribeConfigsRequest{Version: 4}
		for range n {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"})
		}
		if _, err := wire.Over(p.Dial(t), time.Minute).Ask(req); !errors.Is(err, want) {
			t.Errorf("%d times: %v, want %v", n, err, want)
		}
	}
}
