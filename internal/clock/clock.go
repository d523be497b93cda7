// Package clock names the two kinds of time, so that they cannot be mixed up.
//
// Not its job: timers. A core gets the time as an argument of Step; nothing
// inside a core reads a clock.
package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

// Instant is monotonic time in nanoseconds (CLOCK_MONOTONIC, as read when the
// process started, plus what has passed since). It never jumps and means nothing
// outside this boot of the machine.
type Instant int64

// Never is later than every instant.
const Never Instant = 1<<63 - 1

// Add returns the instant d later.
func (i Instant) Add(d time.Duration) Instant {
	if d > 0 && i > Never-Instant(d) {
		return Never
	}
	return i + Instant(d)
}

// Longest stands for any longer time. Sums of it and an instant, or a timestamp, do not overflow.
const Longest = 100 * 365 * 24 * time.Hour

// Millis is so many milliseconds, within ±Longest: operators write the greatest number for "for ever".
func Millis(n int64) time.Duration {
	const most = int64(Longest / time.Millisecond)
	return time.Duration(min(max(n, -most), most)) * time.Millisecond
}

// Sub returns i - j.
func (i Instant) Sub(j Instant) time.Duration { return time.Duration(i - j) }

// After tells whether i is later than j.
func (i Instant) After(j Instant) bool { return i > j }

// Now is both times, read together: Mono for timeouts, Wall for what users see
// (record timestamps, retention).
type Now struct {
	Mono Instant
	Wall int64 // milliseconds since the epoch, Kafka's unit of timestamps
	// Majority is the wall time that the clocks of more than half of a cluster's brokers have reached. 0: not known.
	Majority int64
}

// WallAt is what the wall clock says at another instant if nobody sets it; 0 if Wall is 0, which is "not known".
func (n Now) WallAt(i Instant) int64 {
	if n.Wall == 0 {
		return 0
	}
	return n.Wall + i.Sub(n.Mono).Milliseconds()
}

// Slack is by how many milliseconds wall clocks may differ, or step, and still be believed.
const Slack = 60_000

// Clock is the seam that the simulator replaces.
type Clock interface{ Now() Now }

// System reads the kernel's clocks.
type System struct{}

// Now reads both clocks, without entering the kernel.
func (System) Now() Now {
	t := time.Now()
	return Now{Mono: bootStart + Instant(t.Sub(start)), Wall: t.UnixMilli()}
}

// Mono reads the monotonic clock alone, for those who wait for an Instant.
func Mono() Instant { return bootStart + Instant(time.Since(start)) }

// Go's own clock reads go through the vDSO but tell monotonic time only relative
// to something: these two name the same moment on both scales.
var start, bootStart = anchor()

// anchor takes the closest of several pairs of readings: whatever time the thread loses between two would be missing
// from Mono for good.
func anchor() (at time.Time, kernel Instant) {
	var closest time.Duration
	for try := range 4 {
		var ts unix.Timespec
		before := time.Now()
		if unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts) != nil {
			panic("clock: no CLOCK_MONOTONIC")
		}
		if after := time.Now(); try == 0 || after.Sub(before) < closest {
			at, kernel, closest = after, Instant(ts.Nano()), after.Sub(before)
		}
	}
	return at, kernel
}

// Within says whether less than span has passed since a time of the wall clock, all in milliseconds. A time
// that has yet to come is not recent: the clock was set back, and a pause must not last until it is there again.
func Within(wall, since, span int64) bool { return since <= wall && wall-since < span }
