// Package fake stands in for TLS in the simulator and in tests: it has the shape of TLS and follows from a seed.
//
// Not its job: secrecy.
//
// A record is kind u8 | length u16 | masked bytes | CRC-32 of these and of the record's number, so one that is
// changed, lost, repeated or out of order is an error. A handshake is two flights each way:
//
//	client: hello with a seed · server: hello · client: finished with its principal · server: ticket
//
// Data may follow the client's finished at once. Now and then a client asks for a key update, which is answered.
package fake
