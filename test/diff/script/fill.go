package script

import (
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// Scope is what a scene calls things while it is played.
type Scope struct {
	Prefix string // of the scene's names: what @ stands for
	vars   map[string]any
	seen   map[any]string // what is named by its first appearance
	counts map[string]int
}

// NewScope is that of one playing: the nth of a run, which four letters tell from others.
func NewScope(run string, n int) *Scope {
	return &Scope{Prefix: fmt.Sprintf("z%s%04d-", run, n), vars: map[string]any{}, seen: map[any]string{},
		counts: map[string]int{}}
}

// Set gives a variable its value: int64, string or [16]byte.
func (s *Scope) Set(name string, v any) { s.vars[name] = v }

// Request makes the request of a step.
func (s *Scope) Request(st *Step) (kmsg.Request, error) {
	req := kmsg.RequestForKey(int16(st.API))
	if req == nil {
		return nil, fmt.Errorf("script: no request of key %d", st.API)
	}
	reflect.ValueOf(req).MethodByName("Default").Call(nil)
	if p, is := req.(*kmsg.ProduceRequest); is {
		p.Acks = -1 // with 0 there is no answer
	}
	version := int64(protocol.VersionsOf(st.API).Max)
	if st.version != "" {
		v, err := s.number(st.version)
		if err != nil {
			return nil, err
		}
		version = v
	}
	req.SetVersion(int16(version))
	return req, s.fields(reflect.ValueOf(req).Elem(), st.fields)
}

func (s *Scope) fields(dst reflect.Value, fields []field) error {
	for _, f := range fields {
		to := dst.FieldByName(f.name)
		if !to.IsValid() {
			return fmt.Errorf("script: %s has no field %s", dst.Type().Name(), f.name)
		}
		if err := s.fill(to, f.value); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
	}
	return nil
}

// fill gives a field of a request its value.
func (s *Scope) fill(dst reflect.Value, v value) (err error) {
	if v.word == "null" && !v.quoted {
		dst.SetZero()
		return nil
	}
	switch dst.Kind() {
	case reflect.Pointer:
		dst.Set(reflect.New(dst.Type().Elem()))
		return s.fill(dst.Elem(), v)
	case reflect.String:
		dst.SetString(s.text(v.word))
	case reflect.Bool:
		dst.SetBool(v.word == "true")
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		n, err := s.number(v.word)
		dst.SetInt(n)
		return err
	case reflect.Uint16, reflect.Float64:
		n, err := strconv.ParseFloat(v.word, 64)
		dst.Set(reflect.ValueOf(n).Convert(dst.Type()))
		return err
	case reflect.Array:
		id, _ := s.vars[strings.TrimPrefix(v.word, "$")].([16]byte)
		if v.word[0] != '$' {
			if _, err = hex.Decode(id[:], []byte(v.word)); err != nil {
				return fmt.Errorf("script: id %s: %w", v.word, err)
			}
		}
		dst.Set(reflect.ValueOf(id))
	case reflect.Struct:
		if d := dst.Addr().MethodByName("Default"); d.IsValid() {
			d.Call(nil)
		}
		return s.fields(dst, v.fields)
	case reflect.Slice:
		return s.slice(dst, v)
	default:
		return fmt.Errorf("script: a field of type %s cannot be set", dst.Type())
	}
	return nil
}

func (s *Scope) slice(dst reflect.Value, v value) error {
	if dst.Type().Elem().Kind() == reflect.Uint8 {
		b := []byte(s.text(v.word))
		var err error
		switch {
		case len(v.fields) > 0 && v.fields[0].name == "as":
			b, err = s.embedded(v.fields[0].word, v.fields[1:])
		case v.fields != nil:
			b, err = s.batchOf(v.fields)
		case v.list != nil: // several batches
			b = nil
			for _, one := range v.list {
				more, bad := s.batchOf(one.fields)
				b, err = append(b, more...), errors.Join(err, bad)
			}
		case strings.HasPrefix(v.word, "0x"):
			b, err = hex.DecodeString(v.word[2:])
		}
		dst.SetBytes(b)
		return err
	}
	dst.Set(reflect.MakeSlice(dst.Type(), len(v.list), len(v.list)))
	for i, one := range v.list {
		if err := s.fill(dst.Index(i), one); err != nil {
			return err
		}
	}
	return nil
}

// text replaces @ and a variable.
func (s *Scope) text(w string) string {
	if v, known := s.vars[strings.TrimPrefix(w, "$")]; known && w[0] == '$' {
		return fmt.Sprint(v)
	}
	return strings.ReplaceAll(w, "@", s.Prefix)
}

// number is one, a variable, or a variable and a difference.
func (s *Scope) number(w string) (int64, error) {
	if !strings.HasPrefix(w, "$") {
		return strconv.ParseInt(w, 10, 64)
	}
	name, more := w[1:], int64(0)
	if i := strings.LastIndexAny(name, "+-"); i > 0 {
		n, err := strconv.ParseInt(name[i:], 10, 64)
		if err != nil {
			return 0, err
		}
		name, more = name[:i], n
	}
	n, known := s.vars[name].(int64)
	if !known {
		return 0, fmt.Errorf("script: no answer had %s", name)
	}
	return n + more, nil
}

// Keep remembers the fields of an answer, and those of the first element of each list in it.
func (s *Scope) Keep(resp kmsg.Response, as string) { s.keep(reflect.ValueOf(resp).Elem(), as) }

func (s *Scope) keep(v reflect.Value, as string) {
	if code := v.FieldByName("ErrorCode"); code.IsValid() && !code.IsZero() &&
		protocol.Code(code.Int()) != protocol.MemberIdRequired { // that names the member
		return
	}
	for i := v.NumField() - 1; i >= 0; i-- { // what is outside has the last word
		name, f := v.Type().Field(i).Name, v.Field(i)
		if f.Kind() == reflect.Slice && f.Len() > 0 && f.Index(0).Kind() == reflect.Struct {
			s.keep(f.Index(0), as)
		}
		var kept any
		switch {
		case f.CanInt() && f.Int() >= 0:
			kept = f.Int()
		case f.Kind() == reflect.String && f.Len() > 0:
			kept = f.String()
		case f.Type() == reflect.TypeFor[[16]byte]():
			kept = f.Interface()
		default:
			continue
		}
		s.vars[name] = kept
		if as != "" {
			s.vars[as+"."+name] = kept
		}
	}
}
