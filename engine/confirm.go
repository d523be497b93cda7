package engine

import "millrace/raftmeta"

// A broker may have been replaced as leader or coordinator without having heard of it: a lease keeps others from taking
// over for its silence, but not from being elected as preferred, or assigned. What it writes then is never committed,
// but a refusal writes nothing. So before one that a client cannot get over, the controller is asked.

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
