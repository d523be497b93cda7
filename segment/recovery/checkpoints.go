package recovery

import (
	"fmt"
	"path/filepath"

	"millrace/internal/parallel"
	"millrace/segment/manifest"
)

// ReadCheckpoints keeps the newest record of every log.
func (d *Directory) ReadCheckpoints() error {
	dir := manifest.Dir(d.o.Dir)
	names, err := d.o.FS.List(dir)
	if err != nil {
		return fmt.Errorf("segment: list checkpoints: %w", err)
	}
	var all []*manifest.Checkpoint
	for _, name := range names {
		epoch, ok := manifest.ParseCheckpointName(name)
		if !ok || epoch < d.State.Complete {
			continue // a temporary name, or one whose removal was cut short
		}
		all = append(all, &manifest.Checkpoint{Path: filepath.Join(dir, name)})
	}
	err = parallel.Do(len(all), d.o.Workers(8), func(i int) error { return d.readCheckpoint(all[i]) })
	if err != nil {
		return err
	}
	set, err := manifest.Combine(d.o.Dir, all)
	if err != nil {
		return err
	}
	d.Records, d.replay, d.relied, d.Base = set.Records, set.Replay, set.Relies, set.Base
	d.seen = max(d.seen, set.Newest)
	if d.Base < d.State.Complete {
		return manifest.Corrupt(dir, 0, fmt.Sprintf("checkpoints of opening %d are missing", d.State.Complete))
	}
	d.Clean = set.Clean && d.Base == d.seen
	return nil
}

func (d *Directory) readCheckpoint(c *manifest.Checkpoint) error {
	b, err := d.o.FS.ReadFile(c.Path)
	if err != nil {
		return fmt.Errorf("segment: %w", err)
	}
	pos, rule := int64(0), ""
	c.Head, c.Records, pos, rule = manifest.ParseCheckpoint(b, d.o.ID)
	if rule == "" && !c.Named(c.Path) {
		pos, rule = 0, "name"
	}
	if rule != "" {
		return manifest.Corrupt(c.Path, pos, rule)
	}
	return nil
}
