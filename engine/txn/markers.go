package txn

import (
	"slices"
	"time"

	"millrace/internal/clock"
	"millrace/internal/mutant"
	"millrace/protocol"
)

// marker is one that is not written yet.
type marker struct {
	Marker
	of    *transaction
	place int  // in its transaction's list
	again bool // it waits to be sent again
}

// Markers wait this long before they are sent again, and longer each time.
const (
	markerPause    = 100 * time.Millisecond
	markerPauseMax = 5 * time.Second
)

// TakeMarkers gives the markers that the engine has to write, each of which it reports to Marked.
func (c *Coordinator) TakeMarkers() []Marker {
	m := c.issued
	c.issued = nil
	return m
}

// issue sends the markers of a transaction whose end is durable. Partitions that were deleted need
// none, and one that was made anew under their name gets none (I5).
func (c *Coordinator) issue(t *transaction) {
	c.alarms.Remove(&t.alarm.slot)
	t.tries = 0
	for _, in := range t.topics {
		for _, n := range in.parts {
			if !c.exists(in.id, n) {
				continue
			}
			c.lastMarker++
			m := &marker{of: t, place: len(t.markers), Marker: Marker{
				Number: c.lastMarker, Partition: Partition{in.name, in.id, n}, Producer: t.producer,
				Epoch: t.epoch, CoordinatorEpoch: t.home.epoch, Commit: t.status == PrepareCommit,
				Version: t.version,
			}}
			c.markers[m.Number] = m
			t.markers = append(t.markers, m)
			c.issued = append(c.issued, m.Marker)
		}
	}
	if mutant.CompleteEarly {
		c.dropMarkers(t)
	}
	if len(t.markers) == 0 {
		c.complete(t)
	}
}

func (c *Coordinator) exists(topic protocol.TopicID, partition int32) bool {
	_, count, ok := c.o.Topics.ByID(topic)
	return ok && partition < count
}

// Marked reports what became of a marker: None when it is durable and, in __consumer_offsets,
// applied; or the code of the partition. Reports that nobody waits for any more are ignored.
func (c *Coordinator) Marked(now clock.Now, number uint64, code protocol.Code, out *Effects) {
	c.begin(now, out)
	m := c.markers[number]
	if m == nil || m.again {
		return
	}
	switch code {
	case protocol.None:
		c.written(m)
	case protocol.InvalidProducerEpoch:
		// A newer epoch has ended what was open there. Kafka leaves the whole transaction as it is
		// then, until its coordinator moves; here the rest of it comes to its end.
		c.warn("a partition has a newer epoch than the marker of a transaction", "id", m.of.id,
			"topic", m.Topic, "partition", m.Index, "producer", m.Producer, "epoch", m.Epoch)
		c.written(m)
	case protocol.TransactionCoordinatorFenced:
		c.warn("another coordinator ends a transaction", "id", m.of.id, "topic", m.Topic,
			"partition", m.Index, "epoch", m.CoordinatorEpoch)
		c.dropMarkers(m.of)
	default:
		m.again = true
		if m.of.alarm.slot == 0 {
			c.later(m.of)
		}
	}
}

// later has what is left to do for the end of a transaction done again after a pause.
func (c *Coordinator) later(t *transaction) {
	pause := min(markerPause<<min(t.tries, 10), markerPauseMax)
	t.tries++
	c.arm(&t.alarm, c.now.Mono.Add(pause))
}

// TopicsChanged ends the pauses of markers in some topics: a partition may have a leader, or enough replicas, again.
func (c *Coordinator) TopicsChanged(now clock.Now, changed func(protocol.TopicID) bool) {
	var paused []uint64
	for number, m := range c.markers {
		if m.again && changed(m.ID) {
			paused = append(paused, number)
		}
	}
	slices.Sort(paused) // the same in every run
	for _, number := range paused {
		t := c.markers[number].of
		c.alarms.Remove(&t.alarm.slot)
		t.tries = 0
		c.arm(&t.alarm, now.Mono)
	}
}

// resume sends the markers again that could not be written, or stores again that all are.
func (c *Coordinator) resume(t *transaction) {
	if len(t.markers) == 0 {
		c.complete(t)
		return
	}
	for i := len(t.markers) - 1; i >= 0; i-- { // from behind, as written fills gaps from there
		m := t.markers[i]
		if !m.again {
			continue
		}
		m.again = false
		if !c.exists(m.ID, m.Index) {
			c.written(m)
			continue
		}
		c.issued = append(c.issued, m.Marker)
	}
}

// written strikes a marker off, and completes the transaction after the last one.
func (c *Coordinator) written(m *marker) {
	t := m.of
	last := len(t.markers) - 1
	t.markers[m.place] = t.markers[last]
	t.markers[m.place].place = m.place
	t.markers[last] = nil
	t.markers = t.markers[:last]
	delete(c.markers, m.Number)
	if last == 0 {
		c.complete(t)
	}
}

// dropMarkers forgets the markers of a transaction that somebody else ends.
func (c *Coordinator) dropMarkers(t *transaction) {
	for _, m := range t.markers {
		delete(c.markers, m.Number)
	}
	t.markers = nil
	c.alarms.Remove(&t.alarm.slot)
}

// complete stores that all markers are written.
func (c *Coordinator) complete(t *transaction) {
	c.alarms.Remove(&t.alarm.slot)
	t.markers = nil
	c.change(t, t.completed(c.now.Wall), func(code protocol.Code) {
		if code != protocol.None && !t.home.gone {
			c.later(t)
		}
	})
}
