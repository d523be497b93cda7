package sim

import (
	"bytes"
	"errors"
	"io/fs"
	"path"
	"sort"
	"strconv"
	"strings"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment"
	"millrace/segment/beside"
	"millrace/segment/checksum"
	"millrace/segment/index"
	"millrace/segment/inspect"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/walk"
)

// cursor reads a whole log after a recovery.
type cursor struct {
	at, end int64
	busy    bool
	finds   int // questions by time still to ask
	asked   int
	told    int
}

// verify reads everything that the new life has from front to back and holds it
// against the model.
func (s *store) verify() {
	s.quiet = true
	for _, t := range s.topics {
		for _, p := range t.parts {
			m := p.log.Marks()
			p.verify = &cursor{at: m.Start, end: m.High, finds: s.rng.IntN(4)}
			if p.topic.cfg.Compact {
				p.verify.finds = 0
			}
			p.core.core.wake()
		}
	}
	left := func() *part {
		for _, t := range s.topics {
			for _, p := range t.parts {
				if v := p.verify; v.at < v.end || v.finds > 0 || v.told < v.asked {
					return p
				}
			}
		}
		return nil
	}
	if !s.run(400_000, func() bool { return left() == nil }) && left() != nil {
		p := left()
		s.fail("%v: reading stops at %+v, marks %+v, %+v, compacted: %v: %s", p, *p.verify, p.log.Marks(),
			p.log.Config(), p.topic.cfg.Compact, s.waiting())
	}
	for _, t := range s.topics {
		for _, p := range t.parts {
			p.verify = nil
			s.w.Tally[Checked]++
		}
	}
}

// follow reads on.
func (c *shardCore) follow(p *part, v *cursor) {
	for n := 0; v.at < v.end && !v.busy && n < 4; n++ {
		c.fetch(p, v.at, 1+c.s.rng.IntN(200_000), v)
	}
	if v.at >= v.end && v.finds > 0 {
		v.finds--
		v.asked++
		q := &read{p: p, kind: findMax, cursor: v, limit: p.log.Marks().High, from: p.log.Marks().Start}
		if c.s.rng.IntN(3) > 0 {
			q.kind = findTime
			q.time = c.s.someTime(p)
			q.id = c.shard.FindTime(p.log, q.time)
		} else {
			q.id = c.shard.FindMaxTime(p.log)
		}
		c.reads = append(c.reads, q)
	}
	if v.at < v.end && !v.busy || v.at >= v.end && v.finds > 0 {
		c.core.wake()
	}
}

func (s *store) someTime(p *part) int64 {
	if len(p.batches) == 0 {
		return s.w.Now().Wall
	}
	b := p.batches[s.rng.IntN(len(p.batches))]
	return b.times[s.rng.IntN(len(b.times))] + int64(s.rng.IntN(3)) - 1
}

// found holds an answer by time against the model.
func (s *store) found(q *read, r segment.Result) {
	q.cursor.told++
	s.w.Tally[Finds]++
	p := q.p
	s.check(r.Code == protocol.None, "%v: find answers %v", p, r.Code)
	start := p.log.Marks().Start
	if start != q.from {
		return // retention came between
	}
	wantOffset, wantTime := int64(-1), int64(-1)
	deleted := false // the answer is a record below the start
	for _, b := range p.batches {
		for i, ts := range b.times {
			offset := b.base + int64(i)
			switch {
			case offset < start:
				deleted = deleted || offset == r.Offset && ts == r.Time
			case offset >= q.limit:
			case q.kind == findTime && ts >= q.time && wantOffset < 0,
				q.kind == findMax && ts > wantTime:
				wantOffset, wantTime = offset, ts
			}
		}
	}
	if q.kind == findMax && deleted && r.Time >= wantTime {
		return // as Kafka, while its segment is there
	}
	s.check(r.Offset == wantOffset && r.Time == wantTime,
		"%v: find (kind %d, time %d) from %d answers offset %d time %d, want %d %d",
		p, q.kind, q.time, start, r.Offset, r.Time, wantOffset, wantTime)
}

// inspect is `millrace dump --verify` on what a life has left, however it ended: that finds no damage, but where it
// says that a deleted topic would explain it.
func (s *store) inspect() {
	disk := s.w.Disk.Clone(0)
	err := disk.WriteFile(dataDir+"/meta.properties", []byte("directory.id="+directoryID.String()))
	s.check(err == nil, "%v", err)
	found := "" // since the last log began
	err = inspect.New(disk, inspect.Options{Also: s.also}, func(it inspect.Item) {
		text := it.Text()
		_, about, excuse := strings.Cut(text, "if topic id ")
		switch {
		case s.w.Tally[DirectoryErrors] > 0 && strings.Contains(text, partdir.Metadata):
			// Its sync may have failed, and the page cache have hidden that from the next life (D4). A start mends it.
		case strings.HasPrefix(text, "DAMAGED") && found == "":
			found = text
		case strings.HasPrefix(text, "log "):
			s.check(found == "", "dump --verify: %s", found)
		case excuse:
			name, _, _ := strings.Cut(about, " ")
			if id, _ := protocol.ParseTopicID(name); s.deleted[id] {
				found = ""
			}
		}
	}).Path(dataDir)
	s.check(err == nil && found == "", "dump --verify: %s (%v)", found, err)
}

