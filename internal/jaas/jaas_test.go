package jaas

import (
	"maps"
	"strings"
	"testing"
	"unicode/utf8"

	"millrace/internal/secret"
)

func TestParse(t *testing.T) {
	m, err := Parse(`a.B$C /* d="e" */ REQUIRED // f
		user_a-1 = "x \"y\" \\ ;=//" "user_b@c"='\101\t\q' debug=true empty="";  `)
	want := map[string]secret.Text{"user_a-1": `x "y" \ ;=//`, "user_b@c": "A\tq", "debug": "true", "empty": ""}
	if err != nil || m.Class != "a.B$C" || !maps.Equal(m.Options, want) {
		t.Errorf("%v, %v", m, err)
	}
	for _, text := range []string{"", ";", "a;", "a required", "a wanted;", "a required b;", `a required b="c;`,
		"a required b=;", "a required b==;", "a required b c d;", "a required; b required;", "a required; /*"} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%q is taken", text)
		}
	}
}

// Any text is survived, and comes back as it is when it is a quoted value.
func FuzzParse(f *testing.F) {
	f.Add(`a.B required user_a="b\"\101" /* c */ d=e;`)
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = Parse(text)
		m, err := Parse(`a required b="` + quote.Replace(text) + `";`)
		if utf8.ValidString(text) && (err != nil || len(m.Options) != 1 || string(m.Options["b"]) != text) {
			t.Errorf("%q: %v", string(m.Options["b"]), err)
		}
	})
}
