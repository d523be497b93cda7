package group

import (
	"iter"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/admin/status"
	"millrace/internal/clock"
	"millrace/protocol"
)

// Kind is a type of groups that plugs in beside classic groups and consumer groups, as share and
// streams groups do. What they have in common is here: the map of all groups, their offsets, one
// batch at a time, timers, loading, listing, deleting.
type Kind struct {
	Name      string                     // as ListGroups spells the type; the protocol type is the same
	Records   []int16                    // versions of the keys of its records in __consumer_offsets
	New       func(group string) Members // one without records
	Replaces  bool                       // it may begin in place of a classic group without members
	NoOffsets bool                       // how far it has read is kept elsewhere: it never expires
}

// Members is one group of a Kind: what its records say, and nothing else that would have to outlive
// the process. It is pure, and knows no time but that of a Turn.
type Members interface {
	// Load takes a record of the log, in any order that a compacted log has; a nil value deletes.
	// False: it cannot be read.
	Load(key, value []byte) bool
	// Loaded ends a load: it sets the timers of the members. It may change nothing.
	Loaded(t *Turn)
	// Expired is called when a timer's time is there.
	Expired(t *Turn, timer string)

	Exists() bool   // are there records that make it a group
	Len() int       // members
	State() string  // as ListGroups spells it
	Bytes() int     // that it takes of the heap, by estimate
	Keys() [][]byte // of all its records, in the order in which they are to be deleted

	Subscribes(topic string) bool // its offsets neither expire then, nor can they be deleted
	MayCommit(c Commits) protocol.Code
	MayFetch(member *string, epoch int32, changing bool) protocol.Code

	Epoch() int32 // each new one is a rebalance
	// Explain adds what the group waits for. left is in how many seconds one of its timers fires, −1: never.
	Explain(to *status.GroupState, left func(timer string) float64)
	Readers(topic string, partition int32) []status.GroupMember
}

// Commits is who commits offsets, and of which partitions.
type Commits struct {
	Version    int16 // of OffsetCommit
	Member     string
	Epoch      int32
	Partitions iter.Seq2[protocol.TopicID, int32]
}

// Turn is requests of one group whose changes are stored in one batch. A request applies what it
// changes at once, and says so by Store; its answer leaves when that is durable.
type Turn struct {
	Now     clock.Now
	Spare   func(bytes int) bool // whether the group may hold so many more
	records []Record
	undo    []undoing
	timers  []timing
	works   []computing
}

func (c *Coordinator) newTurn() *Turn { return &Turn{Now: c.now, Spare: c.spareMore} }

type undoing struct{ run func() }

type timing struct {
	name  string
	after time.Duration
}

type computing struct {
	run  func() any
	then func(t *Turn, v any)
}

// Store adds a record that has been applied. If it cannot be stored, undo takes it back: the last
// record first, and before anybody else is served. Loaded is called then, for the timers.
func (t *Turn) Store(r Record, undo func()) {
	t.records, t.undo = append(t.records, r), append(t.undo, undoing{undo})
}

// Timer has Expired called after a time, whatever was set under that name before; 0: not at all.
func (t *Turn) Timer(name string, after time.Duration) {
	t.timers = append(t.timers, timing{name, after})
}

// Work has a helper compute something that is too long for a core. then takes it, in a later turn.
func (t *Turn) Work(run func() any, then func(t *Turn, v any)) {
	t.works = append(t.works, computing{run, then})
}

// Ask is a request of a group of a Kind.
type Ask struct {
	Kind    string // its name
	Group   string
	Request kmsg.Request // only read during the call; Serve may get a copy of it later
	Create  bool         // there need be no such group yet. If nothing is stored there is none afterwards
	// Growth is how many bytes it adds to what is held of its sender; nil: none. It changes nothing.
	Growth func(m Members, req kmsg.Request) int
	// Serve changes the group and gives the answer.
	Serve func(m Members, t *Turn, req kmsg.Request) kmsg.Response
	// Refuse is the answer when there is no such group, or when its changes were not stored.
	Refuse func(version int16, code protocol.Code) kmsg.Response
}
