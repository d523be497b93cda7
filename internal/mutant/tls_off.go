//go:build !mutants

package mutant

const (
	// WireFreedEarly: received records go back to the pool before they are decrypted.
	WireFreedEarly = false
	// SealFreedEarly: encrypted responses go back to the pool before they are sent.
	SealFreedEarly = false
	// SealUnseen: a response is encrypted from pages that the kernel may have taken back.
	SealUnseen = false
	// SharedTickets: all listeners have the same ticket key, whatever they trust.
	SharedTickets = false
	// EndlessUpdates: key updates are bounded by crypto/tls alone.
	EndlessUpdates = false
)
