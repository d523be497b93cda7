package access

import (
	"strings"
	"testing"
)

func FuzzTokens(f *testing.F) {
	const token = "0123456789abcdef"
	for _, seed := range []string{"# who\nread a " + token, token, "root a " + token, "admin a short", "read a " + token + "\nadmin b " + token} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		all, err := parseTokens(text)
		if err != nil && strings.Contains(err.Error(), token) || len(all)*tokenLeast > len(text) {
			t.Errorf("%v, %v", all, err)
		}
		for _, c := range all {
			if c.Role < Read || !strings.Contains(text, c.Role.String()) {
				t.Errorf("%+v", c)
			}
		}
	})
}
