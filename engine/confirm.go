package engine

import (
	"time"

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
	asked, next []func(current bool)
}

// confirm finds out whether the core's image has all that was agreed before this call.
func (c *Core) confirm(then func(current bool)) {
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
		asked, current := x.asked, err == nil && c.topics.image.Index() >= m.Image
		x.asked = nil
		for _, then := range asked {
			then(current)
		}
		x.ask(c)
	})
}

const (
	// catchUpMost is short: log levels and certificates have to be changed also where there is no controller.
	catchUpMost  = time.Second
	catchUpPause = 2 * time.Millisecond
)

// catchUp calls then when the core's image has all that was agreed before, or after catchUpMost.
func (c *Core) catchUp(then func()) {
	if c.others == nil {
		then()
		return
	}
	end := func(*Core) {
		if once := then; once != nil {
			then = nil
			once()
		}
	}
	var try func(*Core)
	try = func(*Core) {
		c.confirm(func(current bool) {
			if current {
				end(c)
			} else if then != nil {
				c.timers.after(c.now.Mono.Add(catchUpPause), try)
			}
		})
	}
	c.timers.after(c.now.Mono.Add(catchUpMost), end)
	try(c)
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
