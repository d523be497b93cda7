package compact

// Purge says which tombstones and transaction markers a log may lack, because compaction has removed them: here, or in
// the log that this one was copied from. Whoever has read the records that they decide cannot learn of them any more.
type Purge struct {
	End     int64  // none is missing from here on
	Version uint64 // never 0; another one whenever more are removed, which may be below End
}

// Overtakes says that a reader has to begin anew, who has all records below next as they were under that version.
func (p Purge) Overtakes(next int64, version uint64) bool {
	return 0 < next && next < p.End && version != p.Version
}
