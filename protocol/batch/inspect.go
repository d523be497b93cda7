package batch

import (
	"errors"
	"fmt"

	"millrace/protocol"
)

// NoKey is the message of a fault that Kafka completes with the partition's name.
const NoKey = "Compacted topic cannot accept message without key"

// RecordFault names a record because of which a batch is refused (KIP-467).
type RecordFault struct {
	Index   int32
	Message string
}

// faultsMax bounds what is said of one batch: a small one can hold millions of bad records.
const faultsMax = 100_000

// Inspect looks at every record of a batch that Validate let through, inflating at
// most limit bytes: structure, offsets, and, where the topic asks for them, keys and
// times. The greatest time of a good batch becomes that of its records, in place. It
// allocates and belongs off the cores.
func Inspect(v View, l *Limits, limit int) (protocol.Code, []RecordFault) {
	plain, free, err := v.BorrowInflated(limit)
	defer free()
	if err != nil {
		return inflateCode(err), nil
	}
	if l.breaksLZ4(v) {
		return protocol.InvalidRecord, nil
	}
	if l.pass(v, plain) {
		return protocol.None, nil
	}
	return l.explain(v, plain)
}

// explain is the slow way of pass, which also says what is wrong.
func (l *Limits) explain(v View, plain []byte) (protocol.Code, []RecordFault) {
	var faults []RecordFault
	code := protocol.None
	greatest, bad := checkRecords(v, plain, func(r *Record) {
		switch {
		case len(faults) == faultsMax:
		case l.Compacted && r.Key == nil:
			if code == protocol.None {
				code = protocol.InvalidRecord
			}
			faults = append(faults, RecordFault{r.Delta, NoKey})
		case !l.LogAppendTime && !l.fits(r.Timestamp):
			code = protocol.InvalidTimestamp
			faults = append(faults, RecordFault{r.Delta, fmt.Sprintf(
				"Timestamp %d of message with offset %d is out of range. The timestamp should be within [%d, %d]",
				r.Timestamp, r.Offset, l.Now-l.BeforeMax, l.Now+l.AfterMax)})
		}
	})
	if bad != protocol.None {
		return bad, nil
	}
	if code == protocol.None && !l.LogAppendTime {
		v.setMaxTimestamp(greatest)
	}
	return code, faults
}

// checkRecords walks plain records and returns the greatest time. Their offsets must
// be 0, 1, 2 … relative to the batch, since consumers go by them.
func checkRecords(v View, plain []byte, each func(*Record)) (greatest int64, c protocol.Code) {
	greatest = NoTimestamp
	it := v.Records(plain)
	for i := int32(0); it.Next(); i++ {
		if it.Record.Delta != i {
			return 0, protocol.InvalidRecord
		}
		greatest = max(greatest, it.Record.Timestamp)
		if each != nil {
			each(&it.Record)
		}
	}
	if it.Err() != nil {
		return 0, protocol.InvalidRecord
	}
	return greatest, protocol.None
}

// inflateCode is what a client is told. Its CRC was right, so that sending the batch
// again does not help: the code is not one that clients retry.
func inflateCode(err error) protocol.Code {
	switch {
	case errors.Is(err, ErrTooBig):
		return protocol.MessageTooLarge
	case errors.Is(err, ErrCodec):
		return protocol.UnsupportedCompressionType
	}
	return protocol.InvalidRecord
}
