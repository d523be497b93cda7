package request

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/invariant"
	"millrace/protocol"
)

// codeFields is where the answers of one type carry error codes: in a field of their own,
// and in the items of some lists.
type codeFields struct {
	own   int // index of ErrorCode, −1: none
	words int // of ErrorMessage
	lists []codeList
}

type codeList struct {
	field int
	items *codeFields
}

// codesOf are the fields by API. Nobody changes them after the start.
var codesOf [protocol.KeyCount]*codeFields

func init() {
	for key := range codesOf {
		if resp := kmsg.ResponseForKey(int16(key)); resp != nil {
			codesOf[key] = findCodes(reflect.TypeOf(resp).Elem())
		}
	}
}

func findCodes(t reflect.Type) *codeFields {
	f := &codeFields{own: -1, words: -1}
	for i := range t.NumField() {
		field := t.Field(i)
		switch {
		case field.Name == "ErrorCode":
			f.own = i
		case field.Name == "ErrorMessage":
			f.words = i
		case field.Type.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct:
			if items := findCodes(field.Type.Elem()); items != nil {
				f.lists = append(f.lists, codeList{i, items})
			}
		}
	}
	if f.own < 0 && len(f.lists) == 0 {
		return nil
	}
	return f
}

// each gives every error of v to seen; success is none.
func (f *codeFields) each(v reflect.Value, seen func(*protocol.Code)) {
	if f.own >= 0 {
		if code := v.Field(f.own); code.Int() != 0 {
			seen((*protocol.Code)(code.Addr().Interface().(*int16)))
		}
	}
	for _, l := range f.lists {
		list := v.Field(l.field)
		for i := range list.Len() {
			l.items.each(list.Index(i), seen)
		}
	}
}

// set gives v and all of its items one error.
func (f *codeFields) set(v reflect.Value, code protocol.Code, words *string) {
	if f.own >= 0 {
		v.Field(f.own).SetInt(int64(code))
	}
	if f.words >= 0 {
		v.Field(f.words).Set(reflect.ValueOf(words))
	}
	for _, l := range f.lists {
		list := v.Field(l.field)
		for i := range list.Len() {
			l.items.set(list.Index(i), code, words)
		}
	}
}

// EachError visits the errors that an answer carries, where they can be changed.
func EachError(resp kmsg.Response, seen func(*protocol.Code)) {
	invariant.Check(int(resp.Key()) < len(codesOf))
	if f := codesOf[resp.Key()]; f != nil {
		f.each(reflect.ValueOf(resp).Elem(), seen)
	}
}

// Errors are those that an answer carries, each as often as it is there.
func Errors(resp kmsg.Response) (codes []protocol.Code) {
	EachError(resp, func(code *protocol.Code) { codes = append(codes, *code) })
	return codes
}

// Count notes errors in answers, as Kafka does: one for each topic or partition that has one. What
// every member is told that joins is none (KIP-394), nor what every newer client begins with.
func (c *Core) Count(key protocol.Key, codes ...protocol.Code) {
	for _, code := range codes {
		if code != protocol.MemberIdRequired && (key != protocol.ApiVersions || code != protocol.UnsupportedVersion) {
			c.Stats.APIs[key].Fail(int16(code))
		}
	}
}
