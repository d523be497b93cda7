//go:build mutants

package mutant

// What they do is told in sasl_off.go.
var (
	AnyNonce        = tested("any-nonce", "./engine/sasl/scram", "TestCVE_2024_56128")
	CompareEarly    = tested("compare-early", "./engine/sasl/scram", "TestCVE_2021_38153")
	TrustAuthzid    = tested("trust-authzid", "./engine", "TestCVE_2017_12610")
	AnyIterations   = tested("any-iterations", "./engine", "TestCVE_2026_10143")
	UnverifiedToken = tested("unverified-token", "./internal/oauth", "TestCVE_2026_33557")
	DialAnywhere    = tested("dial-anywhere", "./internal/oauth", "TestCVE_2025_27817")
	AnyIssuer       = tested("any-issuer", "./cmd/millrace", "TestCVE_2026_110985")
	AnyLoginModule  = tested("any-login-module", "./cmd/millrace", "TestCVE_2025_27818")
	DynamicSecurity = tested("dynamic-security", "./engine", "TestCVE_2025_27819")
	SplitToken      = tested("split-token", "./internal/oauth", "TestCVE_2025_27144")
	_               = tested("split-token", "./internal/oauth", "TestCVE_2025_30204")
)
