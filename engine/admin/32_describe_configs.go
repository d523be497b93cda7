package admin

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/configdef"
)

// An answer has room for all topics, and for so many configs beside: any name is that of a group, and a request of a
// megabyte could ask for a gigabyte.
const (
	rowsOfTopic = 64
	spareRows   = 200_000
)

// DescribeConfigs tells what configs are in force, and why.
func (k *Cluster) DescribeConfigs(rq *request.Request, req *kmsg.DescribeConfigsRequest) {
	img, configs := k.core.Image(), k.Configs.Clone() // a helper may answer
	size := len(req.Resources) * request.Many / 10    // each is some ten µs of work
	rq.AnswerFrom(size, func() kmsg.Response {
		resp := kmsg.NewPtrDescribeConfigsResponse()
		rows, most := 0, spareRows+rowsOfTopic*img.TopicCount()
		for i := range req.Resources {
			r := &req.Resources[i]
			ask := configdef.Ask{
				Resource: resourceOf(r.ResourceType, r.ResourceName), Names: r.ConfigNames,
				Synonyms: req.IncludeSynonyms, Docs: req.IncludeDocumentation,
			}
			if len(ask.Names) == 0 {
				ask.Names = nil // Kafka's answer to an empty list is everything
			}
			rr := kmsg.NewDescribeConfigsResponseResource()
			rr.ResourceType, rr.ResourceName = r.ResourceType, r.ResourceName
			entries, it := configs.Describe(img, ask)
			if rows += len(entries); rows > most && it.Code == protocol.None {
				it = raftmeta.Item{Code: protocol.MessageTooLarge, Message: "Ask for fewer resources at a time."}
			}
			if slices.ContainsFunc(entries, tooLong) {
				it = raftmeta.Item{Code: protocol.InvalidConfig, Message: "A value is longer than 32767 bytes."}
			}
			rr.ErrorCode, rr.ErrorMessage = int16(it.Code), &it.Message
			if it.Code == protocol.None {
				rr.Configs = configRows(entries)
			}
			resp.Resources = append(resp.Resources, rr)
		}
		return resp
	})
}

// tooLong says that no answer can carry a value. No request may make such a one, but appends that are proposed at the
// same time are each checked without the others, and a broker's file can have it.
func tooLong(e configdef.Entry) bool {
	long := func(v *string) bool { return v != nil && len(*v) > protocol.MaxString }
	return long(e.Value) || slices.ContainsFunc(e.Synonyms, func(s configdef.Synonym) bool { return long(s.Value) })
}

func configRows(entries []configdef.Entry) []kmsg.DescribeConfigsResponseResourceConfig {
	rows := make([]kmsg.DescribeConfigsResponseResourceConfig, 0, len(entries))
	for i := range entries {
		e := &entries[i]
		row := kmsg.NewDescribeConfigsResponseResourceConfig()
		row.Name, row.Value, row.ReadOnly = e.Name, e.Value, e.ReadOnly
		row.Source, row.IsSensitive = kmsg.ConfigSource(e.Source), e.Sensitive
		row.ConfigType = kmsg.ConfigType(e.Type)
		if e.Doc != "" {
			row.Documentation = &e.Doc
		}
		for _, s := range e.Synonyms {
			syn := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
			syn.Name, syn.Value, syn.Source = s.Name, s.Value, kmsg.ConfigSource(s.Source)
			row.ConfigSynonyms = append(row.ConfigSynonyms, syn)
		}
		rows = append(rows, row)
	}
	return rows
}
