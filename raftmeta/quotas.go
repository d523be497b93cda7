package raftmeta

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// QuotaKind says what a part of an entity stands for.
type QuotaKind uint8

// The kinds.
const (
	QuotaAbsent  QuotaKind = iota // the entity has no such part
	QuotaDefault                  // every name that has no quota of its own
	QuotaNamed
)

// QuotaName is one part of an entity. Name is empty unless Kind is QuotaNamed.
type QuotaName struct {
	Kind QuotaKind
	Name string
}

// QuotaEntity is whom quotas are for (KIP-546).
type QuotaEntity struct{ User, ClientID, IP QuotaName }

// QuotaValue is one limit, under Kafka's name for it.
type QuotaValue struct {
	Key   string
	Value float64
}

// Quota is the limits of one entity: at least one, sorted by key. Shared: do not write.
type Quota struct {
	Entity QuotaEntity
	Values []QuotaValue
}

// Quotas is those of all entities. It never changes.
type Quotas struct{ all hamt[QuotaEntity, *Quota] }

var noQuotas = &Quotas{}

// Quotas is never nil, and the same pointer until a command about them is applied.
func (m *Image) Quotas() *Quotas { return m.quotas }

// Len is the number of entities.
func (s *Quotas) Len() int { return s.all.len() }

// Get finds one limit of exactly that entity.
func (s *Quotas) Get(e QuotaEntity, key string) (float64, bool) {
	if q, has := s.all.get(e); has {
		for _, v := range q.Values {
			if v.Key == key {
				return v.Value, true
			}
		}
	}
	return 0, false
}

// List is all of them, sorted by user, client id and address.
func (s *Quotas) List() []*Quota {
	list := make([]*Quota, 0, s.Len())
	s.all.each(func(_ QuotaEntity, q *Quota) { list = append(list, q) })
	by := func(a, b QuotaName) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name)) }
	slices.SortFunc(list, func(x, y *Quota) int {
		a, b := &x.Entity, &y.Entity
		return cmp.Or(by(a.User, b.User), by(a.ClientID, b.ClientID), by(a.IP, b.IP))
	})
	return list
}

// QuotaEdit removes limits of an entity, and then sets others.
type QuotaEdit struct {
	Entity QuotaEntity
	Remove []string
	Set    []QuotaValue
}

// AlterQuotas changes quotas; entities, keys and values were validated by the proposer. No item fails.
type AlterQuotas struct{ Edits []QuotaEdit }

func (c AlterQuotas) apply(b *builder) Outcome {
	all := b.m.quotas.all
	for _, e := range c.Edits {
		var values []QuotaValue
		if old, has := all.get(e.Entity); has {
			values = slices.DeleteFunc(slices.Clone(old.Values),
				func(v QuotaValue) bool { return slices.Contains(e.Remove, v.Key) })
		}
		for _, set := range e.Set {
			values = append(slices.DeleteFunc(values, func(v QuotaValue) bool { return v.Key == set.Key }), set)
		}
		if len(values) == 0 {
			all = all.delete(e.Entity)
			continue
		}
		slices.SortFunc(values, func(a, b QuotaValue) int { return strings.Compare(a.Key, b.Key) })
		all = all.set(e.Entity, &Quota{e.Entity, values})
	}
	b.m.quotas = &Quotas{all}
	return Outcome{Items: make([]Item, len(c.Edits))}
}

func (c AlterQuotas) appendBody(b []byte) []byte {
	return putMany(b, c.Edits, func(b []byte, e QuotaEdit) []byte {
		for _, n := range []QuotaName{e.Entity.User, e.Entity.ClientID, e.Entity.IP} {
			b = putStr(append(b, byte(n.Kind)), n.Name)
		}
		return putMany(putMany(b, e.Remove, putStr), e.Set, func(b []byte, v QuotaValue) []byte {
			return putUvarint(putStr(b, v.Key), math.Float64bits(v.Value))
		})
	})
}

func readQuotaEdit(r *reader) QuotaEdit {
	return QuotaEdit{QuotaEntity{readQuotaName(r), readQuotaName(r), readQuotaName(r)}, many(r, 1, (*reader).str),
		many(r, 2, func(r *reader) QuotaValue { return QuotaValue{r.str(), math.Float64frombits(r.uvarint())} })}
}

func readQuotaName(r *reader) QuotaName {
	n := QuotaName{QuotaKind(r.u8()), r.str()}
	if n.Kind > QuotaNamed {
		r.fail("kind of a quota entity unknown")
	}
	return n
}
