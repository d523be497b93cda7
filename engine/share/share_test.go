package share

import (
	"fmt"
	"testing"
	"time"

	"millrace/protocol"
)

var usual = Limits{Lock: 30 * time.Second, Deliveries: 5, Records: 2000, Renew: true}

// get acquires from one batch that has all records up to last.
func get(p *Partition, most int, last int64) string {
	from, _ := p.Wants(usual)
	q := &Ask{Member: "m", Most: most, From: from, Read: []Range{{0, last}}}
	return fmt.Sprint(p.Acquire(1, q, usual))
}

// TestFewerEachTime has consumers fail: from half of the tries on they get half as many, and at last one
// record alone.
func TestFewerEachTime(t *testing.T) {
	p := New(0)
	for i, want := range []string{
		"[{{0 99} 1}]", "[{{0 99} 2}]", "[{{0 99} 3}]", "[{{0 49} 4}]", "[{{0 0} 5}]", "[{{1 1} 5}]",
	} {
		if got := get(p, 500, 99); got != want {
			t.Errorf("%d: %s, not %s", i, got, want)
		}
		w := p.Drop("m", usual)
		p.Written(1, w.Ticket, true, usual)
	}
	if p.Start() != 2 || p.Counts.Archived != 2 {
		t.Errorf("start %d, %+v", p.Start(), p.Counts)
	}
}

func TestBatchesStayWhole(t *testing.T) {
	p := New(3)
	read := []Range{{0, 9}, {10, 19}, {22, 29}, {30, 39}}
	got := fmt.Sprint(p.Acquire(1, &Ask{Member: "m", Most: 12, Each: 5, From: 3, Read: read}, usual))
	if want := "[{{3 9} 1} {{10 19} 1}]"; got != want {
		t.Errorf("%s, not %s", got, want)
	}
	got = fmt.Sprint(p.Acquire(1, &Ask{Member: "m", Most: 12, Exact: true, From: 20, Read: read[2:]}, usual))
	if want := "[{{22 33} 1}]"; got != want {
		t.Errorf("%s, not %s", got, want)
	}
	if p.InFlight() != 31 {
		t.Errorf("%d in flight", p.InFlight())
	}
}

// TestNobodyGetsWhatWasAborted also where it ends in the middle of what was given.
func TestNobodyGetsWhatWasAborted(t *testing.T) {
	p := New(0)
	q := &Ask{Member: "m", Most: 500, Read: []Range{{0, 4}, {5, 9}, {10, 14}, {15, 19}}, Aborted: []Range{{0, 4}, {10, 14}}}
	if got, want := fmt.Sprint(p.Acquire(1, q, usual)), "[{{5 9} 1} {{15 19} 1}]"; got != want {
		t.Errorf("%s, not %s", got, want)
	}
	if p.Start() != 5 {
		t.Errorf("start %d", p.Start())
	}
	if _, code := p.Acknowledge(1, "m", []Ack{{Range{8, 12}, []int8{Accept}}}, usual); code != protocol.InvalidRecordState {
		t.Error(code)
	}
}

func TestTheLogLosesRecords(t *testing.T) {
	p := New(0)
	get(p, 500, 99)
	if p.LogStarts(50); p.Start() != 50 || p.InFlight() != 50 {
		t.Errorf("%d, %d", p.Start(), p.InFlight())
	}
	w, code := p.Acknowledge(1, "m", []Ack{{Range{0, 99}, []int8{Accept}}}, usual)
	if code != protocol.None || fmt.Sprint(w.Batches) != "[{{50 99} 2 1}]" || w.Complete != 50 {
		t.Errorf("%v %+v", code, w)
	}
	p.LogStarts(200)
	if p.Written(1, w.Ticket, true, usual); p.Start() != 200 || p.End() != 200 {
		t.Errorf("%d, %d", p.Start(), p.End())
	}
	// What compaction took is given to nobody.
	get(p, 500, 299)
	p.Written(1, p.Drop("m", usual).Ticket, true, usual)
	got := fmt.Sprint(p.Acquire(1, &Ask{Member: "m", Most: 500, From: 200, Read: []Range{{250, 299}}}, usual))
	if got != "[{{250 299} 2}]" || p.Start() != 250 {
		t.Errorf("%s, start %d", got, p.Start())
	}
}

func TestNoMoreThanTheLimit(t *testing.T) {
	p, few := New(0), usual
	few.Records = 10
	p.Acquire(1, &Ask{Member: "m", Most: 500, Exact: true, Read: []Range{{0, 99}}}, few)
	if _, ok := p.Wants(few); ok || p.InFlight() != 10 {
		t.Errorf("%v, %d in flight", ok, p.InFlight())
	}
	w, _ := p.Acknowledge(1, "m", []Ack{{Range{4, 5}, []int8{Release}}}, few)
	p.Written(1, w.Ticket, true, few)
	from, ok := p.Wants(few)
	got := fmt.Sprint(p.Acquire(1, &Ask{Member: "n", Most: 500, From: from, Read: []Range{{0, 99}}}, few))
	if !ok || from != 4 || got != "[{{4 5} 2}]" {
		t.Errorf("from %d, %v: %s", from, ok, got)
	}
}

func TestWhatCannotBeStoredIsRefused(t *testing.T) {
	for _, b := range [][]Batch{
		{{Range{5, 4}, Available, 1}}, {{Range{2, 4}, Available, 1}}, {{Range{5, 6}, Acquired, 1}},
		{{Range{5, 9}, Archived, 1}, {Range{9, 10}, Archived, 1}}, {{Range{5, 9}, Archived, -1}},
	} {
		if _, ok := Restore(5, b); ok {
			t.Errorf("%v is taken", b)
		}
	}
}

func TestAbortedRecordsTakeNoRoom(t *testing.T) {
	p := New(0)
	q := &Ask{Member: "m", Most: 1, Exact: true, Read: []Range{{0, 499}, {500, 999}}, Aborted: []Range{{0, 499}, {500, 999}}}
	if got := p.Acquire(1, q, usual); len(got) > 0 || p.Start() != 1000 {
		t.Errorf("%v, start %d", got, p.Start())
	}
	q.From, q.Read, q.Aborted = 1000, []Range{{1000, 1499}, {1500, 1999}}, []Range{{1000, 1499}}
	if got := fmt.Sprint(p.Acquire(1, q, usual)); got != "[{{1500 1500} 1}]" {
		t.Error(got)
	}
}

func TestHugeBatchGoesInParts(t *testing.T) {
	p := New(0)
	if got := get(p, 500, 99_999); got != "[{{0 20499} 1}]" {
		t.Error(got)
	}
	w, _ := p.Acknowledge(1, "m", []Ack{{Range{0, 20_499}, []int8{Accept}}}, usual)
	p.Written(1, w.Ticket, true, usual)
	if got := get(p, 500, 99_999); got != "[{{20500 40999} 1}]" {
		t.Error(got)
	}
}
