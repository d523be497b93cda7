//go:build !mutants

package mutant

// Of the journal.
const (
	// AckEarly: acknowledged and readable when the write is sent, not when it is done.
	AckEarly = false
	// HighEarly: readable when the write is sent; acknowledged when it is done.
	HighEarly = false
	// ShortIsWhole: a short journal write counts as a whole one.
	ShortIsWhole = false
	// RetrySync: a journal sync that failed is made again.
	RetrySync = false
	// SkipDirSync: a new journal file's name is not made durable.
	SkipDirSync = false
	// RecycleEarly: journal files go back when the checkpoint is begun.
	RecycleEarly = false
	// ReleaseEarly: journal files of earlier openings go back at once.
	ReleaseEarly = false
	// MoveEarly: a partition's new core acknowledges before the move is durable.
	MoveEarly = false
	// FinishEarly: a segment counts as finished before the files beside it are written.
	FinishEarly = false
	// TruncateEarly: a log is served as cut before that is durable.
	TruncateEarly = false
	// UnloggedStart: a new start offset is not written to the journal.
	UnloggedStart = false
)

// Of segments and checkpoints.
const (
	// CheckpointFirst: segments are not made durable before the checkpoint that relies
	// on them.
	CheckpointFirst = false
	// SkipRenameSync: the rename of a replaced file is not made durable.
	SkipRenameSync = false
	// RetryCheckpoint: an error of a segment or checkpoint write is waited out.
	RetryCheckpoint = false
	// LateReplay: the checkpoint says that it covers what was committed while it was
	// being taken.
	LateReplay = false
	// ThroughPlain: a batch that is written through counts as durable when it is written.
	ThroughPlain = false
	// ThroughUnsynced: so does what was written of its log before.
	ThroughUnsynced = false
	// ThroughUnnamed: it may go to a segment that no checkpoint has.
	ThroughUnnamed = false
	// LapRecycles: one lap gives journal files back as if it had all logs.
	LapRecycles = false
	// EraseEarly: commits are erased that no checkpoint covers.
	EraseEarly = false
	// EraseBeside: a commit goes to a file to which zeros are on their way.
	EraseBeside = false
	// LapForgets: after one lap the manifest forgets the edits of all logs.
	LapForgets = false
	// ManifestEarly: an edit of the manifest counts as made before the manifest is written; the
	// next one writes it.
	ManifestEarly = false
	// WeakRemove: under durability write segments below a new start go before the start is
	// durable.
	WeakRemove = false
	// CleanUnsynced: a compacted segment is not durable when the old ones go.
	CleanUnsynced = false
	// TrustCold: what comes back from the disk is served unchecked.
	TrustCold = false
	// TrustRest: a batch counts as checked when its beginning is, whatever was read again of the rest.
	TrustRest = false
	// RemoveEarly: segments below a new start go before the start is durable.
	RemoveEarly = false
)

// Of recovery.
const (
	// PastHole: replay goes on behind a missing commit.
	PastHole = false
	// StaleLap: commits of an earlier use of a journal file are replayed again.
	StaleLap = false
	// TrustTail: the last commit of a journal is believed without its CRC.
	TrustTail = false
	// ByName: a topic is known by its name: what a deleted one left is the new one's.
	ByName = false
	// ReplayUnsynced: what a killed process wrote and did not sync is replayed and not made
	// durable.
	ReplayUnsynced = false
	// HighFromEnd: a log that is read back shows all that it has, also what was never committed.
	HighFromEnd = false
	// ForgetProducers: the state of idempotent producers is not restored.
	ForgetProducers = false
	// TruncateForgets: a log that was cut has no state of producers.
	TruncateForgets = false
)

// Of the cores.
const (
	// DrainAlone: at a stop storage is drained at once when this core has no connection,
	// though others do and their requests are under way.
	DrainAlone = false
	// CommitEarly: a committed offset is acknowledged before it is durable.
	CommitEarly = false
	// AssignEarly: a member of a consumer group gets partitions before their owners have given them up.
	AssignEarly = false
	// AckBeforeState: a member of a share group hears that its acknowledgement holds before that is stored.
	AckBeforeState = false
	// FreeEarly: what a send without a copy has sent is given back before the kernel has let go of it.
	FreeEarly = false
)

// Of transactions.
const (
	// StableIsHigh: readers of what is committed see open transactions.
	StableIsHigh = false
	// EvictOpen: when another producer comes, that of the oldest open transaction is forgotten.
	EvictOpen = false
	// ForgetAborts: a log that is read back does not know which of its transactions were aborted.
	ForgetAborts = false
	// DecideEarly: a client hears how its transaction ends before that is durable.
	DecideEarly = false
	// EnlistEarly: another core stores a batch of a transaction that is not durably open.
	EnlistEarly = false
	// SkipGuard: a batch of the older protocol opens a transaction that its coordinator does not have.
	SkipGuard = false
	// MarkerEarly: another core gets a marker before the end of its transaction is durably decided.
	MarkerEarly = false
	// CompleteEarly: a transaction is complete when its markers are sent.
	CompleteEarly = false
	// SaveAborted: a coordinator's snapshot has what aborted transactions wrote.
	SaveAborted = false
	// ForgetDecided: a coordinator that starts leaves transactions as they are whose end was decided.
	ForgetDecided = false
)

// Of a cluster.
const (
	// SameEpochRestart: a leader that starts again goes on under its leader epoch.
	SameEpochRestart = false
	// LossyEligible: a broker that may have lost records stays an eligible leader.
	LossyEligible = false
	// NoBrokerEpoch: a replica joins the in-sync set for what an earlier start of it had.
	NoBrokerEpoch = false
	// CutToHigh: a follower cuts its log to its own high watermark before it asks.
	CutToHigh = false
	// AnyEpoch: a leader serves followers that believe in another leader epoch.
	AnyEpoch = false
	// AddingUncounted: the high watermark does not wait for a replica that is being added.
	AddingUncounted = false
	// RemovalEarly: nor for one whose removal has only been asked for.
	RemovalEarly = false
	// ExpandEarly: a replica joins the in-sync set below the start of the leader epoch.
	ExpandEarly = false
	// HighBelowMin: the high watermark moves with fewer in sync than min.insync.replicas.
	HighBelowMin = false
	// AckStaged: a follower acknowledges what it has only staged.
	AckStaged = false
	// AckRefused: a follower does not say that it has stopped taking a partition.
	AckRefused = false
	// HighBeforeCut: a follower takes the leader's high watermark before it has cut.
	HighBeforeCut = false
	// NeverDiverge: a leader compares offsets and no epochs.
	NeverDiverge = false
	// OldGeneration: a follower takes the answer to an earlier question for that to its last.
	OldGeneration = false
	// OpenEarly: a coordinator opens before all of its log is committed.
	OpenEarly = false
	// NoLease: a leader that the controller does not answer goes on with acks=1.
	NoLease = false
	// BeyondUnasked: a leader says that an offset is beyond the end without asking whether it still leads.
	BeyondUnasked = false
	// FenceUnasked: a coordinator refuses a transactional producer without asking whether it still is one.
	FenceUnasked = false
	// RepeatUnasked: nor does it ask before it says that a request had been carried out before.
	RepeatUnasked = false
	// ChangeUnasked: a broker judges a change of topics or configs by an image that may be old.
	ChangeUnasked = false
	// HighAfterWant: a follower names its High to the leader, and raises it just afterwards.
	HighAfterWant = false
	// PurgeUnseen: a follower goes on where its leader has removed tombstones and markers.
	PurgeUnseen = false
)
