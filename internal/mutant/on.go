//go:build mutants

package mutant

import "slices"

// What they do is told in off.go.
var (
	AckEarly, HighEarly, ShortIsWhole, RetrySync           bool
	SkipDirSync, RecycleEarly, ReleaseEarly, UnloggedStart bool
	CheckpointFirst, SkipRenameSync, RetryCheckpoint       bool
	LateReplay, RemoveEarly, MoveEarly, FinishEarly        bool
	WeakRemove, CleanUnsynced, TrustCold, ReplayUnsynced   bool
	PastHole, StaleLap, TrustTail, ByName, ForgetProducers bool
	HighFromEnd, LapRecycles, LapForgets                   bool
	ThroughPlain, ThroughUnsynced, ThroughUnnamed          bool
	EraseEarly, EraseBeside                                bool
	TruncateEarly, TruncateForgets                         bool
	DrainAlone, CommitEarly, ManifestEarly, FreeEarly      bool
	StableIsHigh, EvictOpen, ForgetAborts                  bool
	DecideEarly, CompleteEarly, ForgetDecided              bool
	EnlistEarly, SaveAborted, AssignEarly                  bool
	SkipGuard, MarkerEarly, AckBeforeState                 bool
	SameEpochRestart, LossyEligible, NoBrokerEpoch         bool
	CutToHigh, AnyEpoch, AddingUncounted                   bool
	RemovalEarly, ExpandEarly, HighBelowMin                bool
	AckStaged, AckRefused, HighBeforeCut                   bool
	NeverDiverge, OldGeneration, OpenEarly                 bool
	NoLease, BeyondUnasked, FenceUnasked, RepeatUnasked    bool
	ChangeUnasked, HighAfterWant, PurgeUnseen              bool
)

// TrustRest takes bits that flip while the broker runs, which the simulation does not have.
var TrustRest = tested("trust-rest", "./segment", "TestRotUnderReaders")

// Mutant is one wrong variant.
type Mutant struct {
	Name string
	on   *bool
}

// All are all of them.
var All = slices.Concat(ofOne, OfCluster)

// ofOne show in one broker.
var ofOne = []Mutant{
	{"ack-early", &AckEarly}, {"high-early", &HighEarly}, {"short-is-whole", &ShortIsWhole},
	{"retry-sync", &RetrySync}, {"skip-dir-sync", &SkipDirSync},
	{"recycle-early", &RecycleEarly}, {"release-early", &ReleaseEarly},
	{"unlogged-start", &UnloggedStart}, {"checkpoint-first", &CheckpointFirst},
	{"skip-rename-sync", &SkipRenameSync}, {"retry-checkpoint", &RetryCheckpoint},
	{"late-replay", &LateReplay}, {"remove-early", &RemoveEarly}, {"past-hole", &PastHole},
	{"lap-recycles", &LapRecycles}, {"lap-forgets", &LapForgets},
	{"erase-early", &EraseEarly}, {"erase-beside", &EraseBeside},
	{"through-plain", &ThroughPlain}, {"through-unsynced", &ThroughUnsynced}, {"through-unnamed", &ThroughUnnamed},
	{"stale-lap", &StaleLap}, {"trust-tail", &TrustTail}, {"by-name", &ByName},
	{"forget-producers", &ForgetProducers}, {"high-from-end", &HighFromEnd}, {"drain-alone", &DrainAlone},
	{"commit-early", &CommitEarly}, {"weak-remove", &WeakRemove}, {"clean-unsynced", &CleanUnsynced},
	{"trust-cold", &TrustCold}, {"replay-unsynced", &ReplayUnsynced},
	{"move-early", &MoveEarly}, {"finish-early", &FinishEarly}, {"manifest-early", &ManifestEarly},
	{"free-early", &FreeEarly}, {"truncate-early", &TruncateEarly}, {"truncate-forgets-producers", &TruncateForgets},
	{"stable-is-high", &StableIsHigh}, {"evict-open", &EvictOpen},
	{"forget-aborts", &ForgetAborts}, {"decide-early", &DecideEarly},
	{"enlist-early", &EnlistEarly},
	{"complete-early", &CompleteEarly}, {"forget-decided", &ForgetDecided},
	{"save-aborted", &SaveAborted}, {"assign-early", &AssignEarly},
	{"skip-guard", &SkipGuard}, {"marker-before-prepare", &MarkerEarly}, {"ack-before-state", &AckBeforeState},
}

// OfCluster take several brokers to show.
var OfCluster = []Mutant{
	{"same-epoch-restart", &SameEpochRestart}, {"lossy-eligible", &LossyEligible}, {"no-broker-epoch", &NoBrokerEpoch},
	{"cut-to-high", &CutToHigh}, {"any-epoch", &AnyEpoch}, {"adding-uncounted", &AddingUncounted},
	{"removal-early", &RemovalEarly}, {"expand-early", &ExpandEarly}, {"high-below-min", &HighBelowMin},
	{"ack-staged", &AckStaged}, {"ack-refused", &AckRefused}, {"high-before-cut", &HighBeforeCut},
	{"never-diverge", &NeverDiverge}, {"old-generation", &OldGeneration}, {"open-early", &OpenEarly},
	{"no-lease", &NoLease},
	{"beyond-unasked", &BeyondUnasked}, {"fence-unasked", &FenceUnasked}, {"repeat-unasked", &RepeatUnasked},
	{"change-unasked", &ChangeUnasked}, {"high-after-want", &HighAfterWant}, {"purge-unseen", &PurgeUnseen},
}

// Use switches m on, and all others off.
func Use(m Mutant) {
	Off()
	*m.on = true
}

// Off switches all off.
func Off() {
	for _, m := range All {
		*m.on = false
	}
}
