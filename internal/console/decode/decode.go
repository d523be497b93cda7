// Package decode makes keys and values readable: as text, JSON or a hex dump, and Avro and Protobuf in the wire format
// of Confluent's schema registry (a zero, a 32-bit schema id, the payload).
//
// Not its job: markup. Records and schemas are hostile, and this runs in the broker: depth, steps and output are
// bounded, and only the registry that the broker's settings name is asked.
package decode

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
)

const (
	depthMax    = 64
	payloadMax  = 256 << 10 // bytes that are decoded by a schema
	outputMax   = 1 << 20
	schemaMax   = 256 << 10 // bytes of a schema with all that it refers to
	schemasKept = 64
	keptMax     = 4 * schemaMax // bytes of those: parsed, they take a hundred times as much
	// failuresMax look-ups may fail in a minute: any value that begins with a zero looks as if it had a schema.
	failuresMax = 16
)

// Show gives b in the form that as names (text, hex), or else in the best one, and says which that is. The caller
// cuts the result at most bytes; no work is done far beyond that.
func (r *Registry) Show(ctx context.Context, b []byte, as string, most int) (text, kind string) {
	if b == nil {
		return "null", "null"
	}
	note := ""
	if as != "text" && as != "hex" {
		if plain, kind, err := r.decode(ctx, b); err == nil {
			return indent(plain, most), kind
		} else if err != errPlain {
			note = fmt.Sprintf(" (%.200s)", err)
		}
		if json.Valid(b) {
			return indent(b, most), "JSON"
		}
	}
	b, isText := b[:min(len(b), most+1)], utf8.Valid(b) && bytes.IndexByte(b, 0) < 0
	if as == "text" || as != "hex" && isText {
		return string(b), "text"
	}
	return hex.Dump(b), "hex" + note
}

// indent leaves alone what might swell: that takes the product of length and depth.
func indent(b []byte, most int) string {
	var out bytes.Buffer
	depth := bytes.Count(b, []byte("[")) + bytes.Count(b, []byte("{"))
	if len(b) > most || len(b)*depth > outputMax || json.Indent(&out, b, "", "  ") != nil {
		return string(b[:min(len(b), most+1)])
	}
	return out.String()
}

// Text is what a filter searches: b, decoded if it has a schema.
func (r *Registry) Text(ctx context.Context, b []byte) string {
	if plain, _, err := r.decode(ctx, b); err == nil {
		b = plain
	}
	return string(b)
}

// Registry asks for schemas and remembers them. A nil one knows none.
type Registry struct {
	URL string // may have a user and a password, and is never shown

	mu     sync.Mutex
	known  map[uint32]codec
	kept   int64 // bytes of their schemas
	failed map[uint32]error
	since  time.Time // of failed
}

type codec struct {
	kind   string
	toJSON func([]byte) ([]byte, error)
}

var (
	errPlain   = errors.New("no schema")
	errPayload = errors.New("it does not fit its schema, or is too large")
)

func (r *Registry) decode(ctx context.Context, b []byte) (plain []byte, kind string, err error) {
	if r == nil || len(b) < 5 || b[0] != 0 {
		return nil, "", errPlain
	} else if len(b) > payloadMax {
		return nil, "", errPayload
	}
	id := binary.BigEndian.Uint32(b[1:])
	c, err := r.codec(ctx, id)
	if err == nil {
		plain, err = c.toJSON(b[5:])
	}
	return plain, fmt.Sprintf("%s, schema %d", c.kind, id), err
}

func (r *Registry) codec(ctx context.Context, id uint32) (codec, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.since) > time.Minute {
		r.failed, r.since = make(map[uint32]error), time.Now()
	}
	if c, ok := r.known[id]; ok || r.failed[id] != nil {
		return c, r.failed[id]
	} else if len(r.failed) >= failuresMax {
		return c, errors.New("too many schemas were not found in this minute")
	}
	l := &lookup{base: r.URL, room: schemaMax, seen: map[string]bool{}}
	c, err := l.codec(ctx, id)
	if err != nil {
		if ctx.Err() == nil {
			r.failed[id] = err
		}
		return c, err
	}
	size := schemaMax - l.room
	if r.known == nil || len(r.known) == schemasKept || r.kept+size > keptMax {
		r.known, r.kept = make(map[uint32]codec), 0
	}
	r.known[id], r.kept = c, r.kept+size
	return c, nil
}

// lookup is the fetching of one schema.
type lookup struct {
	base    string
	room    int64
	seen    map[string]bool
	schemas []schema // each behind those that it refers to
}

type schema struct {
	name               string
	Schema, SchemaType string
	References         []struct {
		Name, Subject string
		Version       int
	}
}

func (l *lookup) codec(ctx context.Context, id uint32) (c codec, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if err := l.get(ctx, "", fmt.Sprint("/schemas/ids/", id), ""); err != nil {
		return c, err
	}
	switch l.schemas[len(l.schemas)-1].SchemaType {
	case "JSON":
		return codec{"JSON", func(b []byte) ([]byte, error) { return b, nil }}, nil
	case "PROTOBUF":
		return protobuf(l.schemas)
	default:
		c.kind = "Avro"
		c.toJSON, err = avro(l.schemas)
	}
	return c, err
}

// client follows no redirect and uses no proxy.
var client = http.Client{Transport: &http.Transport{DisableKeepAlives: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

func (l *lookup) get(ctx context.Context, name, path, query string) error {
	if l.seen[path+query] {
		return nil
	}
	l.seen[path+query] = true
	body, err := l.read(ctx, path+query)
	if err != nil {
		return err
	}
	s := schema{name: name}
	if json.Unmarshal(body, &s) != nil {
		return errors.New("the registry's answer is no schema, or too large")
	} else if s.SchemaType == "PROTOBUF" && query == "" { // as descriptors, so that no compiler is needed
		return l.get(ctx, name, path, "?format=serialized")
	}
	for _, ref := range s.References {
		path := fmt.Sprintf("/subjects/%s/versions/%d", url.PathEscape(ref.Subject), ref.Version)
		if err := l.get(ctx, ref.Name, path, query); err != nil {
			return err
		}
	}
	l.schemas = append(l.schemas, s)
	return nil
}

func (l *lookup) read(ctx context.Context, path string) ([]byte, error) {
	var resp *http.Response
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(l.base, "/")+path, nil)
	if err == nil {
		resp, err = client.Do(req)
	}
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return nil, errors.New("the schema registry's certificate is not trusted by this system's authorities")
	} else if err != nil { // it has the address
		return nil, errors.New("the schema registry does not answer")
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the schema registry answers %s with %d", path, resp.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, l.room))
	l.room -= int64(len(body))
	return body, err
}
