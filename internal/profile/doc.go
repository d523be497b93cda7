// Package profile says how the command line and the load generator connect: addresses, TLS, SASL and
// the token of the admin server.
//
// Not its job: anything that a client does once it is logged in.
//
// Data in, from weak to strong: a named profile, a properties file of Kafka's tools or of librdkafka,
// the environment, -X name=value, flags. Data out: options for franz-go, a handshake for bare
// connections, an HTTP client, and advice when a connection fails.
//
// Invariants:
//
//	P1  No error and no printed form holds the value of a secret setting.
//	P2  The current profile applies only where no other address is given: its credentials go to
//	    its own brokers.
//	P3  The admin token and an OAuth client's secret leave the machine only over TLS.
//	P4  Stored profiles can be read by their owner alone.
package profile
