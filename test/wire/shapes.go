package wire

import (
	"iter"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// Stretched gives a request for each array of each API, at its first and its last version: that array has n elements,
// others have one or none. Strings are name(i) in the i-th element of that array, and name(0) elsewhere.
func Stretched(n int, name func(i int) string) iter.Seq2[string, kmsg.Request] {
	return func(yield func(string, kmsg.Request) bool) {
		for key := range protocol.Key(protocol.KeyCount) {
			v := protocol.VersionsOf(key)
			for which := 0; v.Has(v.Max) && kmsg.RequestForKey(int16(key)) != nil; which++ {
				req, f := kmsg.RequestForKey(int16(key)), filler{n: n, name: name, before: which}
				if f.fill(reflect.ValueOf(req).Elem(), key.String(), 0); f.path == "" {
					break
				}
				if p, is := req.(*kmsg.ProduceRequest); is {
					p.Acks = 1 // so that it is answered
				}
				for _, version := range []int16{v.Min, min(v.Max, req.MaxVersion())} {
					if req.SetVersion(version); !yield(f.path, req) {
						return
					}
					if v.Min == v.Max {
						break
					}
				}
			}
		}
	}
}

type filler struct {
	n      int
	name   func(i int) string
	before int    // arrays that come before the long one
	path   string // of that, once it was met
}

func (f *filler) fill(v reflect.Value, path string, i int) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(f.name(i))
	case reflect.Int8:
		if strings.HasSuffix(v.Type().Name(), "ResourceType") {
			v.SetInt(2) // a topic
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(v.Elem(), path, i)
	case reflect.Struct:
		for k := range v.NumField() {
			if field := v.Field(k); field.CanSet() && f.path == "" {
				f.fill(field, path+"."+v.Type().Field(k).Name, i)
			} else if field.CanSet() && (field.Kind() != reflect.Slice || i == 0) {
				f.fill(field, path, i)
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return
		}
		n := 1
		if f.before--; f.before == -1 {
			n, f.path = f.n, path
		}
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for k := range n {
			f.fill(v.Index(k), path, k)
		}
	}
}
