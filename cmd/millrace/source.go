package main

import (
	"errors"
	"fmt"
	"sync/atomic"

	"millrace/engine"
	"millrace/internal/admin"
	"millrace/internal/admin/status"
	"millrace/internal/vfs"
)

// source is the admin server's view of a broker that is not there yet, serves, or stops.
type source struct {
	broker   atomic.Pointer[engine.Broker]
	stopping atomic.Bool
	tls      certificates
	dirs     []string // of data
}

var (
	errStarting = errors.New("starting: recovering the data directory, or waiting for peers")
	errStopping = errors.New("stopping")
)

// Ready implements status.Source.
func (s *source) Ready() error {
	if err := s.runs(); err != nil {
		return err
	}
	return s.broker.Load().Ready()
}

// runs says whether there is a broker to ask. One whose storage waits has figures, too.
func (s *source) runs() error {
	switch {
	case s.stopping.Load():
		return errStopping
	case s.broker.Load() == nil:
		return errStarting
	}
	return nil
}

// Aside implements status.Source.
func (s *source) Aside() []string {
	if b := s.broker.Load(); b != nil {
		return b.Aside()
	}
	return nil
}

// Healthy implements status.Source.
func (s *source) Healthy() error {
	if b := s.broker.Load(); b != nil {
		return b.Healthy()
	}
	return nil
}

// Snapshot implements status.Source.
func (s *source) Snapshot() (*status.Snapshot, error) {
	if err := s.runs(); err != nil {
		return nil, err
	}
	snap, err := s.broker.Load().Snapshot()
	if err != nil {
		return nil, err
	}
	snap.TLS = s.tls.figures()
	snap.Broker.DiskFree, snap.Broker.DiskTotal = s.disk()
	return snap, nil
}

// disk is in bytes the file system of the data directory that is fullest: with one that is full, storage waits.
func (s *source) disk() (free, total int64) {
	for _, dir := range s.dirs {
		d, err := vfs.OS().Space(dir)
		if err == nil && (total == 0 || float64(d.Free)/float64(d.Total) < float64(free)/float64(total)) {
			free, total = d.Free, d.Total
		}
	}
	return free, total
}

// Cores implements status.Source.
func (s *source) Cores(apis int) ([]status.Core, error) {
	if err := s.runs(); err != nil {
		return nil, err
	}
	return s.broker.Load().Cores(apis)
}

// Move implements admin.Mover.
func (s *source) Move(topic string, partition int32, core int) error {
	if err := s.runs(); err != nil {
		return err
	}
	err := s.broker.Load().Move(topic, partition, core)
	switch {
	case errors.Is(err, engine.ErrNoPartition), errors.Is(err, engine.ErrNoCore):
		return fmt.Errorf("%w: %w", admin.ErrNotThere, err)
	case errors.Is(err, engine.ErrMoving), errors.Is(err, engine.ErrMoveFailed):
		return fmt.Errorf("%w: %w", admin.ErrNotNow, err)
	}
	return err
}

// Explain implements admin.Explainer.
func (s *source) Explain(group string) (*status.GroupState, error) {
	if err := s.runs(); err != nil {
		return nil, err
	}
	state, err := s.broker.Load().ExplainGroup(group)
	if err == nil && state == nil {
		err = fmt.Errorf("%w: no group %q", admin.ErrNotThere, group)
	}
	return state, err
}
