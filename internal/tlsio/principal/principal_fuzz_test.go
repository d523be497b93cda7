package principal

import (
	"encoding/asn1"
	"encoding/hex"
	"os"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

// cases were answered by a JVM: testdata/Oracle.java.
func cases(t testing.TB) (list [][]string) {
	text, err := os.ReadFile("testdata/cases.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		list = append(list, strings.Split(strings.TrimSpace(line), "\t"))
	}
	return list
}

func TestAsJava(t *testing.T) {
	for _, c := range cases(t) {
		rules, _ := ParseRules(c[0])
		got, ok := rules.Map(c[1])
		if der, err := hex.DecodeString(c[1]); c[0] == "DER" && err == nil {
			got, err = DN(der)
			ok = err == nil
		}
		if !ok {
			got = "refused"
		}
		if "<"+got+">" != c[2] {
			t.Errorf("%q: %q", c, got)
		}
	}
}

// Java would call it "M\uFFFD", as it would many others.
func TestBytesThatAreNoText(t *testing.T) {
	der, _ := hex.DecodeString("300d310b3009060355040314024dfc")
	if got, err := DN(der); got != "CN=#14024dfc" {
		t.Error(got, err)
	}
}

// No value can pass for further attributes.
func FuzzDN(f *testing.F) {
	for _, c := range cases(f) {
		der, _ := hex.DecodeString(c[1])
		f.Add(der)
	}
	escaped := regexp.MustCompile(`(?s)\\.`)
	f.Fuzz(func(t *testing.T, der []byte) {
		dn, err := DN(der)
		if err != nil {
			return
		}
		var sets []attributeSET
		_, _ = asn1.Unmarshal(der, &sets)
		attributes, bare := 0, escaped.ReplaceAllString(dn, "")
		for _, set := range sets {
			attributes += len(set)
		}
		if strings.Count(bare, "=") != attributes || strings.Count(bare, ",") != max(len(sets)-1, 0) || !utf8.ValidString(dn) {
			t.Fatalf("%q has %d attributes", dn, attributes)
		}
	})
}

// A rule at the end changes no answer of those before it.
func FuzzRules(f *testing.F) {
	for _, c := range cases(f) {
		f.Add(c[0], c[1])
	}
	f.Fuzz(func(t *testing.T, text, dn string) {
		rules, err := ParseRules(text)
		if err != nil {
			return
		}
		want, ok := rules.Map(dn)
		if !ok {
			want = dn
		}
		more, err := ParseRules(text + ",DEFAULT")
		if got, ok := more.Map(dn); got != want || !ok {
			t.Fatalf("%q, want %q: %v", got, want, err)
		}
	})
}

func TestLowerCaseMakesNoTwoNamesOne(t *testing.T) {
	rules, _ := ParseRules("RULE:^CN=(.*)$/$1/L")
	if got, _ := rules.Map("CN=admİn"); got != "admi\u0307n" {
		t.Errorf("%q", got)
	}
}
