package readcache

import (
	"slices"
	"testing"

	"millrace/internal/clock"
)

const ms = clock.Instant(1_000_000)

// budgetOf is that of a single core, without credit.
func budgetOf(rate int64) Budget {
	b := Budget{Rate: &Rate{PerSecond: rate}}
	b.spent = b.full()
	return b
}

// TestReadersBesideAWriter: whoever reads as much as it may gets the rate and twice what is
// written, in small steps, between the writes where there are such moments.
func TestReadersBesideAWriter(t *testing.T) {
	for _, c := range []struct {
		name        string
		every, took clock.Instant // journal writes
		bytes       int           // of one
		part        int
		inGaps      float64 // share of the reads that go while no write is on its way
	}{
		{"small writes", ms / 2, ms / 10, 4096, 1, 1},
		{"half the rate", ms / 2, ms / 10, 4096, 2, 1},
		{"much is written", 2 * ms, ms, 512 << 10, 1, 0.5},
		{"no gap", ms, ms, 64 << 10, 1, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			b, w := budgetOf(DefaultRate/int64(c.part)), Writers{}
			read, reads, between, held := 0, 0, 0, clock.Instant(0)
			const step = 10_000
			for now := clock.Instant(step); now < 1000*ms; now += step {
				if w.Now = now%c.every < c.took; w.Now {
					w.Last = now
				}
				if now%c.every < step {
					w.Bytes += uint64(c.bytes)
				}
				b.Turn(now, w)
				if b.Reads != 1 || b.Slice != besideSlice || b.Work != besideWork {
					t.Fatalf("beside a writer: %+v", b)
				}
				if held++; !b.Held {
					b.Worked()
					held = 0
				}
				if held*step > patience+step {
					t.Fatalf("readers are held for %d µs", held*step/1000)
				}
				if b.MayRead(now) {
					b.Sent(b.Slice)
					read += b.Slice
					if reads++; !w.Now {
						between++
					}
				} else if next := b.Next(now, true); next <= now || next > now+50*ms {
					t.Fatalf("at %d the next read is at %d", now, next)
				}
			}
			least := int(b.Rate.PerSecond) // what is written counts, too, but never saves up more than full
			if most := least + besideShare*int(w.Bytes); read < least*9/10 || read > most+int(b.full()) {
				t.Errorf("%d bytes were read, not %d to %d", read, least, most)
			}
			if float64(between) < c.inGaps*float64(reads) {
				t.Errorf("%d of %d reads between writes", between, reads)
			}
		})
	}
}

// While the disk stalls commits follow each other without a gap. Readers keep out of that, and catch up afterwards.
func TestReadersKeepOutOfSpells(t *testing.T) {
	b, read := budgetOf(DefaultRate), 0
	for now := ms; now < 2001*ms; now += ms / 100 {
		spell := now%(500*ms) > 200*ms && now%(500*ms) < 240*ms
		b.Turn(now, Writers{Now: spell || now%(ms/2) < ms/4, Last: now})
		if !b.MayRead(now) {
			continue
		}
		if spell {
			t.Fatalf("a read at %d ms", now/ms)
		}
		b.Sent(b.Slice)
		read += b.Slice
	}
	if read < 2*DefaultRate*99/100 {
		t.Errorf("%d bytes in two seconds", read)
	}
}

// No read follows a commit that has had a segment write beside it, as long as there are others.
func TestReadersPassOverLadenCommits(t *testing.T) {
	for laden, most := range map[clock.Instant]float64{5 * ms: 0, 100 * ms: 1} { // of each 100 ms
		b, reads, after := budgetOf(DefaultRate), 0, 0
		for now := ms; now < 2001*ms; now += ms / 100 {
			writes, flushes := now%(ms/2) < ms/4, now%(100*ms) < laden
			if b.Turn(now, Writers{Now: writes, Last: now, Segments: flushes && now%(ms/2) < ms/8}); !b.MayRead(now) {
				continue
			}
			if b.Sent(b.Slice); writes {
				t.Fatalf("a read at %d µs", now/1000)
			}
			if reads++; flushes && now > 5*ms {
				after++
			}
		}
		if reads*besideSlice < 2*DefaultRate*98/100 || float64(after) > most*float64(reads) {
			t.Errorf("laden for %d ms: %d reads, %d after such a commit", laden/ms, reads, after)
		}
	}
}

// Whatever rate is set is what readers get of a disk that takes 0.1 ms for a read and 0.2 ms for each MiB.
func TestRates(t *testing.T) {
	for _, rate := range []int64{10e6, DefaultRate, 1e9, 3e9} {
		b, read := budgetOf(rate), int64(0)
		var ends []clock.Instant
		for now := ms; now < 2001*ms; now += ms / 100 {
			b.Turn(now, Writers{Now: now%ms < ms/4, Last: now})
			for ; len(ends) > 0 && ends[0] <= now; ends = ends[1:] {
				b.Done(smallReads)
			}
			for b.Room() && b.MayRead(now) {
				b.Sent(b.Slice)
				read, ends = read+int64(b.Slice), append(ends, now+ms/10+ms/5*clock.Instant(b.Slice)>>20)
			}
		}
		if read < 2*rate*9/10 || read > 2*rate+b.full() {
			t.Errorf("%d bytes in two seconds at a rate of %d", read, rate)
		}
	}
}

