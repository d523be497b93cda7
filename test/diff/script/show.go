package script

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// Closed is what a connection answers that is closed instead.
const Closed = "closed"

// Unanswered stands for an "answer if any" that does not come.
const Unanswered = "unanswered"

// Show is an answer as text.
func (s *Scope) Show(resp kmsg.Response) string {
	if r, is := resp.(*kmsg.ApiVersionsResponse); is {
		return s.showVersions(r)
	}
	text := s.showStruct(reflect.ValueOf(resp).Elem())
	if text == "" {
		return "ok"
	}
	return text
}

// left out are what other clients do, and what kmsg adds.
var leftOut = []string{"Version", "ThrottleMillis", "UnknownTags"}

// progress is how far the metadata log has come.
var progress = []string{"LeaderEpoch", "HighWatermark", "LogEndOffset"}

func (s *Scope) showStruct(v reflect.Value) string {
	var words []string
	usual := reflect.New(v.Type())
	if d := usual.MethodByName("Default"); d.IsValid() {
		d.Call(nil)
	}
	for i := range v.NumField() {
		name, f := v.Type().Field(i).Name, v.Field(i)
		same := reflect.DeepEqual(f.Interface(), usual.Elem().Field(i).Interface())
		if slices.Contains(leftOut, name) || same && !(good(v) && strings.HasSuffix(name, "ProducerID") && f.IsZero()) {
			continue
		}
		if strings.HasPrefix(v.Type().Name(), "DescribeQuorum") && slices.Contains(progress, name) {
			words = append(words, name+"=SOME")
		} else if text := s.showField(name, f); text != "{}" {
			words = append(words, name+"="+text)
		}
	}
	return strings.Join(words, " ")
}

// good says that nothing is refused: then a producer id of 0 is one.
func good(v reflect.Value) bool {
	code := v.FieldByName("ErrorCode")
	return !code.IsValid() || code.IsZero()
}

// places differ from broker to broker.
var places = map[string]string{
	"Port": "PORT", "ClusterID": "CLUSTER", "Dir": "DIR", "LogDir": "DIR", "TotalBytes": "SIZE", "UsableBytes": "SIZE",
	"Size": "SIZE", "IncarnationID": "INCARNATION", "SessionID": "SESSION",
	"Documentation": "TEXT",
}

const years = 1_000_000_000_000 // milliseconds: what is greater is a time

func (s *Scope) showField(name string, f reflect.Value) string {
	if placed := places[name]; placed != "" {
		return placed
	}
	switch f.Kind() {
	case reflect.Pointer:
		if f.Elem().IsZero() && f.Elem().Kind() == reflect.String {
			return `""`
		}
		return s.showField(name, f.Elem())
	case reflect.String:
		return s.showText(name, f.String())
	case reflect.Struct:
		return "{" + s.showStruct(f) + "}"
	case reflect.Array:
		return s.showID(f.Interface())
	case reflect.Slice:
		return s.showList(name, f)
	}
	switch n := f.Interface().(type) {
	case int16:
		if name == "ErrorCode" {
			return protocol.Code(n).String()
		}
	case int64:
		switch {
		case strings.HasSuffix(name, "ProducerID") && n >= 0:
			return s.named("p", n)
		case n > years:
			return "TIME"
		}
	}
	return fmt.Sprint(f.Interface())
}

// showID is a topic's id, by the topic's name where the scene made it.
func (s *Scope) showID(id any) string {
	for name, v := range s.vars {
		if v == id && name != "TopicID" && !strings.Contains(name, ".") {
			return "$" + name
		}
	}
	return s.named("id", id)
}

// named calls what is random by its first appearance.
func (s *Scope) named(kind string, v any) string {
	if s.seen[v] == "" {
		s.counts[kind]++
		s.seen[v] = fmt.Sprint(kind, s.counts[kind])
	}
	return s.seen[v]
}

var (
	uuid    = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	cluster = regexp.MustCompile(`cluster id "[^"]*"`)
	base64  = regexp.MustCompile(`^[0-9A-Za-z_-]{22}$`)
)

