package kafkadir

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/internal/vfs"
	"millrace/protocol/batch"
	"millrace/segment/partdir"
)

// recordOf makes a config record as Kafka's metadata log has it.
func recordOf(resource, name, value string) []byte {
	b := []byte{frameVersion, configRecord, 0, TopicResource}
	for _, s := range []string{resource, name, value} {
		b = append(append(b, byte(len(s)+1)), s...)
	}
	return append(b, 0)
}

func FuzzMetadata(f *testing.F) {
	f.Add(recordOf("t", "retention.ms", "1"))
	f.Add(append([]byte{frameVersion, topicRecord, 0, 2, 't'}, make([]byte, 17)...))
	f.Add(append([]byte{frameVersion, removeTopicRecord, 0}, make([]byte, 17)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		m := newMetadataLog()
		_ = m.apply(b)
	})
}

func TestMetadata(t *testing.T) {
	m := newMetadataLog()
	of := func(topic string) map[string]string { return m.configs[Resource{TopicResource, topic}] }
	id := make([]byte, 16)
	id[3] = 7
	for _, b := range [][]byte{
		append(append([]byte{frameVersion, topicRecord, 0, 2, 't'}, id...), 0),
		recordOf("t", "retention.ms", "1"), recordOf("t", "retention.ms", "2"), recordOf("u", "a", "b"),
		{frameVersion, 99, 0, 1, 2, 3}, // of another kind
	} {
		if err := m.apply(b); err != nil {
			t.Fatal(err)
		}
	}
	if of("t")["retention.ms"] != "2" || of("u")["a"] != "b" {
		t.Fatal(m.configs)
	}
	if err := m.apply(append(append([]byte{frameVersion, removeTopicRecord, 0}, id...), 0)); err != nil {
		t.Fatal(err)
	}
	if len(of("t")) != 0 {
		t.Fatal("a topic that was removed has configs")
	}
	for n := range recordOf("t", "a", "b") {
		if n < 8 && m.apply(recordOf("t", "a", "b")[:n]) == nil {
			t.Fatalf("%d bytes are believed", n)
		}
	}
}

func FuzzOffsets(f *testing.F) {
	f.Add([]byte("0\n1\nt 0 5\n"))
	name := filepath.Join(f.TempDir(), "x")
	f.Fuzz(func(t *testing.T, b []byte) {
		if err := os.WriteFile(name, b, 0o600); err != nil {
			t.Fatal(err)
		}
		m, err := offsets(name)
		for k, v := range m {
			if err == nil && v < 0 {
				t.Fatalf("%s: %d", k, v)
			}
		}
	})
}

// sourceOf is a directory with partition t-0 and these records in its metadata log.
func sourceOf(t *testing.T, values ...[]byte) string {
	dir := t.TempDir()
	var b batch.Builder
	b.Reset(batch.Options{})
	for _, v := range values {
		b.Add(0, nil, v, nil)
	}
	log, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{
		"meta.properties": nil, cleanMark: nil, "t-0/x": nil, metadata + "-0/00000000000000000000.log": log,
	} {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, data, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestDoubts(t *testing.T) {
	broker := func(kind, id byte) []byte { return []byte{frameVersion, kind, 0, 0, 0, 0, id} }
	for want, values := range map[string][][]byte{
		"":                 {broker(registerRecord, 1), broker(registerRecord, 2), broker(unregisterRecord, 2)},
		"one of 2 brokers": {broker(registerRecord, 1), broker(registerRecord, 2), broker(registerRecord, 1)},
		"t is tiered":      {recordOf("t", "remote.storage.enable", "true")},
	} {
		dir := sourceOf(t, values...)
		s, err := Open(dir, dir, false)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(s.Doubts, ""); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q, not %q", got, want)
		}
	}
}

// Offsets that are missing between two segments are lost, unless Kafka has compacted or deleted them.
func TestLostSegment(t *testing.T) {
	for cause, doubts := range map[string]int{ // a policy, or a file
		"delete": 1, "cleaner-offset-checkpoint": 0, "log-start-offset-checkpoint": 0, "compact": 0,
	} {
		dir := sourceOf(t, recordOf("t", "cleanup.policy", cause))
		one, err := os.ReadFile(filepath.Join(dir, metadata+"-0", "00000000000000000000.log"))
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, cause), []byte("0\n1\nt 0 5\n"), 0o600))
		for _, base := range []int64{0, 5, 6} {
			binary.BigEndian.PutUint64(one, uint64(base))
			err = errors.Join(err, os.WriteFile(partdir.File(filepath.Join(dir, "t-0"), base, partdir.Log), one, 0o600))
		}
		s, errOpen := Open(dir, dir, false)
		if err := errors.Join(err, errOpen); err != nil {
			t.Fatal(err)
		}
		c := Copy{To: t.TempDir(), Files: vfs.OS()}
		if err := c.Run(s); err != nil || len(c.Doubts) != doubts {
			t.Errorf("with %s: %q, %v", cause, c.Doubts, err)
		}
	}
}
