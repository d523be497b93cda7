package script

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"millrace/protocol/batch"
)

// batchOf makes a batch: values, one a record; key of all of them; pid, epoch and seq of its producer; txn; codec;
// crc, a wrong sum; magic; marker, commit or abort, instead of records; times of the first records.
func (s *Scope) batchOf(fields []field) ([]byte, error) {
	var b batch.Builder
	var o batch.Options
	said, now := map[string]value{}, time.Now().UnixMilli()
	for _, f := range fields {
		said[f.name] = f.value
	}
	var bad error
	number := func(name string) int64 {
		n, err := s.number(said[name].word)
		if err != nil {
			bad = fmt.Errorf("script: %s of a batch: %w", name, err)
		}
		return n
	}
	if said["pid"].word != "" {
		o.Idempotent = true
		o.ProducerID, o.ProducerEpoch, o.BaseSequence = number("pid"), int16(number("epoch")), int32(number("seq"))
	}
	o.Transactional = said["txn"].word == "true"
	o.Codec = map[string]batch.Codec{"gzip": batch.Gzip, "zstd": batch.Zstd}[said["codec"].word]
	var v batch.View
	if kind := said["marker"].word; kind != "" {
		what := map[string]batch.Marker{"commit": batch.Commit, "abort": batch.Abort}[kind]
		v = batch.EndTxn(&b, what, o.ProducerID, o.ProducerEpoch, 0, now)
	} else {
		b.Reset(o)
		var key []byte
		if k := said["key"]; k.word != "" {
			key = []byte(k.word)
		}
		for i, text := range said["values"].list {
			if times := said["times"].list; i < len(times) {
				said["time"] = times[i]
				now = number("time")
			}
			b.Add(now, key, []byte(text.word), nil)
		}
		if b.Count() == 0 {
			return nil, errors.New("script: a batch without values")
		}
		var err error
		if v, err = b.Finish(); err != nil {
			return nil, err
		}
	}
	out := slices.Clone(v.Bytes())
	if said["magic"].word != "" {
		out[16] = byte(number("magic"))
	}
	if said["crc"].word != "" {
		binary.BigEndian.PutUint32(out[17:], uint32(number("crc")))
	}
	return out, bad
}

// showBatches is what a log has: of each batch its first offset, its producer and its values.
func (s *Scope) showBatches(b []byte) string {
	var all []string
	for len(b) > 0 {
		v, rest, err := batch.Next(b)
		if err != nil {
			all = append(all, "cut") // Kafka ends its answers anywhere
			break
		}
		b = rest
		words := []string{fmt.Sprint(v.BaseOffset())}
		if v.ProducerID() >= 0 {
			words = append(words,
				fmt.Sprintf("%s/%d/%d", s.named("p", v.ProducerID()), v.ProducerEpoch(), v.BaseSequence()))
		}
		if v.IsTransactional() {
			words = append(words, "txn")
		}
		switch {
		case v.IsControl():
			words = append(words, []string{"abort", "commit"}[batch.MarkerOf(v)&1])
		case v.Codec() == batch.None:
			for it := v.Records(v.RecordBytes()); it.Next(); {
				words = append(words, fmt.Sprintf("%q", it.Record.Value))
			}
		default:
			words = append(words, fmt.Sprint(v.Count(), " in ", v.Codec()))
		}
		all = append(all, "("+strings.Join(words, " ")+")")
	}
	return strings.Join(all, "")
}
