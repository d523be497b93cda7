package recovery

import (
	"errors"
	"fmt"

	"millrace/protocol"
	"millrace/segment/journal"
	"millrace/segment/manifest"
)

// ReadManifest reads how often the directory was opened, and all else that is newer than the
// checkpoints.
func (d *Directory) ReadManifest() error {
	state, note, err := manifest.Read(d.o.FS, d.o.Dir, d.o.ID)
	if err == nil && state == nil {
		state, err = manifest.ReadOld(d.o.FS, d.o.Dir, d.o.ID)
	}
	if bad := (*manifest.CorruptError)(nil); errors.As(err, &bad) {
		return manifest.Corrupt(bad.File, 0, bad.Rule)
	}
	if err != nil {
		return err
	}
	if note != "" {
		d.Notes = append(d.Notes, note)
	}
	if state == nil {
		state = &manifest.State{}
		err = d.neverOpened()
	}
	d.State, d.seen = state, state.OpenEpoch
	return err
}

// neverOpened refuses a directory without a manifest that was opened before all the same: it is
// made before any other file.
func (d *Directory) neverOpened() error {
	for _, dir := range []string{journal.Dir(d.o.Dir), d.o.Journals, manifest.Dir(d.o.Dir)} {
		names, err := d.o.FS.List(dir)
		if err != nil {
			return fmt.Errorf("segment: list %s: %w", dir, err)
		}
		for _, name := range names {
			if _, ok := manifest.ParseCheckpointName(name); ok || journal.IsName(name) {
				return manifest.Corrupt(manifest.Paths(d.o.Dir)[0], 0, "missing")
			}
		}
	}
	return nil
}

// NewerRecords takes what the manifest has of the logs: a record in it may be newer than what
// checkpoints have. A checkpoint relies on the manifest that there was when it was begun.
func (d *Directory) NewerRecords() error {
	if d.State.Generation < d.relied {
		return manifest.Corrupt(manifest.Paths(d.o.Dir)[0], 0, fmt.Sprintf(
			"generation %d, a checkpoint relies on %d", d.State.Generation, d.relied))
	}
	d.ids = make(map[protocol.TopicID]bool, len(d.o.Topics))
	for _, t := range d.o.Topics {
		d.ids[t.ID] = true
	}
	for tp, l := range d.State.Logs {
		if !d.ids[tp.Topic] {
			delete(d.State.Logs, tp) // deleted, or in quarantine
			continue
		}
		if have := d.Records[tp]; have != nil && l.Record != nil && !have.Older(l.Record) {
			l.Record = nil // a checkpoint has it
			d.State.Logs[tp] = l
		}
		if r := l.Newest(d.Records[tp]); r != nil {
			d.Records[tp] = r
		}
		for i := range l.Swaps {
			d.LastSwap = max(d.LastSwap, l.Swaps[i].Generation)
		}
	}
	d.Moved = map[protocol.TopicPartition]int{}
	for _, t := range d.o.Topics {
		for p := range t.Partitions {
			tp := protocol.TopicPartition{Topic: t.ID, Partition: p}
			r := d.Records[tp]
			if r == nil || r.Version == 0 {
				continue
			}
			if core := r.Journal.Core(); int(r.Cores) == d.o.Cores && core != d.o.Home(tp) {
				d.Moved[tp] = core
			}
		}
	}
	return nil
}

// Stray says that a journal entry was written after a record of which nothing else is known: the
// manifest was lost.
func (d *Directory) Stray(e *journal.Entry) bool {
	if e.Version == 0 || !d.ids[e.TP.Topic] {
		return false
	}
	known := uint32(0)
	if r := d.Records[e.TP]; r != nil {
		known = r.Version
	}
	return int16(e.Version-uint16(known)) > 0
}

// CoreOf is the core of a log in this opening: where it was moved to, as long as there are as
// many cores as then.
func (d *Directory) CoreOf(tp protocol.TopicPartition) int {
	if core, ok := d.Moved[tp]; ok {
		return core
	}
	return d.o.Home(tp)
}
