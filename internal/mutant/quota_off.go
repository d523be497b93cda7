//go:build !mutants

package mutant

const (
	// QuotaPerCore: each core lets a client have the whole of its quota.
	QuotaPerCore = false
	// QuotaUnmuted: a client that is over its quota is told to wait, and served if it does not.
	QuotaUnmuted = false
)
