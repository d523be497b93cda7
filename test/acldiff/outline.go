package main

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

var (
	// telling are the fields that are compared where nothing is refused; of bulky ones, whether they have anything.
	telling = regexp.MustCompile(`^(Topic|TopicID|Partition|Group|GroupID|Key|TransactionalID|ResourceName|Offset|` +
		`NumPartitions|StatusDetail)$|ErrorCode$|AuthorizedOperations$`)
	bulky   = []string{"Configs", "RecordBatches", "Records", "Members", "ActiveProducers", "Dirs", "ConfigResources"}
	ignored = []string{"Version", "ThrottleMillis", "UnknownTags"}

	denial  = regexp.MustCompile(`[A-Z_]+_AUTHORIZATION_FAILED`)
	refusal = regexp.MustCompile(`[^{}]*_AUTHORIZATION_FAILED[^{}]*`) // with the fields around it
	// Kafka's words about the cluster have a dump of its own objects.
	dump = regexp.MustCompile(`(?s)^Request .* (is not authorized|needs \w+ permission)\.$`)
)

// outline is what authorization decides of an answer: every field of a refusal and of an answer about ACLs, and of
// the rest names, codes, offsets and operations. A verdict is its refusals alone.
func outline(resp kmsg.Response, prefix string, verdict bool) string {
	key := protocol.Key(resp.Key())
	text := show(reflect.ValueOf(resp), prefix, key >= protocol.DescribeAcls && key <= protocol.DeleteAcls)
	if verdict {
		return fmt.Sprint(refusal.FindAllString(text, -1))
	}
	return text
}

func show(v reflect.Value, prefix string, whole bool) string {
	switch v.Kind() {
	case reflect.Pointer:
		return show(v.Elem(), prefix, whole)
	case reflect.Struct:
		return showStruct(v, prefix, whole)
	case reflect.Array:
		return "ID"
	case reflect.String:
		text := dump.ReplaceAllString(v.String(), protocol.ClusterAuthorizationFailed.Message())
		return `"` + strings.ReplaceAll(text, prefix, "@") + `"`
	case reflect.Slice:
		var items []string
		for i := range v.Len() { // but for those of earlier grants, and the brokers' own
			item := show(v.Index(i), prefix, whole)
			if !strings.Contains(item, `"zacl`) && !strings.Contains(item, `"__`) {
				items = append(items, item)
			}
		}
		slices.Sort(items) // Kafka's order is that of its hash maps
		return "[" + strings.Join(items, " ") + "]"
	}
	return fmt.Sprint(v)
}

func showStruct(v reflect.Value, prefix string, whole bool) string {
	if code := v.FieldByName("ErrorCode"); code.IsValid() && denial.MatchString(protocol.Code(code.Int()).String()) {
		whole = true
	}
	var words []string
	for i := range v.NumField() {
		name, f := v.Type().Field(i).Name, v.Field(i)
		nested := (f.Kind() == reflect.Slice || f.Kind() == reflect.Pointer) && f.Type().Elem().Kind() == reflect.Struct
		text := ""
		switch {
		case f.IsZero() || slices.Contains(ignored, name):
		case strings.HasSuffix(name, "ErrorCode"):
			text = protocol.Code(f.Int()).String()
		case !whole && slices.Contains(bulky, name):
			if f.Len() > 0 {
				text = "SOME"
			}
		case whole || nested || telling.MatchString(name):
			if text = show(f, prefix, whole); !whole && strings.Trim(text, "[]{} ") == "" {
				text = ""
			}
		}
		if text != "" {
			words = append(words, name+"="+text)
		}
	}
	return "{" + strings.Join(words, " ") + "}"
}
