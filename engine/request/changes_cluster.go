package request

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (rq *Request) tellQuotas(req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse) {
	if req.ValidateOnly {
		return
	}
	for i, e := range resp.Entries {
		entity, limits := new(items), new(items)
		for _, p := range e.Entity {
			name := "(default)"
			if p.Name != nil {
				name = Short(*p.Name)
			}
			entity.add(Short(p.Type) + "=" + name)
		}
		for _, op := range req.Entries[i].Ops {
			value := "(none)"
			if !op.Remove {
				value = strconv.FormatFloat(op.Value, 'f', -1, 64)
			}
			limits.add(Short(op.Key) + "=" + value)
		}
		rq.tell(outcome{"quotas altered", "quotas not altered", e.ErrorCode, e.ErrorMessage,
			[]any{"entity", entity.String(), "quotas", limits.String()}})
	}
}
