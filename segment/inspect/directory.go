package inspect

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"millrace/internal/framed"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment"
	"millrace/segment/journal"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/producer"
	"millrace/segment/relocate"
)

// survey is what is known of a data directory while it is looked at.
type survey struct {
	t     *Tool
	dir   string
	id    [16]byte
	names []any // meta.properties

	state  *manifest.State
	relied uint64 // generation of the manifest that checkpoints rely on
	base   uint64 // the opening whose checkpoints a start begins with
	clean  bool   // a clean stop wrote them
	replay map[journal.ID]uint64

	records map[protocol.TopicPartition]*manifest.Record // the newest of each log
	from    map[protocol.TopicPartition]string           // the file that has it
	logs    []*segment.LogInfo                           // by name
	copies  map[protocol.TopicPartition]string           // whole ones, on their way to another data directory
	deleted deletions
}

// directory looks at a whole data directory.
func (t *Tool) directory(dir string) error {
	s := &survey{t: t, dir: dir, replay: map[journal.ID]uint64{}, from: map[protocol.TopicPartition]string{},
		records: map[protocol.TopicPartition]*manifest.Record{}, copies: map[protocol.TopicPartition]string{},
		deleted: deletions{map[protocol.TopicID]bool{}, map[protocol.TopicPartition]int64{}}}
	s.properties()
	s.manifest()
	s.checkpoints()
	s.newest()
	s.topics()
	t.put(newItem("directory", slices.Concat([]any{"path", dir}, s.names, []any{s.state, "checkpointsOf", s.base,
		"cleanStop", s.clean})...))
	s.journals()
	for _, l := range s.logs {
		if t.o.Topic == "" || string(l.Topic) == t.o.Topic {
			t.record(s.from[l.TP], l)
			before := t.findings
			if s.partition(l); t.findings > before && !s.clean { // files do not wait for the journal before they go
				t.note(dir, "if topic id %s was deleted before the crash, what its files lack is no damage", l.TP.Topic)
			}
		}
	}
	s.snapshots()
	chosen := func(l *segment.LogInfo) bool { return string(l.Topic) == t.o.Topic }
	named := slices.Contains(slices.Collect(maps.Values(t.names)), t.o.Topic)
	if t.o.Topic != "" && !named && !slices.ContainsFunc(s.logs, chosen) { // else a slip would find no damage
		return fmt.Errorf("inspect: %s has no files of topic %s", dir, t.o.Topic)
	}
	return nil
}

func (s *survey) properties() {
	name := filepath.Join(s.dir, "meta.properties")
	b := s.t.read(name)
	id, key := "", "directory.id" // of earlier versions
	for line := range strings.Lines(string(b)) {
		k, v, ok := strings.Cut(strings.TrimSpace(line), "=")
		if !ok || strings.HasPrefix(k, "#") {
			continue
		}
		if k == key || k == "storage.id" {
			id, key = v, k
		}
		if k != "storage.id" { // reports are passed on
			s.names = append(s.names, k, v)
		}
	}
	var err error
	if s.id, err = protocol.ParseTopicID(id); err != nil && b != nil {
		s.t.bad(name, 0, "%s", key)
	}
}

// manifest reads the manifest and its copy: a start needs one of them.
func (s *survey) manifest() {
	var states [2]*manifest.State
	paths := manifest.Paths(s.dir)
	for i, path := range paths {
		b, err := s.t.files.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) || s.t.failed(path, err) {
			continue // there is no copy while space is short
		}
		if s.id == ([16]byte{}) { // what is left is checked against itself
			s.id = framed.DirectoryID(b)
		}
		rule := ""
		if states[i], rule = manifest.Parse(b, s.id); rule != "" {
			s.t.bad(path, 0, "%s", rule)
		}
	}
	a, b := states[0], states[1]
	if _, err := s.t.files.Stat(paths[0]); err != nil && b != nil {
		s.t.failed(paths[0], err)
	}
	if s.state = a; a == nil || b != nil && b.Generation > a.Generation {
		s.state = b
	}
	if s.state != nil {
		return
	}
	old, err := manifest.ReadOld(s.t.files, s.dir, s.id)
	if s.state = old; old != nil {
		return
	}
	s.state = &manifest.State{}
	if !s.t.failed(paths[0], err) {
		s.t.bad(paths[0], 0, "missing")
	}
}

