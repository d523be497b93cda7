package decode

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
)

// input is bytes that are read until something is wrong; then it gives zeros.
type input struct {
	b   []byte
	bad bool
}

func (in *input) long() int64 {
	v, n := binary.Varint(in.b)
	in.b, in.bad = in.b[max(n, 0):], in.bad || n <= 0
	return v
}

func (in *input) take(n int64) []byte {
	if n < 0 || n > int64(len(in.b)) {
		in.bad = true
		return make([]byte, 8)
	}
	b := in.b[:n]
	in.b = in.b[n:]
	return b
}

// shape is an Avro type (specification 1.12). Logical types show as what they are stored as.
type shape struct {
	kind  string
	names []any    // of fields, or symbols
	parts []*shape // fields, branches, or the one of items
	size  int64
}

// shapes are named types by their full names.
type shapes map[string]*shape

// avro makes the decoder of the last schema.
func avro(schemas []schema) (func([]byte) ([]byte, error), error) {
	var root *shape
	named := shapes{}
	for _, s := range schemas {
		var tree any
		if json.Unmarshal([]byte(s.Schema), &tree) != nil {
			return nil, errors.New("the Avro schema is no JSON")
		}
		root = named.parse(tree, "")
	}
	return func(b []byte) ([]byte, error) {
		d := datum{input: input{b: b}}
		if d.value(root, 0); d.bad || len(d.b) > 0 {
			return nil, errPayload
		}
		return d.out, nil
	}, nil
}

// parse reads a type within a namespace, which ends with its dot. What is no type fits no payload.
func (named shapes) parse(tree any, space string) *shape {
	s := new(shape)
	switch t := tree.(type) {
	case string:
		for _, name := range []string{space + t, t} {
			if named[name] != nil {
				return named[name]
			}
		}
		s.kind = t
	case []any:
		s.kind = "union"
		for _, branch := range t {
			s.parts = append(s.parts, named.parse(branch, space))
		}
	case map[string]any:
		switch s.kind, _ = t["type"].(string); s.kind {
		case "array":
			s.parts = []*shape{named.parse(t["items"], space)}
		case "map":
			s.parts = []*shape{named.parse(t["values"], space)}
		case "record", "enum", "fixed":
			named.define(s, t, space)
		default:
			return named.parse(t["type"], space)
		}
	}
	return s
}

// nameMax bounds a full name, whose namespace is copied for every type within.
const nameMax = 1024

func (named shapes) define(s *shape, t map[string]any, space string) {
	name, _ := t["name"].(string)
	if own, given := t["namespace"].(string); given {
		space = strings.TrimPrefix(own+".", ".")
	}
	if !strings.Contains(name, ".") {
		name = space + name
	}
	if len(name) > nameMax {
		s.kind = ""
		return
	}
	size, _ := t["size"].(float64)
	if named[name], s.size = s, int64(size); s.kind == "enum" {
		s.names, _ = t["symbols"].([]any)
		return
	}
	fields, _ := t["fields"].([]any)
	for _, f := range fields {
		f, _ := f.(map[string]any)
		s.names = append(s.names, fmt.Sprint(f["name"]))
		s.parts = append(s.parts, named.parse(f["type"], name[:strings.LastIndexByte(name, '.')+1]))
	}
}

// datum turns a payload into JSON. Every value writes something, so outputMax bounds the steps, too.
type datum struct {
	input
	out []byte
}

func (d *datum) put(v any) {
	b, err := json.Marshal(v)
	if err != nil { // NaN, infinity
		b = fmt.Appendf(nil, `"%v"`, v)
	}
	d.out = append(d.out, b...)
}

// index reads a number below n.
func (d *datum) index(n int) (int64, bool) {
	i := d.long()
	d.bad = d.bad || i < 0 || i >= int64(n)
	return i, !d.bad
}

func (d *datum) value(s *shape, depth int) {
	if d.bad = d.bad || depth > depthMax || len(d.out) > outputMax; d.bad {
		return
	}
	switch s.kind {
	case "null":
		d.put(nil)
	case "boolean":
		d.put(d.take(1)[0] != 0)
	case "int", "long":
		d.put(d.long())
	case "float":
		d.put(math.Float32frombits(binary.LittleEndian.Uint32(d.take(4))))
	case "double":
		d.put(math.Float64frombits(binary.LittleEndian.Uint64(d.take(8))))
	case "string":
		d.put(string(d.take(d.long())))
	case "bytes":
		d.put(hex.EncodeToString(d.take(d.long())))
	case "fixed":
		d.put(hex.EncodeToString(d.take(s.size)))
	case "enum":
		if i, ok := d.index(len(s.names)); ok {
			d.put(s.names[i])
		}
	case "union":
		if i, ok := d.index(len(s.parts)); ok {
			d.value(s.parts[i], depth+1)
		}
	case "record":
		d.out = append(d.out, '{')
		for i := 0; i < len(s.parts) && !d.bad; i++ {
			d.member(s.names[i], s.parts[i], depth)
		}
		d.close('}')
	case "array":
		d.blocks(s, "[]", depth)
	case "map":
		d.blocks(s, "{}", depth)
	default:
		d.bad = true
	}
}

func (d *datum) member(name any, s *shape, depth int) {
	if name != nil {
		d.put(name)
		d.out = append(d.out, ':')
	}
	d.value(s, depth+1)
	d.out = append(d.out, ',')
}

func (d *datum) close(bracket byte) {
	if last := len(d.out) - 1; d.out[last] == ',' {
		d.out = d.out[:last]
	}
	d.out = append(d.out, bracket)
}

func (d *datum) blocks(s *shape, brackets string, depth int) {
	d.out, d.bad = append(d.out, brackets[0]), len(s.parts) == 0
	for n := d.long(); n != 0 && !d.bad; n = d.long() {
		if n < 0 {
			n, _ = -n, d.long() // the block's bytes
		}
		for ; n > 0 && !d.bad; n-- {
			var name any
			if s.kind == "map" {
				name = string(d.take(d.long()))
			}
			d.member(name, s.parts[0], depth)
		}
	}
	d.close(brackets[1])
}
