package script

import (
	"bytes"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// embedded makes the bytes that consumers of a classic group exchange: a subscription or an assignment.
func (s *Scope) embedded(kind string, fields []field) ([]byte, error) {
	var m interface {
		Default()
		AppendTo([]byte) []byte
	}
	switch kind {
	case "subscription":
		m = new(kmsg.ConsumerMemberMetadata)
	case "assignment":
		m = new(kmsg.ConsumerMemberAssignment)
	default:
		return nil, fmt.Errorf("script: bytes as %q", kind)
	}
	m.Default()
	err := s.fields(reflect.ValueOf(m).Elem(), fields)
	return m.AppendTo(nil), err
}

// assignment reads one that names a topic of the scene. Its bytes would show the run, and an order that means nothing.
func (s *Scope) assignment(b []byte) (a kmsg.ConsumerMemberAssignment, is bool) {
	is = bytes.Contains(b, []byte(s.Prefix)) && a.ReadFrom(b) == nil && bytes.Equal(a.AppendTo(nil), b)
	return a, is
}
