package status

// Logins is what has become of a core's connections on their way to a principal, and of their sessions.
type Logins struct {
	First, Again    Outcomes // of SASL: authentication and re-authentication
	Unauthenticated int      // now: before the end of the TLS handshake or of the first login

	// Connections that were closed.
	TimedOut, Evicted uint64 // before they had authenticated
	Expired, Revoked  uint64 // because their session had ended, or their credential was deleted
}

// Outcomes counts attempts.
type Outcomes struct{ Succeeded, Failed uint64 }
