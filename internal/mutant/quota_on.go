//go:build mutants

package mutant

// What they do is told in quota_off.go.
var (
	QuotaPerCore = tested("quota-per-core", "./engine", "TestQuotaRates")
	QuotaUnmuted = tested("quota-unmuted", "./engine", "TestQuotaRates")
)
