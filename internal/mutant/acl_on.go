//go:build mutants

package mutant

// What they do is told in acl_off.go.
var (
	DenyLast              = tested("deny-last", "./raftmeta/acl", "TestDecisions")
	DenyImplies           = tested("deny-implies", "./raftmeta/acl", "TestDecisions")
	PrefixAsLiteral       = tested("prefix-as-literal", "./raftmeta/acl", "TestDecisions")
	DefaultPerPrincipal   = tested("default-per-principal", "./engine", "TestKAFKA_14435")
	StaleView             = tested("stale-view", "./engine", "TestRevocationReachesOpenConnections")
	ParkedFetchDelivers   = tested("parked-fetch-delivers", "./engine", "TestParkedFetchObeysRevocation")
	ReplicaFetch          = tested("replica-fetch", "./engine", "TestCVE_2018_1288")
	AnyTransactionalID    = tested("any-transactional-id", "./engine", "TestCVE_2018_17196")
	TransactionsUnchecked = tested("transactions-unchecked", "./engine", "TestCVE_2023_50976")
	DescribeNeedsRead     = tested("describe-needs-read", "./engine", "TestCVE_2026_41115")
	OneACLLeft            = tested("one-acl-left", "./engine", "TestCVE_2024_27309")
)

// The simulation catches these, too.
func init() {
	All = append(All, []Mutant{
		{"deny-last", &DenyLast}, {"deny-implies", &DenyImplies}, {"prefix-as-literal", &PrefixAsLiteral},
		{"default-per-principal", &DefaultPerPrincipal}, {"stale-view", &StaleView},
		{"parked-fetch-delivers", &ParkedFetchDelivers},
	}...)
}
