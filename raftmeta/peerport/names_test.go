package peerport

import (
	"context"
	"net"
	"testing"
)

func TestLastAddressServesWhileNoNameServerDoes(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	var n names
	silent, gone := &net.DNSError{IsTimeout: true}, &net.DNSError{IsNotFound: true}
	for i, step := range []struct {
		says    error
		reaches bool
	}{{silent, false}, {nil, true}, {silent, true}, {gone, false}} {
		n.lookup = func(context.Context, string) ([]string, error) {
			if step.says != nil {
				return nil, step.says
			}
			return []string{"127.0.0.2", "127.0.0.1"}, nil
		}
		c, err := n.dial("peer:" + port)
		if (err == nil) != step.reaches {
			t.Errorf("step %d: %v", i, err)
		}
		if err == nil {
			_ = c.Close()
		}
	}
}
