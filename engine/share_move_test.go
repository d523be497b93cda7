package engine

import (
	"errors"
	"strings"
	"testing"
	"time"

	"millrace/engine/share"
)

// shareMove has a member that holds ten records, and one that has found none.
func shareMove(t *testing.T, cores int) (m *moveRig, a, b *shareClient) {
	m = newMoveRig(t, cores)
	m.beginShares(m.id, 1)
	m.ask(m.fds[0], produceRequest("t", 0, records(10, strings.Repeat("v", 1000))))
	a, b = newShareClient(m.rig, 0, "a", m.id), newShareClient(m.rig, cores-1, "b", m.id)
	a.wants("0: 0-9 1", a.fetch(0))
	b.wants("", b.fetch(0))
	return m, a, b
}

func (m *moveRig) moveOn() {
	m.t.Helper()
	to := (m.at() + 1) % len(m.cores)
	if m.move(to); !m.over || m.err != nil || m.at() != to {
		m.t.Fatalf("over %v: %v", m.over, m.err)
	}
}

func TestLocksGoWithTheirPartition(t *testing.T) {
	for cores := 2; cores <= 3; cores++ {
		m, a, b := shareMove(t, cores)
		waits := b.await(1)
		m.moveOn()
		b.wants("waits", waits())
		a.wants("NONE", codeOnly(a.acknowledge(0, 0, 6, share.Accept)))
		a.wants("NONE", codeOnly(a.acknowledge(0, 7, 7, share.Release)))
		b.wants("0: 7-7 2", waits())

		m.moveOn() // a member that goes gives them back there
		m.ends[b.fd].shut = true
		m.feed(b.fd)
		m.run()
		a.wants("0: 7-7 3", a.fetch())

		m.moveOn() // and they end there
		m.now.Mono = m.now.Mono.Add(31 * time.Second)
		m.run()
		a.wants("0: 7-7 4", a.fetch()) // delivered so often, it comes alone
		a.wants("0: 8-9 2", a.fetch())

		delivered := uint64(0)
		for _, c := range m.cores {
			delivered += c.shares.figures(c).Delivered
		}
		a.wants("15", delivered)
	}
}

func TestMoveWaitsForAcknowledgements(t *testing.T) {
	for _, late := range []bool{false, true} {
		m, a, b := shareMove(t, 2)
		ack := a.acknowledgement(0, 0, 4, share.Accept)
		m.held = true
		m.write(a.fd, formatter.AppendRequest(nil, ack, 42))
		m.move(1 - m.from)
		if out := m.cores[m.from].moves.out; out == nil || out.closed < 2 || out.frozen {
			t.Fatalf("the move does not wait: %+v", out)
		}
		if late {
			m.now.Mono += closedPatience
			m.run()
		}
		if m.release(); !m.over || errors.Is(m.err, ErrMoveFailed) != late {
			t.Fatalf("late %v: over %v, %v", late, m.over, m.err)
		}
		a.wants("NONE", codeOnly(a.acknowledged(m.answer(a.fd, ack))))
		a.wants("NONE", codeOnly(a.acknowledge(0, 5, 9, share.Release)))
		b.wants("0: 5-9 2", b.fetch())
	}
}

// Nothing is written of a frozen partition, so the end of a lock waits for the end of the move, however that ends.
func TestLockEndsWhileFrozen(t *testing.T) {
	for _, late := range []bool{false, true} {
		m, _, b := shareMove(t, 2)
		m.elapse(29500 * time.Millisecond)
		m.held = true // the move waits for the records to reach their segment
		m.move(1 - m.from)
		m.elapse(time.Second)
		if out := m.cores[m.from].moves.out; out == nil || !out.frozen || !out.part.sharesRest() {
			t.Fatalf("not frozen and at rest: %+v", out)
		}
		if late {
			m.elapse(time.Duration(closedPatience))
		}
		if m.release(); !m.over || errors.Is(m.err, ErrMoveFailed) != late {
			t.Fatalf("late %v: over %v, %v", late, m.over, m.err)
		}
		b.wants("0: 0-9 2", b.fetch())
	}
}
