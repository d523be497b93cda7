package request

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/conn"
	"millrace/protocol/hot"
)

// commit is an OffsetCommit, the most frequent request beside Produce and Fetch. With its answer all of its
// memory, that of its strings too, becomes the next one's.
type commit struct {
	Request
	message hot.CommitRequest
	answer  kmsg.OffsetCommitResponse
	body    []byte
	reply   func(kmsg.Response)
}

// CommitAnswer is memory for the answer to an OffsetCommit. It may hold an earlier one.
func (rq *Request) CommitAnswer() *kmsg.OffsetCommitResponse {
	if rq.in != nil {
		return &rq.in.answer
	}
	return new(kmsg.OffsetCommitResponse)
}

func (c *Core) decodeCommit(f *conn.Frame) *Request {
	t := c.commits.Get()
	if t.reply == nil {
		t.reply = t.Answer
	}
	t.Request = Request{
		Session: f.Session, Key: f.Key, Version: f.Version, Message: &t.message.OffsetCommitRequest,
		correlation: f.Correlation, core: c, to: f.To, in: t, size: len(f.Body),
	}
	t.body = append(t.body[:0], f.Body...)
	if t.message.Parse(f.Version, t.body) != nil {
		c.Net.Malformed(f)
		return nil
	}
	return &t.Request
}

// What is kept is bounded, since each topic's list stays as long as it ever was.
const spareCommits, spareTopics = 512, 8

func (c *Core) recycle(t *commit) {
	if len(c.commits) < spareCommits && cap(t.message.Topics) <= spareTopics {
		c.commits.Put(t)
	}
}