// manifestFile shows one of the two.
func (t *Tool) manifestFile(path string) {
	b := t.read(path)
	id := framed.DirectoryID(b)
	s, rule := manifest.Parse(b, id)
	if rule != "" {
		t.bad(path, 0, "%s", rule)
		return
	}
	t.show("manifest", "file", path, "directoryId", protocol.TopicID(id), s)
	for _, l := range s.Logs {
		if l.Record != nil {
			t.readLog(path, l.Record, true)
		}
	}
}

func (s *survey) checkpoints() {
	dir := manifest.Dir(s.dir)
	names, err := s.t.files.List(dir)
	if s.t.failed(dir, err) {
		return
	}
	var all []*manifest.Checkpoint
	for _, name := range names {
		if epoch, ok := manifest.ParseCheckpointName(name); !ok || epoch < s.state.Complete {
			continue
		}
		path := filepath.Join(dir, name)
		if c, records := s.t.checkpoint(path, &s.id); c != nil {
			if all = append(all, &manifest.Checkpoint{Path: path, Head: *c, Records: records}); !c.Named(path) {
				s.t.bad(path, 0, "name")
			}
		}
	}
	set, err := manifest.Combine(s.dir, all)
	s.t.failed(dir, err)
	s.records, s.replay, s.relied, s.base = set.Records, set.Replay, set.Relies, set.Base
	s.clean = set.Clean && s.base == s.state.OpenEpoch
	for _, c := range all {
		for i := range c.Records {
			if r := &c.Records[i]; s.records[r.TP] == r {
				s.from[r.TP] = c.Path
			}
		}
	}
	if s.base < s.state.Complete {
		s.t.bad(dir, 0, "checkpoints of opening %d are missing", s.state.Complete)
	}
}

// checkpoint reads and shows one; nil after a finding. id nil believes the file, and shows its logs.
func (t *Tool) checkpoint(path string, id *[16]byte) (*manifest.Head, []manifest.Record) {
	b := t.read(path)
	if b == nil {
		return nil, nil
	}
	own, alone := framed.DirectoryID(b), id == nil
	if alone {
		id = &own
	}
	c, records, pos, rule := manifest.ParseCheckpoint(b, *id)
	if rule != "" {
		t.bad(path, pos, "%s", rule)
		return nil, nil
	}
	t.show("checkpoint", "file", path, c)
	for i := 0; alone && i < len(records); i++ {
		t.readLog(path, &records[i], true)
	}
	return &c, records
}

// newest brings the records of checkpoints up to the manifest, and reads them.
func (s *survey) newest() {
	path := manifest.Paths(s.dir)[0]
	if s.state.Generation < s.relied {
		s.t.bad(path, 0, "generation %d, a checkpoint relies on %d", s.state.Generation, s.relied)
		return
	}
	for tp, l := range s.state.Logs {
		if s.clean && s.records[tp] == nil {
			continue // a clean stop names every log: this one's topic was deleted after the manifest was written
		}
		if r := l.Newest(s.records[tp]); r != nil {
			if s.records[tp] = r; r == l.Record {
				s.from[tp] = path
			}
		}
	}
	for tp, r := range s.records {
		if l := s.t.readLog(s.from[tp], r, false); l != nil {
			s.logs = append(s.logs, l)
		}
	}
	slices.SortFunc(s.logs, func(a, b *segment.LogInfo) int {
		if c := bytes.Compare(a.Topic, b.Topic); c != 0 {
			return c
		}
		return int(a.TP.Partition) - int(b.TP.Partition)
	})
}

// readLog reads a log's record, and shows it; nil after a finding.
func (t *Tool) readLog(file string, r *manifest.Record, show bool) *segment.LogInfo {
	l, rule := segment.ReadLog(r)
	if rule != "" {
		t.bad(file, 0, "%s", rule)
		return nil
	}
	if show {
		t.record(file, l)
	}
	return l
}

// record shows one log as a checkpoint or the manifest has it, and then its parts.
func (t *Tool) record(file string, l *segment.LogInfo) {
	log := func(kind string, part any) { t.show(kind, "topic", string(l.Topic), "partition", l.TP.Partition, part) }
	t.show("log", "topic", string(l.Topic), "partition", l.TP.Partition, "topicId", l.TP.Topic, "file", file,
		"startOffset", l.Start, "highWatermark", l.High, "endOffset", l.End, "journal", l.Journal, "entry", l.Entry,
		"version", l.Version, "tailBytes", len(l.Tail))
	for i := range l.Segments {
		log("segment", &l.Segments[i])
	}
	l.Producers.Each(func(p producer.Info) { log("producer", p) })
	for _, e := range l.Epochs.Entries() {
		log("epoch", e)
	}
}

