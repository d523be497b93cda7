package group

import (
	"fmt"
	"strconv"
)

// A static member that comes back during a rebalance is told its new id before that is stored. A coordinator that
// takes over then knows the old id only, and FENCED_INSTANCE_ID would end the one process that there is. So ids say
// when they were made, and who comes with a newer one than is known is told to join again.

const uuidText = 36 // bytes

// newMemberID is Kafka's form: what the client or the instance is called, and a UUID. That is of version 7 (RFC 9562),
// and newer than the id that it replaces, if any.
func (c *Coordinator) newMemberID(prefix, replaces string) string {
	millis, a, b := max(c.now.Wall, madeAt(replaces)+1), c.random.Uint64(), c.random.Uint64()
	return fmt.Sprintf("%s-%08x-%04x-7%03x-%04x-%012x", cut(prefix, textMax-1-uuidText),
		uint32(millis>>16), uint16(millis), a&0xfff, 0x8000|a>>50, b>>16)
}

// madeAt is the time of a member id in milliseconds since 1970; 0: it has none.
func madeAt(id string) int64 {
	u := id[max(len(id)-uuidText, 0):]
	if len(u) < uuidText || u[13:15] != "-7" {
		return 0
	}
	millis, _ := strconv.ParseUint(u[:8]+u[9:13], 16, 48) // 0 for what is no number
	return int64(millis)
}

// succeeds says that an id was given to the same instance as another, and later.
func succeeds(id, other string) bool {
	prefix := len(id) - uuidText
	return len(id) == len(other) && prefix > 0 && id[:prefix] == other[:prefix] && madeAt(id) > madeAt(other)
}
