package protocol

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"

	"millrace/internal/mutant"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Decode reads the body of a request off the hot path. kmsg allocates arrays by their
// counts, which it holds against one byte per element only: up to some hundred times
// what the bytes justify. So the body's shape is walked first (Elements). The result lies in a
// copy of body.
func Decode(key Key, version int16, body []byte) (kmsg.Request, error) {
	if _, err := Elements(key, version, body); err != nil && !mutant.TrustCounts {
		return nil, err
	}
	req := kmsg.RequestForKey(int16(key))
	if req == nil {
		return nil, ErrUnserved
	}
	if markers, ok := req.(*kmsg.WriteTxnMarkersRequest); ok {
		req = &TxnMarkersRequest{WriteTxnMarkersRequest: markers}
	}
	req.SetVersion(version)
	if err := req.ReadFrom(bytes.Clone(body)); err != nil {
		return nil, fmt.Errorf("%w: %v: %w", ErrMalformed, key, err)
	}
	return req, nil
}

// Encode appends an answer of the response's version with its size prefix and header. Messages of errors
// that are longer than MaxString are cut, in resp. If another string is that long there is no answer: nil.
func Encode(dst []byte, correlation int32, resp kmsg.Response) []byte {
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	dst = binary.BigEndian.AppendUint32(dst, uint32(correlation))
	if Key(resp.Key()).ResponseHeader(resp.GetVersion()) >= 1 {
		dst = append(dst, 0)
	}
	frame := resp.AppendTo(dst)
	if frame == nil { // so kmsg says that a string is too long
		cutMessages(reflect.ValueOf(resp))
		if frame = resp.AppendTo(dst); frame == nil {
			return nil
		}
	}
	binary.BigEndian.PutUint32(frame[start:], uint32(len(frame)-start-4))
	return frame
}
