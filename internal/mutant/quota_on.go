//go:build mutants

package mutant

// What they do is told in quota_off.go.
var (
	QuotaPerCore = tested("quota-per-core", "./engine", "TestQuotaRates")
	QuotaUnmuted = tested("quota-unmuted", "./engine", "TestQuotaRates")
)

// The simulation catches them, too.
func init() {
	All = append(All, Mutant{"quota-per-core", &QuotaPerCore}, Mutant{"quota-unmuted", &QuotaUnmuted})
}
