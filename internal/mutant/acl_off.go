//go:build !mutants

package mutant

// Of authorization.
const (
	// DenyLast: an ACL that denies counts only where none allows.
	DenyLast = false
	// DenyImplies: who is denied to read is denied to describe.
	DenyImplies = false
	// PrefixAsLiteral: a prefixed ACL matches its own name alone.
	PrefixAsLiteral = false
	// DefaultPerPrincipal: a resource has the default for all whom its ACLs do not name.
	DefaultPerPrincipal = false
	// StaleView: a connection keeps the rights that it had first.
	StaleView = false
	// ParkedFetchDelivers: a fetch is authorized when it comes, and not again.
	ParkedFetchDelivers = false
	// ReplicaFetch: a client that calls itself a replica reads without a check.
	ReplicaFetch = false
	// AnyTransactionalID: Produce does not ask whose the transactional id is.
	AnyTransactionalID = false
	// TransactionsUnchecked: nor do the requests to the coordinator of transactions.
	TransactionsUnchecked = false
	// DescribeNeedsRead: describing a consumer group asks for READ.
	DescribeNeedsRead = false
	// OneACLLeft: when an ACL of a resource is removed, only one of its others stays.
	OneACLLeft = false
)
