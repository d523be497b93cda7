package segment

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"millrace/internal/arena"
	"millrace/internal/vfs"
)

// BenchmarkDurableWrite compares what a large group costs in the prewritten journal with what
// it would cost in a segment file that is only allocated: its blocks become data at the write,
// and the file system has to note that durably (docs/decisions/0007-large-groups.md).
func BenchmarkDurableWrite(b *testing.B) {
	for _, size := range []int64{128 << 10, 512 << 10, 1 << 20} {
		for _, prewritten := range []bool{true, false} {
			name := "allocated"
			if prewritten {
				name = "prewritten"
			}
			b.Run(fmt.Sprintf("%dKiB/%s", size>>10, name), func(b *testing.B) {
				durableWrites(b, size, prewritten)
			})
		}
	}
}

func durableWrites(b *testing.B, size int64, prewritten bool) {
	const room = 256 << 20
	f := allocated(b, room)
	mem, done := arena.Alone(int(size))
	defer done()
	if prewritten {
		prewrite(b, f, room, mem)
	}
	var cpu, wall time.Duration
	written := int64(0)
	for b.Loop() {
		if at := written % room; at == 0 && written > 0 && !prewritten {
			if unix.Ftruncate(int(f.Fd()), 0) != nil || f.Preallocate(0, room) != nil || f.Sync() != nil {
				b.Fatal("the file cannot be allocated anew")
			}
		}
		used, begin := processTime(), time.Now()
		if _, err := unix.Pwritev2(int(f.Fd()), [][]byte{mem}, written%room, unix.RWF_DSYNC); err != nil {
			b.Fatal(err)
		}
		cpu, wall = cpu+processTime()-used, wall+time.Since(begin)
		written += size
	}
	gb := float64(written) / 1e9
	b.ReportMetric(cpu.Seconds()/gb, "CPU-s/GB")
	b.ReportMetric(gb*1000/wall.Seconds(), "MB/s")
}

// BenchmarkCommit compares commits into a file that was prewritten from small pages with those into one that was from
// a huge page (docs/decisions/0047-whole-pieces.md).
func BenchmarkCommit(b *testing.B) {
	const room = 128 << 20
	small, done := arena.Alone(1 << 20)
	defer done()
	for _, size := range []int64{84 << 10, 440 << 10} {
		for i, zeros := range [][]byte{small, arena.Zeros()} {
			b.Run(fmt.Sprintf("%dKiB/%s", size>>10, []string{"small", "huge"}[i]), func(b *testing.B) {
				f := allocated(b, room)
				prewrite(b, f, room, zeros)
				for n := int64(0); b.Loop(); n++ {
					if _, err := f.WriteAt(arena.Zeros()[:size], n%(room/size)*size); err != nil || f.Sync() != nil {
						b.Fatal("a commit failed")
					}
				}
			})
		}
	}
}

// BenchmarkScattered is the time in which a MiB becomes durable that goes to new places, in pieces as of many logs
// and as of few. It takes 8 MiB of the disk each time.
func BenchmarkScattered(b *testing.B) {
	for _, size := range []int64{32 << 10, 64 << 10, 128 << 10, 512 << 10} {
		b.Run(fmt.Sprintf("%dKiB", size>>10), func(b *testing.B) {
			const room = 4 << 30
			f, at := allocated(b, room), int64(vfs.BlockSize)
			writes := make([]vfs.Write, 1<<20/size)
			for b.Loop() {
				for i := range writes {
					writes[i] = vfs.Write{File: f, Off: at, Pieces: [][]byte{arena.Zeros()[:size]}}
					at += 8 * size
				}
				if vfs.OS().WriteAll(writes); at > room || writes[0].Err != nil || f.Sync() != nil {
					b.Fatal("a write failed, or there were more than 500 rounds")
				}
			}
		})
	}
}

// BenchmarkSpread is the disk's part of the load spread, without a broker, indexes or checkpoints: a commit, and as many
// bytes to the files of eight logs or of 10 000, in turns. It reports the rate of the many as a share of the few's.
// With -benchtime 1000x it takes up to 8 GB of the disk, and needs as many descriptors as logs.
func BenchmarkSpread(b *testing.B) {
	const commit, ring, rounds = 960 << 10, 128, 1000
	for _, piece := range []int64{40 << 10, 80 << 10, 160 << 10} {
		b.Run(fmt.Sprintf("%dKiB", piece>>10), func(b *testing.B) {
			journal := allocated(b, ring*commit)
			prewrite(b, journal, ring*commit, arena.Zeros())
			sides := []*spreadLogs{newSpreadLogs(b, 8, commit, rounds/8), newSpreadLogs(b, 10_000, piece, 4)}
			for n := int64(0); b.Loop(); {
				for _, s := range sides {
					writes := []vfs.Write{{File: journal, Off: n % ring * commit, Pieces: [][]byte{arena.Zeros()[:commit]}}}
					for range commit / s.piece {
						writes = append(writes, s.next())
					}
					began := time.Now()
					vfs.OS().WriteAll(writes)
					if n++; n > 2*rounds || writes[0].Err != nil || writes[1].Err != nil || journal.Sync() != nil {
						b.Fatalf("a write failed, or there were more than %d rounds", rounds)
					}
					s.took += time.Since(began)
				}
			}
			b.ReportMetric(float64(sides[0].took)/float64(sides[1].took), "share")
		})
	}
}

// spreadLogs are files that get a piece each, one after the other.
type spreadLogs struct {
	files          []vfs.File
	piece, written int64
	took           time.Duration
}

func newSpreadLogs(b *testing.B, logs int, piece, pieces int64) *spreadLogs {
	s := &spreadLogs{piece: piece}
	for range logs {
		s.files = append(s.files, allocated(b, piece*pieces))
	}
	return s
}

func (s *spreadLogs) next() vfs.Write {
	n, logs := s.written, int64(len(s.files))
	s.written++
	return vfs.Write{File: s.files[n%logs], Off: n / logs * s.piece, Pieces: [][]byte{arena.Zeros()[:s.piece]}}
}

func allocated(b *testing.B, size int64) vfs.File {
	f, err := vfs.OS().Open(filepath.Join(b.TempDir(), "file"), vfs.Create, true)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = f.Close() })
	if f.Preallocate(0, size) != nil || f.Sync() != nil {
		b.Fatal("the file cannot be allocated")
	}
	return f
}

func prewrite(b *testing.B, f vfs.File, size int64, mem []byte) {
	for at := int64(0); at < size; at += int64(len(mem)) {
		if _, err := f.WriteAt(mem, at); err != nil {
			b.Fatal(err)
		}
	}
	if err := f.Sync(); err != nil {
		b.Fatal(err)
	}
}

func processTime() time.Duration {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
