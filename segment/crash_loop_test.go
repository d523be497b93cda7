package segment

import (
	"path/filepath"
	"testing"

	"millrace/internal/vfs"
	"millrace/segment/manifest"
)

// Every start is killed before its first checkpoint. A coordinator sends the markers of a decided transaction anew each
// time, and each would keep a journal file of its own.
func TestMarkersOfStartsInARow(t *testing.T) {
	r := newRig(t, 0)
	r.o.JournalFile, r.o.JournalMax = 128<<10, 512<<10
	r.topic(1, 1, DefaultConfig())
	admitted := 0
	for start := range 40 {
		r.open()
		s, v := r.shards[0], makeBatch(t, 1, 100, r.now.Wall, uint64(start))
		if s.AdmitMarker(len(v)) == Admitted {
			s.AppendLeader(r.log(firstTP), v, 1, r.now.Wall)
			admitted++
		}
		r.turnsWithout(20, func(e effect) bool { return e.job != nil && s.jobs.At(e.job.ID).kind == jobCheckpoint })
		r.crash(false)
	}
	if admitted > 8 {
		t.Errorf("%d starts have left a journal file", admitted)
	}
	r.open()
	if r.settle(); r.shards[0].AdmitMarker(100) != Admitted {
		t.Error("markers are refused after a checkpoint, too")
	}
	r.stop()
}

// No later opening has a checkpoint of the same name, which would take its place.
func TestHalfWrittenCheckpointGoes(t *testing.T) {
	r := newRig(t, 0)
	r.topic(1, 1, DefaultConfig())
	r.open()
	r.crash(false)
	name := filepath.Join(manifest.Dir(r.o.Dir), "0000000000000001-0003"+vfs.Temporary)
	if err := r.fs.WriteFile(name, []byte("half")); err != nil {
		t.Fatal(err)
	}
	r.open()
	r.settle()
	r.stop()
	if _, err := r.fs.Stat(name); err == nil {
		t.Error("it is still there")
	}
}
