package admin

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/quota"
	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
)

// Types of entities, in the order in which Kafka prints them.
const clientEntity, ipEntity, userEntity = "client-id", "ip", "user"

var entityTypes = []string{clientEntity, ipEntity, userEntity}

// partOf is nil for a type that there is not.
func partOf(e *raftmeta.QuotaEntity, typ string) *raftmeta.QuotaName {
	switch typ {
	case userEntity:
		return &e.User
	case clientEntity:
		return &e.ClientID
	case ipEntity:
		return &e.IP
	}
	return nil
}

func quotaName(name *string) raftmeta.QuotaName {
	if name == nil {
		return raftmeta.QuotaName{Kind: raftmeta.QuotaDefault}
	}
	return raftmeta.QuotaName{Kind: raftmeta.QuotaNamed, Name: *name}
}

// badQuota refuses. What it quotes of the client is cut: an answer's strings are no longer than a request's.
func badQuota(format string, quoted ...string) raftmeta.Item {
	args := make([]any, len(quoted))
	for i, s := range quoted {
		args[i] = request.Short(s)
	}
	return raftmeta.Item{Code: protocol.InvalidRequest, Message: fmt.Sprintf(format, args...)}
}

// DescribeClientQuotas lists the entities that a filter matches, with their limits (KIP-546).
func (k *Cluster) DescribeClientQuotas(rq *request.Request, req *kmsg.DescribeClientQuotasRequest) {
	resp, all := kmsg.NewPtrDescribeClientQuotasResponse(), k.core.Image().Quotas()
	if it := checkQuotaFilter(req.Components); it.Code != protocol.None {
		resp.ErrorCode, resp.ErrorMessage = errorOf(it)
		rq.Answer(resp)
		return
	}
	rq.AnswerFrom(all.Len(), func() kmsg.Response {
		resp.ErrorMessage, resp.Entries = new(""), []kmsg.DescribeClientQuotasResponseEntry{}
		for _, q := range all.List() {
			misses := func(c kmsg.DescribeClientQuotasRequestComponent) bool {
				p := *partOf(&q.Entity, c.EntityType)
				return p.Kind == raftmeta.QuotaAbsent ||
					c.MatchType != kmsg.QuotasMatchTypeAny && p != quotaName(c.Match)
			}
			if slices.ContainsFunc(req.Components, misses) {
				continue
			}
			if row := quotaRow(q); !req.Strict || len(row.Entity) == len(req.Components) {
				resp.Entries = append(resp.Entries, row)
			}
		}
		return resp
	})
}

func quotaRow(q *raftmeta.Quota) (row kmsg.DescribeClientQuotasResponseEntry) {
	for _, typ := range entityTypes {
		if p := partOf(&q.Entity, typ); p.Kind != raftmeta.QuotaAbsent {
			row.Entity = append(row.Entity,
				kmsg.DescribeClientQuotasResponseEntryEntity{Type: typ, Name: Nullable(p.Name)})
		}
	}
	for _, v := range q.Values {
		row.Values = append(row.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: v.Key, Value: v.Value})
	}
	return row
}

func checkQuotaFilter(filter []kmsg.DescribeClientQuotasRequestComponent) raftmeta.Item {
	seen := map[string]bool{}
	for _, c := range filter {
		switch {
		case c.EntityType == "":
			return badQuota("Invalid empty entity type.")
		case seen[c.EntityType]:
			return badQuota("Entity type %s cannot appear more than once in the filter.", c.EntityType)
		case !slices.Contains(entityTypes, c.EntityType):
			return raftmeta.Item{Code: protocol.UnsupportedVersion,
				Message: "Unsupported entity type " + request.Short(c.EntityType)}
		case c.MatchType == kmsg.QuotasMatchTypeExact && c.Match == nil:
			return badQuota("Request specified MATCH_TYPE_EXACT, but set match string to null.")
		case c.MatchType == kmsg.QuotasMatchTypeDefault && c.Match != nil:
			return badQuota("Request specified MATCH_TYPE_DEFAULT, but also specified a match string.")
		case c.MatchType == kmsg.QuotasMatchTypeAny && c.Match != nil:
			return badQuota("Request specified MATCH_TYPE_SPECIFIED, but also specified a match string.")
		case c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny:
			return badQuota("Unknown match type %s", fmt.Sprint(int8(c.MatchType)))
		}
		seen[c.EntityType] = true
	}
	if seen[ipEntity] && len(seen) > 1 {
		return badQuota("Invalid entity filter component combination. IP filter component should not be used with " +
			"user or clientId filter component.")
	}
	return raftmeta.Item{}
}

// entityParts is an entity as a request has it.
type entityParts = []kmsg.AlterClientQuotasRequestEntryEntity

