package quota

import (
	"fmt"
	"strings"
	"testing"

	"millrace/internal/clock"
	"millrace/raftmeta"
)

func limits(edits ...raftmeta.QuotaEdit) *raftmeta.Quotas {
	img, _ := raftmeta.Suppose(raftmeta.Empty(), raftmeta.AlterQuotas{Edits: edits})
	return img.Quotas()
}

// name is absent when empty, and the default for a star.
func name(s string) raftmeta.QuotaName {
	switch s {
	case "":
		return part(absent, s)
	case "*":
		return part(byDefault, s)
	}
	return part(named, s)
}

func limit(user, client string, kind Kind, rate float64) raftmeta.QuotaEdit {
	return raftmeta.QuotaEdit{Entity: raftmeta.QuotaEntity{User: name(user), ClientID: name(client)},
		Set: []raftmeta.QuotaValue{{Key: Keys[kind], Value: rate}}}
}

// Each level beats all behind it, for its key alone, and its bucket is shared by what the level does not name.
func TestPrecedence(t *testing.T) {
	order := [][2]string{{"u", "c"}, {"u", "*"}, {"u", ""}, {"*", "c"}, {"*", "*"}, {"*", ""}, {"", "c"}, {"", "*"}}
	for i, first := range order {
		edits := []raftmeta.QuotaEdit{limit("u", "c", Fetch, 99)}
		for j := i; j < len(order); j++ {
			edits = append(edits, limit(order[j][0], order[j][1], Produce, float64(j+1)))
		}
		b, _ := resolve(limits(edits...), Produce, "User:u", "c")
		if b.rate != float64(i+1) || (b.user == "u") != (first[0] != "") || (b.client == "c") != (first[1] != "") {
			t.Errorf("%q: %+v", first, b)
		}
	}
	if b, limited := resolve(limits(limit("v", "", Produce, 1)), Produce, "User:u", "v"); limited {
		t.Errorf("the limit of another user: %+v", b)
	}
}

// A core hears of a debt without having charged the bucket. Other limits may change; its own ends the debt.
func TestDebtsAreShared(t *testing.T) {
	var l Ledger
	var a, b Meters
	var first, other Account
	own := limit("u", "", Produce, 1000)
	a.Install(limits(own))
	b.Install(a.limits)
	a.Open(&first, "User:u", "x")
	a.Take(&first, Produce, 3000)
	a.Settle(&l)
	b.Gather(&l)
	b.Install(limits(own, limit("v", "", Produce, 1)))
	if b.Open(&other, "User:u", "y"); b.Wait(&other, Produce) != 3*second-burst {
		t.Errorf("a wait of %d", b.Wait(&other, Produce))
	}
	for _, m := range []*Meters{&a, &b} {
		m.Install(limits())
		m.Settle(&l)
	}
	if b.Wait(&other, Produce) != 0 || len(l.by) > 0 {
		t.Errorf("without limits: a wait of %d, %d buckets", b.Wait(&other, Produce), len(l.by))
	}
}

// I3 and I4.
func TestFloodOfNames(t *testing.T) {
	var l Ledger
	var m Meters
	var a Account
	m.Install(limits(limit("*", "*", Produce, 1000)))
	take := func(user, client string, bytes int) clock.Instant {
		defer m.Settle(&l)
		m.Open(&a, user, client)
		return m.Take(&a, Produce, bytes)
	}
	take("debtor", "c", 100_000)
	long := strings.Repeat("x", 300)
	for i := range 2 * metersMax {
		take("flood", fmt.Sprint(long, i), 1000)
	}
	if len(l.by) > metersMax+1 || take("flood", "new", 1) == 0 || take("bystander", "c", 1) > 0 {
		t.Fatalf("%d buckets; the flood has to share one, and nobody else", len(l.by))
	}
	for i := range 2 * metersMax {
		take(fmt.Sprint(i), "c", 1000)
	}
	for b := range l.by {
		if len(b.client) > nameMax+16 || len(l.by) > 2*metersMax+1 {
			t.Fatalf("%d buckets, a name of %d bytes", len(l.by), len(b.client))
		}
	}
	m.Begin(10*second, 0, 0)
	for i := range 4 * metersMax {
		take(fmt.Sprint("idle", i), "c", 0)
	}
	if wait := take("debtor", "c", 0); len(l.by) > 100 || wait != 90*second-burst {
		t.Errorf("afterwards %d buckets, and the debtor waits %d", len(l.by), wait)
	}
}

// A turn's time is divided among those who were served in it, with a quota or without.
func TestTimeIsDivided(t *testing.T) {
	var m Meters
	var a, free Account
	m.Install(limits(limit("u", "", Time, 1)))
	m.Open(&a, "User:u", "")
	m.Work(&a, 10)
	m.Work(&free, 2*weightBytes)
	const busy = second / 25
	if m.Begin(busy, busy, 0); m.Wait(&a, Time) != busy/4*100-burst {
		t.Errorf("a wait of %d", m.Wait(&a, Time))
	}
}

func TestAddresses(t *testing.T) {
	of := func(ip string, rate float64) raftmeta.QuotaEdit {
		return raftmeta.QuotaEdit{Entity: raftmeta.QuotaEntity{IP: name(ip)},
			Set: []raftmeta.QuotaValue{{Key: ConnectionsKey, Value: rate}}}
	}
	set := limits(of("*", 100), of("0:0:0:0:0:0:0:1", 20))
	for _, c := range []struct {
		limits *raftmeta.Quotas
		host   string
		want   int // in ten seconds, with the burst
	}{{limits(), "10.0.0.1", 6000}, {limits(), "127.0.0.1", 20_000}, {set, "127.0.0.1", 1050}, {set, "::1", 210}} {
		var a Addresses
		a.Install(c.limits)
		n := 0
		for now := clock.Instant(0); now < 10*second; now += second / 2000 {
			if from, ok := a.Take(now, c.host); ok && from < 10*second {
				n++
			}
		}
		if n != c.want {
			t.Errorf("%s: %d connections, want %d", c.host, n, c.want)
		}
	}
}

// BenchmarkRequest is all that quotas add to a Produce that has a turn to itself.
func BenchmarkRequest(b *testing.B) {
	var l Ledger
	var m Meters
	var a Account
	m.Install(limits(limit("u", "", Produce, 1e12), limit("u", "", Time, 1e4)))
	m.Open(&a, "User:u", "c")
	for now := second; b.Loop(); now += 1000 {
		m.Gather(&l)
		m.Begin(now, now, 1)
		m.Work(&a, 1000)
		m.Take(&a, Produce, 1000)
		m.Work(&a, 50)
		m.Settle(&l)
	}
}
