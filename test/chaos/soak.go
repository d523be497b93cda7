package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"millrace/test/traffic"
)

// soakTopic is kept short by retention: its segments come and go.
var soakTopic = traffic.Topic{Name: "chaos-kept-short", Partitions: 4, Configs: map[string]string{
	"segment.bytes": "1048576", "retention.bytes": "4194304", "retention.ms": "60000"}}

const (
	soakSample = time.Second
	// lifeOfSoak is how long a life of the broker is: it ends with SIGTERM.
	lifeOfSoak = 100 * time.Second
	// warmUp is what is left out at a life's begin: caches fill, buffers find their size.
	warmUp = 30 * time.Second
)

// usage is what the broker's process holds at one moment, by the names of its metrics.
type usage map[string]int64

// ownResident is the part of the resident memory that a leak would be in: all but pages of files, which are the
// kernel's to take, and the heap's free pages. Those are given back only while little is allocated
// (cmd/millrace/garbage.go), which makes 50 MB of difference from one life to the next.
const ownResident = "own_resident_bytes"

// mostGrowth is what the end of a life may have more than its begin, and a life more than the one
// before. Descriptors of segments, of which many may be kept open, do not count.
var mostGrowth = usage{
	ownResident: 24 << 20, "go_memstats_heap_inuse_bytes": 24 << 20,
	"process_open_fds": 12, "go_goroutines": 12, "go_threads": 12,
}

// soak runs a mixed load for minutes, with a clean restart now and then, and looks for
// what grows.
func (t *trial) soak(ctx context.Context) error {
	t.cores = 2 // so that lives can be compared
	until := time.Now().Add(time.Duration(t.rounds) * time.Minute)
	b := t.broker(t.scratch, "memory.bytes="+strconv.Itoa(256<<20))
	w, err := t.open(ctx, b, soakTopic)
	if err != nil {
		return err
	}
	w.others = nil // what retention keeps short is counted, not read
	defer w.figures()
	churn := startChurn(b.addr)
	defer churn.Close()
	t.figure["minutes"] = t.rounds
	var lives [][2]usage // at the begin, after the warm-up, and at the end
	for life := 0; time.Now().Before(until); life++ {
		if life > 0 {
			if err := b.again(ctx, t.life(life)); err != nil {
				return err
			}
		}
		ends, err := t.oneLife(ctx, w, life, until)
		if err != nil {
			return err
		}
		if ends != nil {
			lives = append(lives, *ends)
		}
		if err := errors.Join(churn.Errors(), w.back(ctx, life)); err != nil {
			return err
		}
		if !t.judged(fmt.Sprintf("life %d", life), t.h.Anomalies()) {
			return errors.New("chaos: ended at the first finding")
		}
	}
	churn.Close()
	if err := t.keptShort(b.data); err != nil {
		return err
	}
	t.figure["produced_and_dropped"] = churn.written.Load()
	t.figure["lives"] = lives
	t.grown(lives)
	if err := w.finish(ctx, 0); err != nil {
		return err
	}
	if len(t.findings) == 0 {
		t.passed = t.rounds
	}
	return nil
}

// oneLife watches a life of the broker and gives its begin and its end; nil if it was
// too short to tell.
func (t *trial) oneLife(ctx context.Context, w *world, number int, until time.Time) (*[2]usage, error) {
	end := time.Now().Add(lifeOfSoak)
	if end.After(until) {
		end = until
	}
	warm := time.Now().Add(warmUp)
	var early, late []usage
	for tick := time.NewTicker(soakSample); time.Now().Before(end); {
		select {
		case <-ctx.Done():
			tick.Stop()
			return nil, ctx.Err()
		case <-tick.C:
		}
		u, err := w.b.usage()
		if err != nil {
			return nil, errors.Join(err, w.b.gone())
		}
		switch now := time.Now(); {
		case now.Before(warm):
		case now.Before(warm.Add(end.Sub(warm) / 3)):
			early = append(early, u)
		case now.After(end.Add(-end.Sub(warm) / 3)):
			late = append(late, u)
		}
	}
	if len(early) < 5 || len(late) < 5 {
		return nil, nil
	}
	ends := [2]usage{least(early), least(late)}
	t.detail("life %d: %+v, then %+v", number, ends[0], ends[1])
	return &ends, nil
}

// least is the lowest of each kind: what is held when nothing is under way.
func least(list []usage) usage {
	out := maps.Clone(list[0])
	for _, u := range list[1:] {
		for name := range out {
			out[name] = min(out[name], u[name])
		}
	}
	return out
}

// grown reports what a life's end has more than its begin, and the last life more than
// the first.
func (t *trial) grown(lives [][2]usage) {
	compare := func(when string, a, b usage) {
		for name, most := range mostGrowth {
			if b[name] > a[name]+most {
				t.finding("%s: %s grew from %d to %d", when, name, a[name], b[name])
			}
		}
	}
	for i, l := range lives {
		compare(fmt.Sprintf("life %d", i), l[0], l[1])
	}
	if n := len(lives); n > 1 {
		compare("first life to last", lives[0][1], lives[n-1][1])
	}
}

// keptShort judges what retention left on the disk.
func (t *trial) keptShort(data string) error {
	files, err := filepath.Glob(filepath.Join(data, "log", soakTopic.Name+"-*", "*"))
	if err != nil {
		return err
	}
	bytes := int64(0)
	for _, f := range files {
		if st, err := os.Stat(f); err == nil {
			bytes += st.Size()
		}
	}
	t.figure["kept_bytes"] = bytes
	if most := int64(soakTopic.Partitions) * (16 << 20); bytes > most {
		t.finding("retention leaves %d bytes in %d files, more than %d", bytes, len(files), most)
	}
	return nil
}

// usage asks the process.
func (b *broker) usage() (usage, error) {
	resp, err := http.Get("http://" + b.Admin + "/metrics")
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	all := usage{}
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), " ")
		if f, err := strconv.ParseFloat(value, 64); err == nil {
			all[name] = int64(f)
		}
	}
	kib, err := b.Status("RssAnon")
	if err != nil {
		return nil, err
	}
	all[ownResident] = kib<<10 - (all["go_memstats_heap_idle_bytes"] - all["go_memstats_heap_released_bytes"])
	u := usage{}
	for name := range mostGrowth {
		if u[name] = all[name]; u[name] == 0 {
			return nil, fmt.Errorf("chaos: the broker's metrics lack %s", name)
		}
	}
	for _, name := range b.Files() {
		if strings.HasSuffix(name, ".log") {
			u["process_open_fds"]--
		}
	}
	return u, nil
}
