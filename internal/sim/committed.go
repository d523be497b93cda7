package sim

// Committed are seeds that once failed, with what they found. `make test` runs them all.
// A change of a scenario gives its seeds another run: then they are ordinary seeds, and
// what they found is kept by the test that the repair came with.
var Committed = []struct {
	Scenario string
	Seed     uint64
	Found    string
}{
	{"storage", 79, "a clean stop did not sleep while it waited for the disk"},
	{"storage", 349, "files of deleted segments came back after a clean stop and stayed"},
	{"storage", 2346, "a deleted topic's directory came back beside another of its name"},
	{"storage", 759, "two directories of one name that were never relied on refused a start"},
	{"broker", 749, "a checkpoint was relied on whose rename was seen but not durable"},
	{"storage", 1840, "a paced read came a byte too early, again and again"},
	{"broker", 955, "a producer's second batch was taken in place of the first, which had found no room"},
	{"storage", 4, "a restart showed as committed all that was durable (mutant high-from-end)"},
	{"storage", 1, "a log that was cut came back, or had forgotten its producers (mutants truncate-early, " +
		"truncate-forgets-producers)"},
	{"storage", 847, "records that were cut came back from a disk that had synced nothing: the model forbade it"},
	{"storage", 1601, "an index kept an entry that a checkpoint had written for a batch which a crash took"},
	{"broker", 1558, "readers of old data gave up one half of a piece for the other, for ever"},
	{"security", 69, "a journal that had taken over one file as large as its limit let producers wait for ever"},
	{"broker", 470, "the model's client changed to TV2 without a new epoch"},
	{"broker", 767, "the model did not expect that a client which reads nothing for ten seconds is closed"},
	{"security", 989, "the model took a fetch for lost whose last part lay in the queue of an idle core"},
	{"storage", 887, "a checkpoint relied on a file whose error the sync of a write-through had taken"},
	{"storage", 939, "in long turns a reader looked at the windows of its answer one after the other, for ever"},
	{"broker", 57078, "a checkpoint kept a transaction's offsets, and the journal lost the record that opened it"},
	{"broker", 57832, "a transaction's offsets were refused for a guard that their log had lost by moving"},
	{"cluster", 271, "a partition was frozen for its move while its leader answered a follower: a panic"},
	{"cluster", 90, "a replaced coordinator refused a static member that had left at its successor"},
	{"cluster", 467, "a leader took itself for damaged because the log of a follower ended in a gap"},
	{"cluster", 93, "a share state's write that was sent again took the start back"},
}
