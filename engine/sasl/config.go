package sasl

import (
	"time"

	"millrace/raftmeta"
)

// The mechanisms, as sasl.enabled.mechanisms and SaslHandshake name them.
const (
	Plain       = "PLAIN"
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
	OAuthBearer = "OAUTHBEARER"
)

// Listener is how the clients of one listener log in. It never changes.
type Listener struct {
	Mechanisms   []Mechanism
	FailureDelay time.Duration // connection.failed.authentication.delay.ms
	ReceiveMax   int32         // sasl.server.max.receive.size; 0: as much as any mechanism needs

	// Users are those of PLAIN that the settings name. Any other is looked for among the credentials of SCRAM.
	Users map[string]raftmeta.Credential
	// Verify judges a token of OAUTHBEARER. It runs on a helper and must not block. Times are milliseconds since the
	// epoch. The error goes to the audit log.
	Verify func(token string, now int64) (subject string, expires int64, err error)
}

// Mechanism is one that is enabled.
type Mechanism struct {
	Name         string
	ReauthMillis int64 // connections.max.reauth.ms; 0: sessions end only with their tokens
}
