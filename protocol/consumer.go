package protocol

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Consumers in a classic group tell each other of subscriptions and assignments in fields of bytes, which the walk of
// their requests passes over. So these get one of their own before they are decoded.

// consumerVersion is the newest of both. Later ones only add fields.
const consumerVersion = 3

var (
	subscriptionShape, _ = parseShape("(2 ?[s] ?b ?[(s ?[4])]@1- 4@2- ?s@3-)")
	assignmentShape, _   = parseShape("(2 ?[(s ?[4])] ?b)")
)

// Subscription decodes Kafka's ConsumerProtocolSubscription. Not ok: it is damaged, or has more than MaxElements.
func Subscription(b []byte) (v kmsg.ConsumerMemberMetadata, ok bool) {
	ok = subscriptionShape.fits(b) && v.ReadFrom(b) == nil
	return v, ok
}

// Assignment decodes ConsumerProtocolAssignment likewise. No bytes are one of nothing.
func Assignment(b []byte) (v kmsg.ConsumerMemberAssignment, ok bool) {
	ok = len(b) == 0 || assignmentShape.fits(b) && v.ReadFrom(b) == nil
	return v, ok
}

// fits walks a message that begins with its version.
func (s *shape) fits(b []byte) bool {
	if len(b) < 2 {
		return false
	}
	w := walker{b: b, version: min(int16(binary.BigEndian.Uint16(b)), consumerVersion)}
	w.structure(s.fields)
	return w.version >= 0 && w.err == nil
}