// TestReadersAlone: a little while after the last write all limits are off, and nothing is owed.
func TestReadersAlone(t *testing.T) {
	b := budgetOf(DefaultRate)
	w := Writers{Now: true, Last: 5 * ms}
	b.Turn(5*ms, w)
	b.Worked()
	b.Sent(100 << 20)
	w.Now = false
	b.Turn(5*ms+ms/2, w)
	if !b.Held || !b.Soon || b.MayRead(5*ms+ms/2) {
		t.Fatalf("right after a write: %+v", b)
	}
	b.Turn(5*ms+writersFor, w)
	if b.Held || !b.MayRead(5*ms+writersFor) || b.Reads != aloneReads || b.Slice != aloneSlice ||
		b.Next(5*ms+writersFor, true) != clock.Never {
		t.Fatalf("alone: %+v", b)
	}
}

// Beside writers one read is in flight, or as many small ones as have its bytes.
func TestSmallReadsGoTogether(t *testing.T) {
	for size, want := range map[int]int{
		4096: smallReads, besideSlice / smallReads: smallReads, besideSlice / 4: 4, besideSlice / 2: 1,
	} {
		b := budgetOf(DefaultRate)
		b.Turn(5*ms, Writers{Now: true, Last: 5 * ms})
		var flying []Load
		for b.Room() {
			flying = append(flying, b.Sent(size))
		}
		if b.Done(flying[0]); len(flying) != want || !b.Room() {
			t.Errorf("%d reads of %d bytes, want %d; room after one: %v", len(flying), size, want, b.Room())
		}
	}
}

// sleeper is a core that has a turn only when its budget asks for one, a read ends, or a reader comes.
type sleeper struct {
	Budget
	pause      clock.Instant // of its reader between two reads
	wake, asks clock.Instant
	ends       clock.Instant // of the read in flight, at a byte a nanosecond; 0: none
	read       int64
}

func (s *sleeper) turn(now clock.Instant, w Writers) {
	if s.ends != 0 && s.ends <= now {
		s.Done(smallReads)
		s.ends = 0
	}
	s.Turn(now, w)
	if s.asks <= now && s.MayRead(now) {
		s.Sent(s.Slice)
		s.read, s.ends = s.read+int64(s.Slice), now+clock.Instant(s.Slice)
		s.asks = s.ends + s.pause
	}
	s.wake = s.Next(now, s.asks <= now)
	for _, at := range []clock.Instant{s.ends, s.asks} {
		if at > now {
			s.wake = min(s.wake, at)
		}
	}
}

// readForASecond says what each of some cores reads while another one writes every so often.
func readForASecond(every clock.Instant, pauses ...clock.Instant) (each []int64, all int64) {
	rate, cores := &Rate{PerSecond: DefaultRate}, make([]sleeper, len(pauses))
	for i, pause := range pauses {
		cores[i] = sleeper{Budget: Budget{Rate: rate}, pause: pause}
	}
	for now := 1000 * ms; now < 2000*ms; now += ms / 100 {
		for i := range cores {
			if cores[i].wake <= now {
				cores[i].turn(now, Writers{Last: now - now%every})
			}
		}
	}
	for i := range cores {
		each, all = append(each, cores[i].read), all+cores[i].read
	}
	return each, all
}

// The rate goes to the cores that read, in equal parts, and with it what modest readers leave.
func TestCoresShareTheRate(t *testing.T) {
	for _, c := range []struct {
		greedy, modest int
		pause          clock.Instant
	}{{1, 0, 0}, {1, 15, 5000 * ms}, {4, 12, 5000 * ms}, {16, 0, 0}, {64, 0, 0}, {1, 15, 50 * ms}, {2, 3, 10 * ms}} {
		pauses := append(make([]clock.Instant, c.greedy), slices.Repeat([]clock.Instant{c.pause}, c.modest)...)
		each, all := readForASecond(ms, pauses...)
		if all < DefaultRate*0.8 || all > DefaultRate*1.15 { // a core that sleeps does not see others come and go
			t.Errorf("%+v: %d bytes in a second", c, all)
		}
		if greedy := each[:c.greedy]; slices.Min(greedy) < slices.Max(greedy)*8/10 {
			t.Errorf("%+v: their parts are %v", c, greedy)
		}
	}
}

// Beside a rare writer readers have the rate while it counts, and the disk for the rest of the time.
func TestReadersBesideARareWriter(t *testing.T) {
	for _, cores := range []int{1, 32} {
		for _, every := range []clock.Instant{10 * ms, 25 * ms, 50 * ms, 200 * ms} {
			beside := min(float64(writersFor)/float64(every), 1)
			want := beside*DefaultRate + (1-beside)*1e9*float64(cores)
			if _, all := readForASecond(every, make([]clock.Instant, cores)...); float64(all) < 0.9*want {
				t.Errorf("%d cores, a write every %d ms: %d bytes in a second, want %.0f", cores, every/ms, all, want)
			}
		}
	}
}
