package peerport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	lookupPatience = 8 * time.Second        // outlasts a silent name server: resolvers go on to the next after 5 s
	lookupHaste    = 200 * time.Millisecond // where an address is known: a link gives its dial 2 s
)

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
	ips, first := []string{host}, error(nil)
	if net.ParseIP(host) == nil {
		ips, first = n.resolve(host)
	}
	for _, ip := range ips {
		c, err := net.DialTimeout("tcp", net.JoinHostPort(ip, port), Patience/2) // a lost SYN is sent again after 1 s
		if err == nil {
			return c, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

// resolve gives IPv4 first, as Java does. With an error the addresses are the last ones that were known.
func (n *names) resolve(host string) ([]string, error) {
	type answer struct {
		ips []string
		err error
	}
	done := make(chan answer, 1)
	go func() { // to its end, also when nobody waits for it: the next dial has its answer
		ips, err := n.ask(host)
		done <- answer{ips, err}
	}()
	last, known := n.last.Load(host)
	if !known {
		a := <-done
		return a.ips, a.err
	}
	select {
	case a := <-done:
		if dns, is := errors.AsType[*net.DNSError](a.err); !is || dns.IsNotFound {
			return a.ips, a.err
		}
		return last.([]string), a.err
	case <-time.After(lookupHaste):
		return last.([]string), fmt.Errorf("no name server tells of %s in time, and its last address fails", host)
	}
}

func (n *names) ask(host string) ([]string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupPatience)
	defer cancel()
	lookup := n.lookup
	if lookup == nil {
		lookup = net.DefaultResolver.LookupHost
	}
	ips, err := lookup(ctx, host)
	if err == nil {
		slices.SortStableFunc(ips, func(a, b string) int { return strings.Count(a, ":") - strings.Count(b, ":") })
		n.last.Store(host, ips)
	}
	return ips, err
}