func (s *Scope) showText(name, text string) string {
	text = strings.ReplaceAll(text, s.Prefix, "@")
	text = cluster.ReplaceAllString(text, "cluster id CLUSTER")
	text = uuid.ReplaceAllStringFunc(text, func(id string) string { return s.named("uuid", id) })
	if (name == "MemberID" || name == "LeaderID") && base64.MatchString(text) {
		text = s.named("uuid", text)
	}
	if text == "" || strings.ContainsAny(text, " []{}=\"") {
		return fmt.Sprintf("%q", text)
	}
	return text
}

// showList sorts what it shows: Kafka's own order is that of its hash maps.
func (s *Scope) showList(name string, f reflect.Value) string {
	if b, is := f.Interface().([]byte); is {
		switch a, assigns := s.assignment(b); {
		case name == "RecordBatches", name == "Records":
			return s.showBatches(b)
		case assigns:
			return s.showField(name, reflect.ValueOf(a))
		case bytes.ContainsFunc(b, func(r rune) bool { return r > unicode.MaxASCII || !unicode.IsPrint(r) }):
			return "0x" + hex.EncodeToString(b)
		}
		return s.showText(name, string(b))
	}
	all := []string{}
	for i := range f.Len() {
		one := f.Index(i)
		if s.foreign(one) {
			continue
		}
		all = append(all, s.showField(name, one))
	}
	if len(all) == 0 && f.Len() > 0 {
		return "{}" // as if it were not there
	}
	slices.Sort(all)
	return "[" + strings.Join(all, " ") + "]"
}

// lists are answers that have what all others made, too.
var lists = regexp.MustCompile(`^List(Groups|Transactions)Response`)

// foreign is what another scene has made.
func (s *Scope) foreign(v reflect.Value) bool {
	if v.Kind() != reflect.Struct {
		return false
	}
	if r, is := v.Interface().(kmsg.ListConfigResourcesResponseConfigResource); is {
		return r.Type != int8(kmsg.ConfigResourceTypeBroker) && !strings.HasPrefix(r.Name, s.Prefix)
	}
	if t, is := v.Interface().(kmsg.ElectLeadersResponseTopic); is {
		return !strings.HasPrefix(t.Topic, s.Prefix)
	}
	for _, name := range []string{"Group", "TransactionalID"} {
		f := v.FieldByName(name)
		if f.IsValid() && lists.MatchString(v.Type().Name()) && !strings.HasPrefix(f.String(), s.Prefix) {
			return true
		}
	}
	return false
}

// showVersions is a word for each API and feature, for Includes.
func (s *Scope) showVersions(r *kmsg.ApiVersionsResponse) string {
	words := []string{protocol.Code(r.ErrorCode).String()}
	for _, k := range r.ApiKeys {
		words = append(words, fmt.Sprintf("%s=%d-%d", protocol.Key(k.ApiKey), k.MinVersion, k.MaxVersion))
	}
	for _, f := range r.SupportedFeatures {
		words = append(words, fmt.Sprintf("supported.%s=%d-%d", f.Name, f.MinVersion, f.MaxVersion))
	}
	for _, f := range r.FinalizedFeatures {
		words = append(words, fmt.Sprintf("finalized.%s=%d-%d", f.Name, f.MinVersionLevel, f.MaxVersionLevel))
	}
	slices.Sort(words[1:])
	return strings.Join(words, " ")
}

// Same says whether an answer is Kafka's. Of ApiVersions no API may be missing, but a feature may.
func Same(api protocol.Key, kafka, ours string) bool {
	if api != protocol.ApiVersions || kafka == Closed || ours == Closed {
		return kafka == ours
	}
	all := strings.Fields(kafka)
	for i, w := range strings.Fields(ours) {
		if at := slices.Index(all, w); at < 0 || i == 0 && at > 0 {
			return false
		}
	}
	return !slices.ContainsFunc(all, func(w string) bool {
		return !strings.Contains(w, ".") && !slices.Contains(strings.Fields(ours), w)
	})
}
