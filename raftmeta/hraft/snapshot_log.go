package hraft

import (
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// snapshotLog is log and snapshots as one thing. The library does not hold a snapshot that it gets against the log
// that it has (hashicorp/raft #697, #704). Here the rule of the Raft paper's figure 13 holds: a log that has the
// snapshot's last entry stays, and any other goes.
type snapshotLog struct {
	raft.LogStore // without IsMonotonic: the library would empty it of entries that it has acknowledged
	raft.SnapshotStore
	newest atomic.Pointer[raft.Log] // index and term of the newest snapshot
	// diverged: the library believes in entries behind the snapshot that have to go. Only its start makes it forget.
	diverged atomic.Bool
}

var errDiverged = errors.New("hraft: the log differs from the snapshot")

func openLog(o Options, logs raft.LogStore, words *logger) (*snapshotLog, error) {
	snaps, err := openSnapshots(o, words)
	if err != nil {
		return nil, err
	}
	l := &snapshotLog{LogStore: logs, SnapshotStore: snaps}
	list, err := snaps.List()
	if err != nil || len(list) == 0 {
		return l, err
	}
	return l, l.meet(&raft.Log{Index: list[0].Index, Term: list[0].Term, Type: raft.LogNoop}, false)
}

// meet holds the log against a durable snapshot.
func (l *snapshotLog) meet(at *raft.Log, running bool) error {
	first, errFirst := l.FirstIndex()
	last, errLast := l.LastIndex()
	if err := errors.Join(errFirst, errLast); err != nil {
		return err
	}
	var own raft.Log
	switch {
	case last == 0, first > at.Index, l.LogStore.GetLog(at.Index, &own) == nil && own.Term == at.Term:
	case running && last >= at.Index:
		l.diverged.Store(true)
		return errDiverged
	default:
		if err := l.DeleteRange(first, last); err != nil {
			return err
		}
	}
	l.newest.Store(at)
	return nil
}

// GetLog knows the term of the snapshot's last entry, which a leader names as the one before its own.
func (l *snapshotLog) GetLog(index uint64, e *raft.Log) error {
	err := l.LogStore.GetLog(index, e)
	if at := l.newest.Load(); errors.Is(err, raft.ErrLogNotFound) && at != nil && at.Index == index && index > 1 {
		*e, err = *at, nil
	}
	return err
}

// DeleteRange spares raft-wal a range of an empty log.
func (l *snapshotLog) DeleteRange(from, to uint64) error {
	if last, err := l.LastIndex(); err != nil || last == 0 {
		return err
	}
	return l.LogStore.DeleteRange(from, to)
}

// Create begins a snapshot: the node's own, or the leader's.
func (l *snapshotLog) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration,
	membersIndex uint64, net raft.Transport) (raft.SnapshotSink, error) {
	to, err := l.SnapshotStore.Create(version, index, term, members, membersIndex, net)
	return sink{to, l, &raft.Log{Index: index, Term: term, Type: raft.LogNoop}}, err
}

type sink struct {
	raft.SnapshotSink
	log *snapshotLog
	at  *raft.Log
}

func (s sink) Close() error {
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	return s.log.meet(s.at, true)
}
