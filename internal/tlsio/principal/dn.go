package principal

import (
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// keywords are those of RFC 2253, 2.3. Java prints all other attributes as an OID and hexadecimal DER.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O",
	"2.5.4.11": "OU", "0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is a relative distinguished name; encoding/asn1 reads the end of the type's name.
type attributeSET []attribute

// DN prints a distinguished name as Java's X500Principal.getName does. pkix.Name would reorder attributes, and has
// other keywords and escapes. It fails if der is no name.
func DN(der []byte) (string, error) {
	var sets []attributeSET
	if rest, err := asn1.Unmarshal(der, &sets); err != nil || len(rest) > 0 {
		return "", errors.New("principal: the subject is no distinguished name")
	}
	var names []string
	for _, set := range slices.Backward(sets) {
		var parts []string
		for _, a := range set {
			parts = append(parts, a.String())
		}
		names = append(names, strings.Join(parts, "+"))
	}
	return strings.Join(names, ","), nil
}

func (a attribute) String() string {
	keyword, known := keywords[a.Type.String()]
	if !known {
		keyword = a.Type.String()
	} else if text, ok := textOf(a.Value); ok {
		return keyword + "=" + escape(text)
	}
	return fmt.Sprintf("%s=#%x", keyword, a.Value.FullBytes)
}

// textOf reads every kind of string as UTF-8, as Java 17 does. Unlike that it replaces no bytes that are not:
// two subjects would get one name.
func textOf(v asn1.RawValue) (text string, ok bool) {
	if v.Class != asn1.ClassUniversal || v.IsCompound {
		return "", false
	}
	switch v.Tag {
	case asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagIA5String, asn1.TagGeneralString, asn1.TagT61String,
		asn1.TagBMPString:
		return string(v.Bytes), utf8.Valid(v.Bytes)
	}
	return "", false
}

func escape(text string) string {
	const blanks = " \r"
	from, to := len(text)-len(strings.TrimLeft(text, blanks)), len(strings.TrimRight(text, blanks))
	var b []byte
	for i, c := range []byte(text) {
		switch {
		case c == 0:
			b = append(b, `\00`...)
		case i < from || i >= to || strings.IndexByte(`,=+<>#;"\`, c) >= 0:
			b = append(b, '\\', c)
		default:
			b = append(b, c)
		}
	}
	return string(b)
}
