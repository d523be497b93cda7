package request

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/conn"
	"millrace/protocol"
)

// commit is an OffsetCommit, the most frequent request beside Produce and Fetch. With its answer all of its
// memory, that of its strings too, becomes the next one's.
type commit struct {
	Request
	message kmsg.OffsetCommitRequest
	body    []byte
	reply   func(kmsg.Response)
}

// smallCommit bounds the bodies of which memory is kept so.
const smallCommit = 1 << 10

func (c *Core) decodeCommit(f *conn.Frame) *Request {
	t := c.commits.Get()
	if t.reply == nil {
		t.reply = t.Answer
	}
	t.Request = Request{
		Session: f.Session, Key: f.Key, Version: f.Version, Message: &t.message,
		correlation: f.Correlation, core: c, to: f.To, in: t,
	}
	t.body = append(t.body[:0], f.Body...)
	if protocol.DecodeCommit(&t.message, f.Version, t.body) != nil {
		c.Net.Malformed(f)
		return nil
	}
	return &t.Request
}