// checkFiles reads the files of a clean stop as Kafka's tools would: whole batches to
// the end of the file, offsets without a gap, and indexes that a rebuild gives too.
func (s *store) checkFiles() {
	seen := map[string]string{}
	for _, root := range append([]string{dataDir}, s.also...) {
		root = path.Join(root, "log")
		dirs, err := s.w.Disk.List(root)
		s.check(err == nil || len(s.topics) == 0, "%v", err)
		for _, dir := range dirs {
			s.check(seen[dir] == "", "%s is in %s and in %s", dir, seen[dir], root)
			seen[dir] = path.Join(root, dir)
		}
	}
	for _, t := range s.topics {
		for _, p := range t.parts {
			dir := seen[p.String()]
			s.check(dir != "" || len(p.batches) == 0 || p.low == p.acked, "%v has no directory", p)
			if dir != "" {
				s.checkDir(p, dir)
			}
		}
	}
}

func (s *store) checkDir(p *part, dir string) {
	names, err := s.w.Disk.List(dir)
	s.check(err == nil, "%v", err)
	var logs []string
	for _, name := range names {
		if before, ok := strings.CutSuffix(name, ".log"); ok {
			logs = append(logs, before)
		}
	}
	sort.Strings(logs)
	if p.topic.cfg.Compact {
		s.checkCompacted(p, dir, logs)
		return
	}
	end := int64(-1)
	logs = s.kept(p, logs)
	for i, base := range logs {
		data, err := s.w.Disk.ReadFile(path.Join(dir, base+".log"))
		s.check(err == nil, "%v", err)
		first, err := strconv.ParseInt(base, 10, 64)
		s.check(err == nil && (end < 0 || first == end), "%v: %s.log: the one before ends at %d", p, base, end)
		id := checksum.ID{Base: first}
		again := rebuilt{id: id, some: beside.New(id), every: beside.New(id)}
		end = first
		size := int64(len(data))
		valid, err := walk.Log(bytes.NewReader(data), base, first, size, func(v batch.View, pos int64) error {
			s.check(v.BaseOffset() == end, "%v: %s.log has %d behind %d", p, base, v.BaseOffset(), end)
			again.some.Append(v, pos, p.topic.cfg.IndexInterval)
			again.every.Append(v, pos, -1)
			end = v.NextOffset()
			return nil
		})
		s.check(err == nil && valid == size, "%v: %s.log: %d of %d bytes are valid: %v",
			p, base, valid, len(data), err)
		s.compare(p, data, first, end, len(data))
		again.size, again.end = size, end
		s.checkIndex(p, path.Join(dir, base), &again, i == len(logs)-1)
	}
	s.check(end < 0 || end == p.acked, "%v: the files end at %d, the log at %d", p, end, p.acked)
}

// kept leaves out files of segments that were deleted and came back with a power loss
// after a clean stop: no start looks for them before one that follows a crash.
func (s *store) kept(p *part, logs []string) []string {
	for i := len(logs) - 1; i > 0; i-- {
		if base, _ := strconv.ParseInt(logs[i], 10, 64); base <= p.low {
			s.w.Tally[Leftovers] += i
			return logs[i:]
		}
	}
	if len(logs) == 1 && p.low == p.acked {
		if base, _ := strconv.ParseInt(logs[0], 10, 64); base < p.low {
			return nil
		}
	}
	return logs
}

// rebuilt is what can be made of a log.
type rebuilt struct {
	id          checksum.ID
	size, end   int64
	some, every beside.Files // every has an entry for every batch
}

// checkIndex holds index files against the log: every entry must be one that a
// rebuild could give. A file may have fewer than a rebuild, but not many: the distance
// between entries begins anew after a restart, and a segment's first block has none
// when it was recovered from a checkpoint.
func (s *store) checkIndex(p *part, name string, again *rebuilt, last bool) {
	first := again.id.Base
	offsetBytes, timeBytes := s.indexFile(name+partdir.Index), s.indexFile(name+partdir.Times)
	offsets, err := index.ParseOffsets(first, offsetBytes, again.size)
	s.check(err == nil && len(offsets.Bytes()) == len(offsetBytes), "%v: %s.index: %v", p, name, err)
	times, err := index.ParseTimes(first, timeBytes, first+1<<31)
	s.check(err == nil && len(times.Bytes()) == len(timeBytes), "%v: %s.timeindex: %v", p, name, err)
	spared := 3 + int(vfs.BlockSize/p.topic.cfg.IndexInterval)
	want, _ := again.some.IndexBytes()
	want /= index.OffsetEntrySize
	s.check(3*offsets.Entries()+spared >= int(want), "%v: %s.index has %d entries, a rebuild %d", p, name,
		offsets.Entries(), want)

	greatest, _ := again.every.MaxTime()
	all := again.every.Whole(again.id, &manifest.Segment{Size: again.size, End: again.end})
	s.check(subset(offsets.Bytes(), all[0].Data, index.OffsetEntrySize),
		"%v: %s.index has an entry that is none: %x", p, name, offsets.Bytes())
	s.check(subset(times.Bytes(), all[1].Data, index.TimeEntrySize),
		"%v: %s.timeindex has an entry that is none: %x, of %x", p, name, times.Bytes(), all[1].Data)
	if ts, _ := times.Last(); !last {
		s.check(ts == greatest, "%v: %s.timeindex ends at time %d, its segment at %d", p, name, ts, greatest)
	}
}

func (s *store) indexFile(name string) []byte {
	b, err := s.w.Disk.ReadFile(name)
	s.check(err == nil || errors.Is(err, fs.ErrNotExist), "%v", err)
	return b
}

// subset says whether all entries of part are among those of all, in order.
func subset(part, all []byte, size int) bool {
	for len(part) > 0 && len(all) > 0 {
		if bytes.Equal(part[:size], all[:size]) {
			part = part[size:]
		}
		all = all[size:]
	}
	return len(part) == 0
}
