package reuse

import (
	"testing"
	"time"

	"millrace/internal/clock"
)

const (
	piece = 1 << 20
	mb    = int64(1 << 20)
)

// story keeps bytes of data, second by second, while a reader follows that far behind.
func story(d *Distances, from clock.Instant, seconds int, rate, behind int64, reads bool) clock.Instant {
	var marks []Mark
	for range seconds {
		for range rate / piece {
			marks = append(marks, d.Keep(piece))
			if i := len(marks) - 1 - int(behind/piece); reads && i >= 0 {
				d.Read(marks[i], piece)
			}
		}
		from = from.Add(time.Second)
		d.Worth(from)
	}
	return from
}

func TestWorth(t *testing.T) {
	for name, c := range map[string]struct {
		behind, least, most int64
		reads               bool
	}{
		"nobody reads":            {0, 0, 0, false},
		"a reader at the end":     {0, 0, 2 * mb, true},
		"900 MB behind":           {900 * mb, 900 * mb, 1024 * mb, true},
		"behind all that is read": {5000 * mb, 0, 0, true},
	} {
		d := Distances{Most: 8192 * mb}
		now := story(&d, 1, 60, 100*mb, c.behind, c.reads)
		if got := d.Worth(now); got < c.least || got > c.most {
			t.Errorf("%s: worth %d MB, want %d to %d", name, got/mb, c.least/mb, c.most/mb)
		}
	}
}

// One scan of old data is no reason to keep new data longer: nobody will come to it so late again.
func TestOneScan(t *testing.T) {
	d := Distances{Most: 8192 * mb}
	var marks []Mark
	for range 4000 {
		marks = append(marks, d.Keep(piece))
	}
	for _, m := range marks[:1000] {
		d.Read(m, piece)
	}
	if got := d.Worth(1); got != 0 {
		t.Errorf("worth %d MB after a gigabyte was read once, four behind the end", got/mb)
	}
}

func TestForgets(t *testing.T) {
	d := Distances{Most: 8192 * mb}
	now := story(&d, 1, 60, 100*mb, 900*mb, true)
	if d.Worth(now) == 0 {
		t.Fatal("worth nothing while it is read")
	}
	if got := d.Worth(now.Add(5 * time.Minute)); got != 0 {
		t.Errorf("worth %d MB minutes after the last reader", got/mb)
	}
	if got := d.Worth(now.Add(100 * time.Hour)); got != 0 {
		t.Errorf("worth %d MB days later", got/mb)
	}
}

func TestBeyondReach(t *testing.T) {
	d := Distances{Most: 800 * mb}
	if got := d.Worth(story(&d, 1, 60, 100*mb, 900*mb, true)); got != 0 {
		t.Errorf("worth %d MB for a reader 900 MB behind, where 800 can be kept", got/mb)
	}
}
