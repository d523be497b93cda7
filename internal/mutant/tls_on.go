//go:build mutants

package mutant

// What they do is told in tls_off.go.
var (
	WireFreedEarly = tested("wire-freed-early", "./engine/conn", "TestCVE_2026_35554")
	SealFreedEarly = tested("seal-freed-early", "./engine/conn", "TestCVE_2026_35554")
	SealUnseen     = tested("seal-unseen", "./engine/conn", "TestPagesAreSealedWhenResident")
	SharedTickets  = tested("shared-tickets", "./internal/tlsio", "TestCVE_2025_68121")
	EndlessUpdates = tested("endless-updates", "./internal/tlsio", "TestCVE_2026_56862")
)
