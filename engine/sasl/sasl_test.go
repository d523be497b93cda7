package sasl

import (
	"strings"
	"testing"
)

var bearers = map[string]string{
	"n,,\x01auth=Bearer a.b.c\x01\x01": " a.b.c", "n,a=u=2C,\x01host=h\x01auth=bearer  t\x01x=y\x01\x01": "u, t",
	"n,,\x01auth=Basic t\x01\x01": "", "n,,\x01auth=Bearer \x01\x01": "", "n,,\x01auth=Bearer t\x01": "",
	"p=x,,\x01auth=Bearer t\x01\x01": "", "n,,\x01\x01": "", "\x01": "",
}

func TestParseBearer(t *testing.T) {
	for message, want := range bearers {
		if authzid, token, ok := parseBearer(message); ok != (want != "") || ok && authzid+" "+token != want {
			t.Errorf("%q: %q, %q, %v", message, authzid, token, ok)
		}
	}
}

func FuzzParseBearer(f *testing.F) {
	for message := range bearers {
		f.Add(message)
	}
	f.Fuzz(func(t *testing.T, message string) {
		if _, token, ok := parseBearer(message); ok && !strings.Contains(message, " "+token+"\x01") {
			t.Errorf("token %q", token)
		}
	})
}
