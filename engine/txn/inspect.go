package txn

import (
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/clock"
	"millrace/internal/pattern"
	"millrace/protocol"
)

// Describe answers for one transactional id of DescribeTransactions.
func (c *Coordinator) Describe(id string) kmsg.DescribeTransactionsResponseTransactionState {
	resp := kmsg.NewDescribeTransactionsResponseTransactionState()
	resp.TransactionalID = strings.Clone(id)
	t, code := c.find(id)
	if code == protocol.InvalidProducerIdMapping || t != nil && !t.known {
		code = protocol.TransactionalIdNotFound
	}
	if code != protocol.None {
		resp.ErrorCode = int16(code)
		return resp
	}
	resp.State, resp.TimeoutMillis, resp.StartTimestamp = t.status.String(), t.timeout, t.start
	resp.ProducerID, resp.ProducerEpoch = t.producer, t.epoch
	for _, in := range t.topics {
		resp.Topics = append(resp.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{
			Topic: in.name, Partitions: in.parts,
		})
	}
	return resp
}

// Filter is what ListTransactions asks for.
type Filter struct {
	Unknown   []string // states that there are not, for UnknownStateFilters
	states    []Status // nil: all
	producers []int64  // in order; none: all
	longer    int64    // than so many ms, negative: all
	ids       *regexp.Regexp
	steps     int // that it takes for a byte of an id, at most
}

// NewFilter reads a request once for all cores. The code is INVALID_REGULAR_EXPRESSION for a pattern
// that RE2 does not take, or that is too large.
func NewFilter(req *kmsg.ListTransactionsRequest) (f Filter, code protocol.Code) {
	f.producers, f.longer = slices.Sorted(slices.Values(req.ProducerIDFilters)), req.DurationFilterMillis
	for _, name := range req.StateFilters {
		at := slices.Index(statusNames[:], name)
		if at < 0 {
			f.Unknown = append(f.Unknown, strings.Clone(name))
		}
		if !slices.Contains(f.states, Status(at)) {
			f.states = append(f.states, Status(at)) // one that there is not matches nothing
		}
	}
	if p := req.TransactionalIDPattern; p != nil && *p != "" {
		re, err := pattern.Whole(*p)
		if err != nil {
			return f, protocol.InvalidRegularExpression
		}
		f.ids, f.steps = re, pattern.Size(*p)
	}
	return f, protocol.None
}

// Listed is a row of ListTransactions.
type Listed = kmsg.ListTransactionsResponseTransactionState

// Steps is what Named takes for a list, at most. That may be far too much for a core.
func (f *Filter) Steps(list []Listed) (n int) {
	for i := range list {
		n += f.steps * len(list[i].TransactionalID)
	}
	return n
}

// Named keeps those whose whole id the pattern matches. It is pure.
func (f *Filter) Named(list []Listed) []Listed {
	return slices.DeleteFunc(list, func(l Listed) bool { return f.ids != nil && !f.ids.MatchString(l.TransactionalID) })
}

func (f *Filter) passes(t *transaction, now int64) bool {
	_, listed := slices.BinarySearch(f.producers, t.producer)
	return t.known &&
		(len(f.states) == 0 || slices.Contains(f.states, t.status)) &&
		(len(f.producers) == 0 || listed) &&
		(f.longer < 0 || now-t.start > f.longer)
}

// List appends the transactions that pass the filter, but for its pattern, to dst. The code is
// COORDINATOR_LOAD_IN_PROGRESS while a partition loads.
func (c *Coordinator) List(now clock.Now, f *Filter, dst []Listed) ([]Listed, protocol.Code) {
	for _, p := range c.order {
		if p.loading {
			return dst, protocol.CoordinatorLoadInProgress
		}
	}
	for _, p := range c.order {
		for _, t := range p.list {
			if !f.passes(t, now.Wall) {
				continue
			}
			l := kmsg.NewListTransactionsResponseTransactionState()
			l.TransactionalID, l.ProducerID, l.TransactionState = t.id, t.producer, t.status.String()
			dst = append(dst, l)
		}
	}
	return dst, protocol.None
}
