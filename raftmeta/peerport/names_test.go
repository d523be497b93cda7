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
	says := make(chan error, 1) // while it is empty, lookups hang
	defer close(says)
	n := names{lookup: func(context.Context, string) ([]string, error) {
		if err := <-says; err != nil {
			return nil, err
		}
		return []string{"127.0.0.2", "127.0.0.1"}, nil
	}}
	reaches := func() bool {
		c, err := n.dial("peer:" + port)
		return err == nil && c.Close() == nil
	}
	silent, gone := &net.DNSError{IsTimeout: true}, &net.DNSError{IsNotFound: true}
	for i, err := range []error{silent, nil, silent} {
		if says <- err; reaches() != (i > 0) {
			t.Errorf("step %d", i)
		}
	}
	for tries := 0; ; tries++ { // on a busy machine a lookup may be late
		if says <- gone; !reaches() {
			break
		} else if tries == 5 {
			t.Fatal("a name that is gone is reached")
		}
	}
	if !reaches() {
		t.Error("a lookup that hangs holds the dial")
	}
}
