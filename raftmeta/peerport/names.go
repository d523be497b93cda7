package peerport

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// lookupPatience outlasts a name server that is silent: resolvers go on to the next after 5 s.
const lookupPatience = 8 * time.Second

// names are the addresses that hosts had last, for when no name server answers. Its zero value is ready.
type names struct {
	lookup func(ctx context.Context, host string) ([]string, error) // nil: the system's
	last   sync.Map
}

// dial does not count the lookup against the short time that a connection has.
func (n *names) dial(addr string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	ips, first := n.resolve(host)
	for _, ip := range ips {
		c, err := net.DialTimeout("tcp", net.JoinHostPort(ip, port), Patience/2) // a lost SYN is sent again after 1 s
		if err == nil {
			return c, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

func (n *names) resolve(host string) ([]string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupPatience)
	defer cancel()
	lookup := n.lookup
	if lookup == nil {
		lookup = net.DefaultResolver.LookupHost
	}
	ips, err := lookup(ctx, host)
	if dns, is := errors.AsType[*net.DNSError](err); is && !dns.IsNotFound {
		if last, known := n.last.Load(host); known {
			return last.([]string), err
		}
	} else if err == nil {
		n.last.Store(host, ips)
	}
	return ips, err
}