// AlterClientQuotas sets and removes limits: of each entity all that are asked for, or none.
func (k *Cluster) AlterClientQuotas(rq *request.Request, req *kmsg.AlterClientQuotasRequest) {
	resp := kmsg.NewPtrAlterClientQuotasResponse()
	for i := range req.Entries {
		req.Entries[i].Entity = distinctParts(req.Entries[i].Entity)
	}
	var cmd raftmeta.AlterQuotas
	var at []int // places of cmd's edits in the answer
	var answered []kmsg.AlterClientQuotasRequestEntry
	key := func(e *kmsg.AlterClientQuotasRequestEntry) string { return entityText(e.Entity, "%q") }
	for e, again := range once(req.Entries, key) {
		edit, it := planQuota(e, again)
		var row kmsg.AlterClientQuotasResponseEntry
		for _, p := range e.Entity {
			row.Entity = append(row.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: p.Type, Name: p.Name})
		}
		if row.ErrorCode, row.ErrorMessage = errorOf(it); it.Code == protocol.None {
			cmd.Edits, at = append(cmd.Edits, edit), append(at, len(resp.Entries))
		}
		resp.Entries, answered = append(resp.Entries, row), append(answered, *e)
	}
	req.Entries = answered // the log tells of both side by side
	k.decide(cmd, len(at), req.ValidateOnly, func(_ *raftmeta.Image, i int, it raftmeta.Item) {
		resp.Entries[at[i]].ErrorCode, resp.Entries[at[i]].ErrorMessage = errorOf(it)
	}, func() { rq.Answer(resp) })
}

// distinctParts sorts them by type. Of several of one type the last counts, as in Kafka.
func distinctParts(parts entityParts) entityParts {
	slices.Reverse(parts)
	slices.SortStableFunc(parts, func(a, b kmsg.AlterClientQuotasRequestEntryEntity) int {
		return strings.Compare(a.Type, b.Type)
	})
	return slices.CompactFunc(parts, func(a, b kmsg.AlterClientQuotasRequestEntryEntity) bool {
		return a.Type == b.Type
	})
}

// entityText is Kafka's, with types and names printed by a verb of fmt.
func entityText(parts entityParts, verb string) string {
	words := make([]string, len(parts))
	for i, p := range parts {
		if words[i] = fmt.Sprintf(verb+"=null", p.Type); p.Name != nil {
			words[i] = fmt.Sprintf(verb+"="+verb, p.Type, *p.Name)
		}
	}
	return "ClientQuotaEntity(entries={" + strings.Join(words, ", ") + "})"
}

func planQuota(e *kmsg.AlterClientQuotasRequestEntry, again bool) (edit raftmeta.QuotaEdit, it raftmeta.Item) {
	for _, twice := range once(e.Ops, func(op *kmsg.AlterClientQuotasRequestEntryOp) string { return op.Key }) {
		again = again || twice // Kafka has the same words for both
	}
	if again {
		return edit, badQuota("Ignoring duplicate entity %s", entityText(e.Entity, "%s"))
	}
	if edit.Entity, it = quotaEntity(e.Entity); it.Code != protocol.None {
		return edit, it
	}
	keys := quota.Keys[:]
	if edit.Entity.IP.Kind != raftmeta.QuotaAbsent {
		keys = []string{quota.ConnectionsKey}
	}
	for _, op := range e.Ops {
		switch known := slices.Contains(keys, op.Key); {
		case op.Remove && known:
			edit.Remove = append(edit.Remove, op.Key)
		case op.Remove:
		case !known:
			return edit, badQuota("Invalid configuration key %s", op.Key)
		default:
			if it = checkQuotaValue(op.Key, op.Value); it.Code != protocol.None {
				return edit, it
			}
			edit.Set = append(edit.Set, raftmeta.QuotaValue{Key: op.Key, Value: op.Value})
		}
	}
	return edit, it
}

func quotaEntity(parts entityParts) (e raftmeta.QuotaEntity, it raftmeta.Item) {
	for _, p := range parts {
		to := partOf(&e, p.Type)
		switch {
		case to == nil:
			return e, badQuota("Unhandled client quota entity type: %s", p.Type)
		case p.Name != nil && *p.Name == "":
			return e, badQuota("Empty %s not supported", p.Type)
		}
		*to = quotaName(p.Name)
	}
	switch _, valid := quota.ParseAddress(e.IP.Name); {
	case len(parts) == 0:
		it = badQuota("Invalid empty client quota entity")
	case e.IP.Kind != raftmeta.QuotaAbsent && len(parts) > 1:
		it = badQuota("Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId") // sic
	case e.IP.Kind == raftmeta.QuotaNamed && !valid:
		it = badQuota("%s is not a valid IP or resolvable host.", e.IP.Name)
	}
	return e, it
}

func checkQuotaValue(key string, v float64) raftmeta.Item {
	const epsilon = 1e-6
	switch {
	case v <= 0 || math.IsNaN(v):
		return badQuota("Quota %s must be greater than 0", key)
	case key == quota.Keys[quota.Time] || key == quota.Keys[quota.Mutations]:
	case key == quota.ConnectionsKey && v > math.MaxInt32:
		return badQuota("Proposed value for %s is too large for an INT.", key)
	case v > math.MaxInt64:
		return badQuota("Proposed value for %s is too large for a LONG.", key)
	case v < 1 || math.Mod(v, 1) > epsilon:
		return badQuota("%s cannot be a fractional value.", key)
	}
	return raftmeta.Item{}
}
