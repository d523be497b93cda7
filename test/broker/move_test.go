package broker

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/test/checker"
	"millrace/test/traffic"
)

// mover brings partitions from core to core while others work.
type mover struct {
	t     testing.TB
	p     *Process
	moved int
	slow  time.Duration // the longest that one took
}

// moveTo asks for one move; false when the broker could not do it now, or is gone.
func (m *mover) moveTo(topic string, part, core int) bool {
	began := time.Now()
	body := fmt.Sprintf(`{"topic":%q,"partition":%d,"core":%d}`, topic, part, core)
	resp, err := http.Post("http://"+m.p.Admin+"/v1/partitions/move", "application/json", strings.NewReader(body))
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	switch resp.StatusCode {
	case http.StatusOK:
		m.moved++
		m.slow = max(m.slow, time.Since(began))
		return true
	case http.StatusConflict, http.StatusServiceUnavailable:
		return false
	}
	m.t.Errorf("a move answers %s: %s", resp.Status, text)
	return false
}

// cores says where each partition of a topic is.
func (m *mover) cores(topic string) []int {
	m.t.Helper()
	resp, err := http.Get("http://" + m.p.Admin + "/v1/partitions?topic=" + topic)
	must(m.t, err)
	defer resp.Body.Close()
	var list []struct{ Partition, Core int }
	must(m.t, json.NewDecoder(resp.Body).Decode(&list))
	at := make([]int, len(list))
	for _, x := range list {
		at[x.Partition] = x.Core
	}
	return at
}

const movedParts = 4

// Partitions move between cores back and forth while producers write and consumers read; the broker is
// killed in the midst of it, again and again. Nothing is lost, twice there or out of order, and where a
// partition went it stays.
func TestPartitionsMove(t *testing.T) {
	onEnginesAtOnce(t, func(t *testing.T, io string) {
		topic := traffic.Topic{Name: "t", Partitions: movedParts, Configs: map[string]string{"segment.bytes": "1048576"}}
		h, places := checker.New(), traffic.Places(topic)
		args := []string{"--cores", "2", "--set", "journal.count=2", "--io", io}
		m := &mover{t: t, p: Start(t, "", args...)}
		addr := m.p.Addr
		must(t, traffic.Create(t.Context(), client(t, m.p), topic))
		load := traffic.StartLoad(h, addr, places, 1)
		defer load.Close()
		rng := rand.New(rand.NewPCG(1, 1))
		for life := range 4 {
			defer traffic.Follow(h, addr, fmt.Sprint("since life ", life), places)()
			at := m.cores("t")
			for until := time.Now().Add(3 * time.Second); time.Now().Before(until); {
				if part := rng.IntN(movedParts); m.moveTo("t", part, 1-at[part]) {
					at[part] = 1 - at[part]
				}
			}
			m.p = m.p.Again(t, life != 2, args...)
			if got := m.cores("t"); !slices.Equal(got, at) {
				t.Fatalf("life %d: partitions are on %v, they were on %v", life, got, at)
			}
		}
		must(t, load.Finish(time.Minute))
		must(t, traffic.ReadAll(within(t, time.Minute), h, addr, "last", places))
		for _, a := range h.Check() {
			t.Error(a)
		}
		m.p.Stop(t)
		verified(t, m.p.Dir)
		_, acked, _ := h.Counts()
		t.Logf("%d moves, the longest in %v; %d records", m.moved, m.slow, acked)
		if m.moved < 40 {
			t.Errorf("only %d moves", m.moved)
		}
	})
}
