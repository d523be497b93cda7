package request

import (
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// Errors are found wherever an answer can carry one.
func TestErrorsOfEveryAnswerAreCounted(t *testing.T) {
	for key := range int16(protocol.KeyCount) {
		resp := kmsg.ResponseForKey(key)
		if resp == nil {
			continue
		}
		want := fillCodes(reflect.ValueOf(resp).Elem())
		if got := Errors(resp); len(got) != want || slices.Contains(got, protocol.None) {
			t.Errorf("%s: %d errors of %d: %v", protocol.Key(key), len(got), want, got)
		}
		if got := Errors(kmsg.ResponseForKey(key)); len(got) != 0 {
			t.Errorf("%s: an empty answer has errors %v", protocol.Key(key), got)
		}
	}
}

// fillCodes gives every list an item and every error code a value.
func fillCodes(v reflect.Value) (n int) {
	for i := range v.NumField() {
		f := v.Field(i)
		switch {
		case v.Type().Field(i).Name == "ErrorCode":
			f.SetInt(3)
			n++
		case f.Kind() == reflect.Slice && f.Type().Elem().Kind() == reflect.Struct:
			f.Set(reflect.MakeSlice(f.Type(), 1, 1))
			n += fillCodes(f.Index(0))
		}
	}
	return n
}
