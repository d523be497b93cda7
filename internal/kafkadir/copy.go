package kafkadir

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment"
	"millrace/segment/beside"
	"millrace/segment/checksum"
	"millrace/segment/index"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/producer"
	"millrace/segment/walk"
)

// Copy is one run.
type Copy struct {
	To      string // data directory, empty
	Recover bool   // a last segment that is not whole is taken as far as it is
	Now     int64  // wall clock, ms
	Files   vfs.FS

	Logs     []segment.LogInfo
	Epoch    int32 // the greatest leader epoch of any batch, or that a partition had
	NextPID  int64 // behind the greatest producer id
	Bytes    int64
	Batches  int64
	Cut      []string // what Recover left behind
	Doubts   []string // see Source.Doubts
	interval int64
}

// Run copies all partitions of a source.
func (c *Copy) Run(s *Source) error {
	c.interval = segment.DefaultConfig().IndexInterval
	for i := range s.Topics {
		t := &s.Topics[i]
		for n := range t.Partitions {
			if err := c.partition(t, int32(n)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *Copy) partition(t *Topic, n int32) error {
	p := &t.Partitions[n]
	names, err := segmentsOf(p.Dir)
	if err != nil {
		return err
	}
	if err := c.noteEpochs(p.Dir); err != nil {
		return err
	}
	l := segment.LogInfo{Record: manifest.Record{
		TP: protocol.TopicPartition{Topic: t.ID, Partition: n}, Topic: []byte(t.Name)}}
	to := partdir.Path(c.To, t.Name, n)
	if err := c.Files.MkdirAll(to); err != nil {
		return fmt.Errorf("kafkadir: %w", err)
	}
	text := fmt.Sprintf("version: 0\ntopic_id: %s", t.ID)
	if err := c.Files.WriteFile(filepath.Join(to, "partition.metadata"), []byte(text)); err != nil {
		return fmt.Errorf("kafkadir: %w", err)
	}
	for i, base := range names {
		if i > 0 && base > max(l.End, p.Start, p.Cleaned) {
			c.Doubts = append(c.Doubts, fmt.Sprintf("%s lacks the offsets %d to %d, and Kafka has not noted that it "+
				"compacted them", p.Dir, l.End, base-1))
		}
		g, err := c.segment(&l, p.Dir, to, base, i == len(names)-1)
		if err != nil {
			return err
		}
		if k := len(l.Segments); k > 0 { // it ends where this one begins, whatever was compacted away
			l.Segments[k-1].End = base
		}
		if g.Size > 0 || i < len(names)-1 { // an empty last one is made anew by the first append
			l.Segments = append(l.Segments, g)
		}
	}
	l.Start = p.Start
	if len(names) > 0 {
		l.Start = max(l.Start, names[0])
	}
	l.Start = min(l.Start, l.End)
	if l.End < p.End {
		c.Doubts = append(c.Doubts, fmt.Sprintf("%s ends at offset %d, and Kafka had %d", p.Dir, l.End, p.End))
	}
	if l.End > 0 {
		c.Logs = append(c.Logs, l)
	}
	return c.Files.SyncDir(to)
}

// noteEpochs reads those of a partition that may have no batch: clients and states of share groups know them.
func (c *Copy) noteEpochs(dir string) error {
	name := filepath.Join(dir, "leader-epoch-checkpoint")
	starts, err := offsets(name)
	if err != nil && c.Recover { // Kafka does not sync it at once
		return nil
	}
	for text := range starts {
		epoch, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return fmt.Errorf("kafkadir: %s: %w", name, err)
		}
		c.Epoch = max(c.Epoch, int32(epoch))
	}
	return err
}

// segmentsOf are the base offsets of a directory's segments, in order.
func segmentsOf(dir string) ([]int64, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("kafkadir: %w", err)
	}
	var bases []int64
	for _, e := range entries {
		digits, ok := strings.CutSuffix(e.Name(), ".log")
		if !ok {
			if strings.HasSuffix(e.Name(), ".swap") {
				return nil, fmt.Errorf("kafkadir: %s/%s: Kafka was stopped in the middle of cleaning: "+
					"start and stop it once more", dir, e.Name())
			}
			continue
		}
		base, err := strconv.ParseInt(digits, 10, 64)
		if err != nil || base < 0 || len(digits) != 20 {
			return nil, fmt.Errorf("kafkadir: %s/%s is no segment", dir, e.Name())
		}
		bases = append(bases, base)
	}
	slices.Sort(bases)
	return bases, nil
}

// building is what is made of a segment while it is read.
type building struct {
	c    *Copy
	l    *segment.LogInfo
	side beside.Files
	next int64
	// firstMax is the greatest time in its first batch.
	firstMax int64
}

// segment verifies one, copies it, and makes its side files but for the sums.
func (c *Copy) segment(l *segment.LogInfo, from, to string, base int64, last bool) (g manifest.Segment, err error) {
	name := partdir.File(from, base, partdir.Log)
	f, err := os.Open(name)
	if err != nil {
		return g, fmt.Errorf("kafkadir: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return g, fmt.Errorf("kafkadir: %w", err)
	}
	id := checksum.ID{Topic: l.TP.Topic, Partition: l.TP.Partition, Base: base}
	b := &building{c: c, l: l, side: beside.New(id), next: base}
	if base < l.End {
		return g, fmt.Errorf("kafkadir: %s: the segment before it ends at %d", name, l.End)
	}
	valid, err := walk.Log(f, name, base, info.Size(), func(v batch.View, pos int64) error {
		if v.LastOffset()-base > math.MaxInt32 { // no index could name it
			return &segment.CorruptError{File: name, Pos: pos, Rule: "offset"}
		}
		b.batch(v, pos)
		return nil
	})
	if err == nil && valid < info.Size() {
		err = &segment.CorruptError{File: name, Pos: valid, Rule: "length"}
	}
	if err != nil {
		if old := oldFormat(f, valid); old != "" {
			return g, fmt.Errorf("kafkadir: %s at %d: records in message format %s are not read: "+
				"have Kafka rewrite them (copy the topic) first", name, valid, old)
		}
		var bad *segment.CorruptError
		if !c.Recover || !last || !errors.As(err, &bad) {
			return g, fmt.Errorf("kafkadir: %w", err)
		}
		c.Cut = append(c.Cut, err.Error())
	}
	g = manifest.Segment{
		Base: base, End: b.next, Size: valid, Created: info.ModTime().UnixMilli(), FirstMax: b.firstMax,
		Gaps: true, OnDisk: true,
	}
	l.End = b.next
	if valid == 0 && last {
		return g, nil
	}
	c.Bytes += valid
	return g, c.files(b, &g, f, to)
}

func (b *building) batch(v batch.View, pos int64) {
	b.side.Append(v, pos, b.c.interval)
	if b.next = v.NextOffset(); pos == 0 {
		b.firstMax = v.MaxTimestamp()
	}
	b.c.Batches++
	b.c.Epoch = max(b.c.Epoch, v.LeaderEpoch())
	b.c.NextPID = max(b.c.NextPID, v.ProducerID()+1)
	if e := v.LeaderEpoch(); e > b.l.Epochs.Latest() {
		b.l.Epochs.Assign(e, v.BaseOffset())
	}
	switch {
	case v.IsControl():
		b.marker(v)
	case v.ProducerID() >= 0 && (v.BaseSequence() >= 0 || v.IsTransactional()): // offsets in one have no sequence
		b.l.Producers.Note(producer.Of(v), b.c.Now)
	}
}

// marker ends a transaction. Kafka's .txnindex is not asked: after a crash it may lack what the log has.
func (b *building) marker(v batch.View) {
	m, aborts, ok := producer.MarkerOf(v)
	if !ok {
		return
	}
	b.c.Epoch = max(b.c.Epoch, m.Coordinator) // a leader epoch of __transaction_state
	first := b.l.Producers.EndTxn(m, b.c.Now)
	stable := b.l.Producers.LastStable(v.NextOffset()) // which also forgets it
	if aborts && first >= 0 {
		b.side.Abort(index.Abort{PID: m.PID, First: first, Last: m.Offset, Stable: min(stable, v.NextOffset())})
	}
}

// oldFormat names the message format of what begins at pos, when it is one before v2.
func oldFormat(f io.ReaderAt, pos int64) string {
	var b [17]byte
	if _, err := f.ReadAt(b[:], pos); err != nil {
		return ""
	}
	switch b[16] {
	case 0:
		if string(b[:]) == string(make([]byte, len(b))) {
			return "" // zeros
		}
		return "v0"
	case 1:
		return "v1"
	}
	return ""
}

// files copies a segment's log, and writes its indexes.
func (c *Copy) files(b *building, g *manifest.Segment, f *os.File, to string) error {
	base := g.Base
	if err := copyFile(partdir.File(to, base, partdir.Log), f, g.Size); err != nil {
		return err
	}
	id := checksum.ID{Topic: b.l.TP.Topic, Partition: b.l.TP.Partition, Base: base}
	for _, e := range b.side.Whole(id, g) {
		if err := c.Files.WriteFile(partdir.File(to, base, e.Ending), e.Data); err != nil {
			return fmt.Errorf("kafkadir: %w", err)
		}
	}
	return nil
}

// copyFile copies size bytes, durably. The kernel shares the blocks where the file system
// can; the files themselves are two.
func copyFile(name string, from *os.File, size int64) error {
	to, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("kafkadir: %w", err)
	}
	defer to.Close()
	if _, err := from.Seek(0, io.SeekStart); err != nil {
		return fmt.Errorf("kafkadir: %w", err)
	}
	if n, err := io.Copy(to, io.LimitReader(from, size)); err != nil || n != size {
		return fmt.Errorf("kafkadir: copy %s: %d of %d bytes: %w", name, n, size, err)
	}
	if err := to.Sync(); err != nil {
		return fmt.Errorf("kafkadir: %w", err)
	}
	return nil
}
