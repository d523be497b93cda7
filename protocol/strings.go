package protocol

import (
	"reflect"
	"unicode/utf8"
)

// MaxString is how many bytes a string may have. Older versions, and records on disk, have two bytes for its length,
// and Kafka reads no longer one where the length is a varint either.
const MaxString = 1<<15 - 1

// Cut shortens a text to n bytes at most, and not within a character.
func Cut(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// cutMessages shortens the texts for people in a response to MaxString. They quote names, each of which may be that
// long by itself. Other strings mean something to a program, and stay whole.
func cutMessages(v reflect.Value) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() == reflect.Struct; i++ {
			cutMessages(v.Index(i))
		}
	case reflect.Struct:
		for field, f := range v.Fields() {
			switch field.Name {
			case "ErrorMessage", "AcknowledgeErrorMessage":
				if s := f.Interface().(*string); s != nil && len(*s) > MaxString {
					f.Set(reflect.ValueOf(new(Cut(*s, MaxString))))
				}
			case "StatusDetail":
				if f.Len() > MaxString {
					f.SetString(Cut(f.String(), MaxString))
				}
			default:
				if field.IsExported() {
					cutMessages(f)
				}
			}
		}
	}
}
