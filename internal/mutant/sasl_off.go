//go:build !mutants

package mutant

// Of authentication.
const (
	// AnyNonce: the final message of SCRAM may have any nonce.
	AnyNonce = false
	// TrustAuthzid: a client becomes the user that it asks to act as.
	TrustAuthzid = false
	// CompareEarly: the comparison of two keys ends at their first difference.
	CompareEarly = false
	// AnyIterations: a credential may have any number of iterations above the least.
	AnyIterations = false
	// UnverifiedToken: the signature of a JSON Web Token is not checked.
	UnverifiedToken = false
	// AnyIssuer: OAUTHBEARER starts without an expected issuer or audience.
	AnyIssuer = false
	// SplitToken: a token is split at all of its dots before its shape is looked at.
	SplitToken = false
	// DynamicSecurity: clients may set ssl.* and sasl.* configs.
	DynamicSecurity = false
	// AnyLoginModule: a JAAS setting may name any class.
	AnyLoginModule = false
	// DialAnywhere: keys are fetched from any address.
	DialAnywhere = false
)