// topics learns the topics' names, for entries of journals, and which logs have copies.
func (s *survey) topics() {
	for _, root := range s.roots() {
		for _, n := range s.t.list(partdir.Root(root)) {
			if tp, is := relocate.Ready(n); is {
				s.copies[tp] = filepath.Join(partdir.Root(root), n)
			}
			topic, _, ok := partdir.ParseName(n)
			if id, found, _ := partdir.ReadID(s.t.files, filepath.Join(partdir.Root(root), n)); ok && found {
				s.t.names[id] = topic
			}
		}
	}
	for _, l := range s.logs {
		s.t.names[l.TP.Topic] = string(l.Topic)
	}
}

func (s *survey) roots() []string { return append([]string{s.dir}, s.t.o.Also...) }

// journals reads all files, and checks that what a start would replay is there.
func (s *survey) journals() {
	dir := filepath.Join(s.dir, "journal")
	if filepath.IsAbs(s.state.JournalDir) {
		dir = s.state.JournalDir
	}
	var files []*journal.File
	for _, name := range s.t.list(dir) {
		if !journal.IsName(name) {
			continue
		}
		path := filepath.Join(dir, name)
		if j, err := journal.Scan(s.t.files, path, s.id, false); !s.t.failed(path, err) {
			files = append(files, j)
		}
	}
	if len(files) == 0 && len(s.logs) > 0 && !s.clean { // an import makes none
		s.t.bad(dir, 0, "no journal files")
	}
	for _, number := range s.state.Journals {
		path := journal.Name(dir, number)
		if _, err := s.t.files.Stat(path); err != nil {
			s.t.failed(path, err)
		}
		i := slices.IndexFunc(files, func(j *journal.File) bool { return j.Name == path })
		if i >= 0 && files[i].Size < files[i].Made {
			s.t.bad(path, files[i].Size, "length")
		}
	}
	needed := map[*journal.File]int{}
	if !s.clean { // else nothing of them is needed
		chains, notes, err := journal.Chains(files, s.base, s.replay)
		for _, n := range notes {
			s.t.note(dir, "%s", n)
		}
		s.t.failed(dir, err)
		for _, chain := range chains {
			s.readDeletions(&chain)
			for _, c := range chain.Commits {
				needed[c.File]++
			}
		}
	}
	for _, j := range files {
		s.t.journal(j, s.id, needed[j])
	}
}

// journal shows a journal file; needed is how many of its commits a start would replay.
func (t *Tool) journal(j *journal.File, id [16]byte, needed int) {
	j.Needed = needed > 0
	t.show("journal", j, "neededCommits", needed)
	if !t.o.Deep || t.o.Verify {
		return
	}
	r := journal.Replay{FS: t.files, Directory: id}
	defer r.Close()
	for i := range j.Commits {
		c := &j.Commits[i]
		t.show("commit", "position", c.Off, "bytes", c.Size(), "openEpoch", c.Journal.OpenEpoch(),
			"core", c.Journal.Core(), c.Header)
		t.entries(&r, c, func(e *journal.Entry, _ []byte) error {
			first, more := e.Fragment()
			t.show("entry", "name", t.names[e.TP.Topic], e, "fragment", !first || more, "placed", e.Placed())
			return nil
		})
	}
}

// entries visits those of a commit; what cannot be read is a finding.
func (t *Tool) entries(r *journal.Replay, c *journal.Commit, visit func(*journal.Entry, []byte) error) {
	b, err := r.Read(c)
	if err == nil {
		err = c.Each(b, visit)
	}
	t.failed(c.File.Name, err)
}

// place is a log's directory. Others of its name may be what a crash left of a deleted topic.
func (s *survey) place(l *segment.LogInfo) string {
	var there []string
	for _, root := range s.roots() {
		dir := partdir.Path(root, string(l.Topic), l.TP.Partition)
		if id, _, _ := partdir.ReadID(s.t.files, dir); id == l.TP.Topic {
			return dir
		} else if _, err := s.t.files.Stat(dir); err == nil {
			there = append(there, dir)
		}
	}
	if dir := s.copies[l.TP]; dir != "" {
		s.t.note(dir, "is put in its place by the next start")
		return dir
	}
	return append(there, partdir.Path(s.dir, string(l.Topic), l.TP.Partition))[0]
}

