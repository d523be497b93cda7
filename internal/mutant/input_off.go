//go:build !mutants

package mutant

// Of hostile input.
const (
	// TrustCounts: a request is decoded although its counts lie.
	TrustCounts = false
	// AnyEntries: arrays may have as many entries as they have bytes for.
	AnyEntries = false
	// AnyTags: the same of tagged fields.
	AnyTags = false
	// InflateAll: compressed records may grow without a bound.
	InflateAll = false
	// FirstUnchecked: a handler takes the first element of an array that may be empty.
	FirstUnchecked = false
)
