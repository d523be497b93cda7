package franz

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// wire counts what one client sends and receives. Its hooks run on several goroutines.
type wire struct {
	l        *load
	requests atomic.Int64 // produce and fetch requests that were answered
	records  atomic.Int64
	bytes    atomic.Int64 // of their batches
	unsized  atomic.Int64 // acknowledged messages whose bytes are not counted yet
}

const produceKey, fetchKey, shareFetchKey = 0, 1, 78

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (c *wire) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	if e.Err() != nil {
		return
	}
	now := c.l.m.Now()
	if c.l.lastAnswer.Store(now); key == fetchKey || key == shareFetchKey {
		c.l.lastFetch.Store(now)
	}
	if key == produceKey || key == fetchKey {
		c.requests.Add(1)
	}
}

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (c *wire) OnBrokerThrottle(_ kgo.BrokerMetadata, d time.Duration, _ bool) {
	c.l.throttled.Store(max(c.l.throttled.Load(), c.l.m.Now()+int64(d)))
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (c *wire) OnBrokerConnect(b kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err != nil {
		c.l.noAnswer.Store(&unreachable{host: b.Host, err: err})
	} else {
		c.l.noAnswer.Store(nil)
	}
}

// unreachable is the last attempt to connect that failed.
type unreachable struct {
	host string
	err  error
}

// OnProduceBatchWritten implements kgo.HookProduceBatchWritten.
func (c *wire) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32,
	m kgo.ProduceBatchMetrics) {
	c.records.Add(int64(m.NumRecords))
	c.bytes.Add(int64(m.CompressedBytes))
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (c *wire) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	c.records.Add(int64(m.NumRecords))
	c.bytes.Add(int64(m.CompressedBytes))
}

// each is how many bytes a message took on its way, by the mean so far.
func (c *wire) each() float64 {
	if n := c.records.Load(); n > 0 {
		return float64(c.bytes.Load()) / float64(n)
	}
	return 0
}

// acknowledged is the bytes to count for one more message. The library tells of a batch on a goroutine of its own,
// which may run after the first acknowledgements: their bytes come with a later one.
func (c *wire) acknowledged() int64 {
	each := c.each()
	if each == 0 {
		c.unsized.Add(1)
		return 0
	}
	return int64(each+0.5) * (1 + c.unsized.Swap(0))
}