// partition checks one log's files, and shows them when deep.
func (s *survey) partition(l *segment.LogInfo) {
	dir := s.place(l)
	id, ok, err := partdir.ReadID(s.t.files, dir)
	onDisk := slices.ContainsFunc(l.Segments, func(g manifest.Segment) bool { return g.OnDisk && !s.isDeleted(l, &g) })
	switch {
	case s.deleted.topics[l.TP.Topic]:
		s.t.note(dir, "topic id %s is deleted", l.TP.Topic)
		return
	case s.t.failed(dir, err) || !onDisk:
	case !ok:
		s.t.bad(filepath.Join(dir, "partition.metadata"), 0, "missing or unreadable")
	case id != l.TP.Topic && s.clean: // a clean stop names no log of a deleted topic
		s.t.bad(filepath.Join(dir, "partition.metadata"), 0, "names topic id %s for %s", id, l.TP.Topic)
	case id != l.TP.Topic:
		s.t.note(dir, "belongs to topic id %s: %s is deleted", id, l.TP.Topic)
		return
	}
	for i := range l.Segments {
		if !s.isDeleted(l, &l.Segments[i]) {
			s.segment(l, i, dir)
		}
	}
}

func (s *survey) segment(l *segment.LogInfo, i int, dir string) {
	g := &l.Segments[i]
	name := partdir.File(dir, g.Base, partdir.Log)
	for k := 0; k < len(partdir.Endings) && g.Generation > 0; k++ { // they get their names one by one
		first := segment.CleanedFile(dir, g.Base, partdir.Endings[k], g.Generation)
		if _, err := s.t.files.Stat(first); err == nil {
			s.t.note(first, "is put in its place by the next start")
			return
		}
	}
	if s.t.o.Deep && !s.t.o.Verify && g.OnDisk {
		s.t.log(name, g.Base, false)
	}
	c := &check{t: s.t, s: g, tp: l.TP}
	if i == len(l.Segments)-1 {
		if c.pieces = l.Pieces; !g.Sealed {
			c.tail = l.Tail
		}
	}
	if s.clean && len(c.tail) > 0 {
		s.sameTail(name, g.Size, c.tail)
	}
	c.run(dir)
}

// sameTail checks the end of an active segment's file, which a clean stop wrote as the
// checkpoint has it: for Kafka's tools; a start goes by the checkpoint.
func (s *survey) sameTail(name string, size int64, tail []byte) {
	f, err := s.t.files.Open(name, vfs.ReadOnly, false)
	if err != nil {
		return // what is missing is told by the check of the segment
	}
	defer f.Close()
	at, have := size-int64(len(tail)), make([]byte, len(tail))
	switch n, err := f.ReadAt(have, at); {
	case n < len(have) && (err == nil || errors.Is(err, io.EOF)):
		s.t.bad(name, at+int64(n), "length")
	case n < len(have):
		s.t.failed(name, err)
	case !bytes.Equal(have, tail):
		s.t.bad(name, at, "differs from the checkpoint")
	}
}

// What a coordinator's snapshot begins with (docs/FORMATS.md).
const (
	snapshotMagic   = 0x5052474d // "MGRP"
	snapshotVersion = 1
)

// snapshots checks the files of groups/: the compacted records of a coordinator's partition. A start
// that has none reads the log.
func (s *survey) snapshots() {
	dir := filepath.Join(s.dir, "groups")
	for _, name := range s.t.list(dir) {
		if filepath.Ext(name) != "" {
			continue // on its way
		}
		path := filepath.Join(dir, name)
		b, _, rule := framed.Open(s.t.read(path), snapshotMagic, snapshotVersion, s.id)
		if rule != "" {
			s.t.bad(path, 0, "%s", rule)
			continue
		}
		id, partition := protocol.TopicID(b[24:40]), binary.LittleEndian.Uint32(b[40:])
		if name != fmt.Sprintf("%s-%d", id, partition) {
			s.t.bad(path, 24, "name")
		}
		s.t.show("snapshot", "file", path, "topicId", id, "partition", partition,
			"records", binary.LittleEndian.Uint32(b[44:]), "endOffset", binary.LittleEndian.Uint64(b[48:]))
	}
}
