package engine

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/raftmeta"
)

// A broker may have been replaced as leader or coordinator without having heard of it: a lease keeps others from taking
// over for its silence, but not from being elected as preferred, or assigned. What it writes then is never committed,
// but some answers write nothing. So before one that a client cannot get over, the controller is asked.

// confirmations wait for the controller. One question of a core is under way at a time.
type confirmations struct {
	asked, next []func(index uint64, err error)
}

// confirm finds out whether the core's image has all that was agreed before this call.
func (c *Core) confirm(then func(current bool)) {
	c.agreed(func(index uint64, err error) { then(err == nil && c.topics.image.Index() >= index) })
}

// agreed finds the index of an image that has all that was agreed before this call.
func (c *Core) agreed(then func(index uint64, err error)) {
	x := &c.member.confirmations
	x.next = append(x.next, then)
	x.ask(c)
}

func (x *confirmations) ask(c *Core) {
	if len(x.asked) > 0 || len(x.next) == 0 {
		return
	}
	x.asked, x.next = x.next, nil
	services{c}.Members(func(m raftmeta.Members, err error) {
		asked := x.asked
		x.asked = nil
		for _, then := range asked {
			then(m.Image, err)
		}
		x.ask(c)
	})
}

// confirming wraps the reply to a request about a key, which is about to be asked. The codes that verdicts finds in it
// become NOT_COORDINATOR unless this broker is confirmed as the key's coordinator.
func (co *coordinator) confirming(c *Core, key string,
	verdicts func(resp kmsg.Response, committed bool) []*protocol.Code, reply func(kmsg.Response)) func(kmsg.Response) {
	if c.others == nil {
		return reply
	}
	part := c.topics.find(co.partitionOf(c, key))
	if part == nil {
		return reply
	}
	epoch, high := part.epoch, part.Log.Marks().High
	same := func() bool { return !part.gone && part.epoch == epoch }
	return func(resp kmsg.Response) {
		codes := verdicts(resp, same() && part.Log.Marks().High > high || mutant.RepeatUnasked)
		if len(codes) == 0 {
			reply(resp)
			return
		}
		c.confirm(func(current bool) {
			if !current || !same() {
				for _, code := range codes {
					*code = protocol.NotCoordinator
				}
			}
			reply(resp)
		})
	}
}
