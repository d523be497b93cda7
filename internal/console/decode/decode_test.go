package decode

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

const everything = `{"type":"record","name":"R","namespace":"n","fields":[{"name":"a","type":"long"},{"name":"b","type":"string"},
 {"name":"c","type":{"type":"array","items":"long"}},{"name":"d","type":["null","E"]},{"name":"e","type":{"type":"map","values":"boolean"}},
 {"name":"f","type":"double"},{"name":"g","type":{"type":"fixed","name":"F","size":2}}]}`

func descriptor(t testing.TB) []byte {
	var d descriptorpb.FileDescriptorProto
	if err := prototext.Unmarshal([]byte(`syntax:"proto3" message_type{name:"A" field{name:"a" number:1 type:TYPE_INT32}}
		message_type{name:"B" field{name:"b" number:2 type:TYPE_STRING}}`), &d); err != nil {
		t.Fatal(err)
	}
	b, _ := proto.Marshal(&d)
	return b
}

// The payloads are put together from the examples in the specifications of Avro and Protobuf.
func TestShow(t *testing.T) {
	type object = map[string]any
	answers := map[string]object{
		"/schemas/ids/1":                   {"schema": everything, "references": []object{{"subject": "e/x", "version": 2}}},
		"/subjects/e%2Fx/versions/2":       {"schema": `{"type":"enum","name":"n.E","symbols":["X","Y"]}`},
		"/schemas/ids/2":                   {"schemaType": "PROTOBUF", "schema": "syntax"},
		"/schemas/ids/2?format=serialized": {"schemaType": "PROTOBUF", "schema": descriptor(t)},
		"/schemas/ids/3":                   {"schema": `{"type":"array","items":"null"}`},
		"/schemas/ids/4":                   {"schema": `{"type":"record","name":"L","fields":[{"name":"l","type":"L"}]}`},
	}
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if asked.Add(1); answers[r.RequestURI] == nil {
			w.WriteHeader(http.StatusNotFound)
		}
		_ = json.NewEncoder(w).Encode(answers[r.RequestURI])
	}))
	defer server.Close()
	r := &Registry{URL: server.URL}
	const id = "\x00\x00\x00\x00"
	for _, c := range [][3]string{
		{"plain", "text", "plain"}, {`{"a":1}`, "JSON", `{"a":1}`}, {"\xff", "hex", "ff|.|"},
		{id + "\x01\x36\x06foo\x04\x06\x36\x00\x02\x02\x01\x06\x02k\x01\x00" + id + "\x00\x00\xf8\x3f\xab\xcd", "Avro, schema 1",
			`{"a":27,"b":"foo","c":[3,27],"d":"Y","e":{"k":true},"f":1.5,"g":"abcd"}`},
		{id + "\x02\x00\x08\x96\x01", "Protobuf", `{"a":150}`}, {id + "\x02\x02\x02\x12\x07testing", "Protobuf", `{"b":"testing"}`},
		{id + "\x02\x02\x08", "does not fit", ""}, {id + "\x03\xfe\xff\xff\xff\xff\xff\x7f\x00", "too large", ""},
		{id + "\x04", "too large", ""}, {id + "\x09", "404", ""},
	} {
		text, kind := r.Show(t.Context(), []byte(c[0]), "", 1000)
		if !strings.Contains(kind, c[1]) || !strings.HasSuffix(strings.Join(strings.Fields(text), ""), c[2]) {
			t.Errorf("%q: %s: %s", c[0], kind, text)
		}
	}
	for i := range 200 {
		r.Text(t.Context(), append([]byte(id), byte(i)))
	}
	if n := int(asked.Load()); n != len(answers)+failuresMax {
		t.Errorf("the registry was asked %d times", n)
	}
}

func serialized(t *testing.T, name, text string) schema {
	var d descriptorpb.FileDescriptorProto
	if err := prototext.Unmarshal([]byte(text), &d); err != nil {
		t.Fatal(err)
	}
	b, _ := proto.Marshal(&d)
	return schema{name: name, Schema: base64.StdEncoding.EncodeToString(b)}
}

func TestSchemasThatAreDearToLink(t *testing.T) {
	long := strings.Repeat("n", 10_000)
	for _, text := range []string{`package:"` + long + `" message_type{name:"A"}`, `service{name:"` + long + `"}`,
		`message_type{name:"A" nested_type{name:"` + long + `"}}`, `package:"a` + strings.Repeat(".a", 200) + `"`,
		`message_type{name:"A" field{name:"f" number:1 type_name:"b` + strings.Repeat(".b", 200) + `"}}`} {
		if _, err := protobuf([]schema{serialized(t, "", text)}); err == nil {
			t.Errorf("%.40s is taken", text)
		}
	}
	chain := []schema{serialized(t, "0", ""), serialized(t, "1", "")}
	for i := 2; i < 80; i++ {
		chain = append(chain, serialized(t, fmt.Sprint(i),
			fmt.Sprintf(`dependency:["%d","%d"] public_dependency:[0,1]`, i-1, i-2)))
	}
	if _, err := protobuf(chain[:10]); err != nil {
		t.Error(err)
	}
	if _, err := protobuf(chain); err == nil {
		t.Error("the chain is taken")
	}
}

func TestTypesThatAreMissingAreNamed(t *testing.T) {
	c, err := protobuf([]schema{serialized(t, "", `syntax:"proto3" dependency:"money.proto"
		message_type{name:"A" field{name:"price" number:1 type:TYPE_MESSAGE type_name:".google.type.Money"}}`)})
	if err != nil || !strings.Contains(c.kind, "without the values of google.type.Money") {
		t.Error(c.kind, err)
	}
	c, _ = protobuf([]schema{serialized(t, "", `syntax:"proto3" dependency:"google/protobuf/any.proto"
		message_type{name:"A" field{name:"any" number:1 type:TYPE_MESSAGE type_name:".google.protobuf.Any"}}`)})
	if _, err := c.toJSON([]byte("\x00\x0a\x03\x0a\x01x")); !strings.Contains(fmt.Sprint(err), "google.protobuf.Any") {
		t.Error(err)
	}
}

func FuzzSchemas(f *testing.F) {
	f.Add([]byte(everything), []byte("\x36\x06foo\x04\x06\x36\x00\x00\x000123456789"))
	f.Add(descriptor(f), []byte("\x00\x08\x96\x01"))
	f.Fuzz(func(t *testing.T, text, payload []byte) {
		toJSON, err := avro([]schema{{Schema: string(text)}})
		if err != nil {
			var c codec
			c, err = protobuf([]schema{{Schema: base64.StdEncoding.EncodeToString(text)}})
			toJSON = c.toJSON
		}
		if err != nil {
			return
		}
		if out, err := toJSON(payload); err == nil && !json.Valid(out) {
			t.Errorf("%q", out)
		}
	})
}
