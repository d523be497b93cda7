package raftmeta

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"millrace/protocol"
	"millrace/raftmeta/acl"
)

var (
	alice       = Credential{ScramUser{"alice", ScramSHA512}, 4096, "salt", "stored", "server"}
	aliceAnyApp = QuotaEntity{User: QuotaName{QuotaNamed, "alice"}, ClientID: QuotaName{Kind: QuotaDefault}}
)

func reads(topic string) acl.Binding {
	return acl.Binding{Pattern: acl.Pattern{Type: acl.Topic, Name: topic, Kind: acl.Literal},
		Entry: acl.Entry{Principal: "User:alice", Host: "*", Operation: acl.Read, Permission: acl.Allow}}
}

func restored(t *testing.T, m *Image) *Image {
	t.Helper()
	m, err := DecodeImage(EncodeImage(m))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestEmptyBrokersNeedTheirLevel(t *testing.T) {
	for level := range int16(EmptyRules + 1) {
		m, _ := Suppose(Empty(), SetFeatures{[]Feature{{Rules, level}}})
		if m.Admits(Register{}) != nil || (m.Admits(Register{Empty: true}) == nil) != (level == EmptyRules) {
			t.Errorf("at level %d", level)
		}
	}
}

func TestOnlyWhatIsUsedNeedsTheNewSnapshot(t *testing.T) {
	for _, pair := range [][2]Command{
		{CreateACLs{[]acl.Binding{reads("a")}}, DeleteACLs{[]acl.Filter{acl.Everything()}}},
		{AlterScram{Put: []Credential{alice}, Decoy: [16]byte{1}}, AlterScram{Drop: []ScramUser{alice.ScramUser}}},
		{AlterQuotas{[]QuotaEdit{{aliceAnyApp, nil, []QuotaValue{{"k", 1}}}}}, AlterQuotas{[]QuotaEdit{{aliceAnyApp, []string{"k"}, nil}}}},
	} {
		for level, version := range []byte{1, 2, 2} {
			m, _ := Suppose(Empty(), SetFeatures{[]Feature{{Rules, int16(level)}}})
			for i, want := range []byte{3, version} {
				if err := m.Admits(pair[i]); errors.Is(err, ErrLevel) != (level == 1) {
					t.Errorf("%T at level %d: %v", pair[i], level, err)
				}
				if m, _ = Suppose(restored(t, m), pair[i]); EncodeImage(m)[4] != want {
					t.Errorf("%v at level %d: version %d", pair[i], level, EncodeImage(m)[4])
				}
			}
		}
	}
}

func TestAccessOutlivesSnapshotsAndOtherCommands(t *testing.T) {
	m := restored(t, rich(t))
	c, _ := m.Credentials().Get("alice", ScramSHA512)
	rate, _ := m.Quotas().Get(aliceAnyApp, "rate")
	if c != alice || m.Credentials().Decoy() != [16]byte{7} || rate != 1.5 || !slices.Equal(m.ACLs().Select(acl.Everything()), []acl.Binding{reads("b")}) {
		t.Error(c, rate, m.ACLs().Select(acl.Everything()))
	}
	if next, _ := Suppose(m, AllocateProducerIDs{1}); next.ACLs() != m.ACLs() || next.Credentials() != m.Credentials() || next.Quotas() != m.Quotas() {
		t.Error("what has not changed has another pointer")
	}
}

func TestBootstrapCountsOnce(t *testing.T) {
	first, drop := AlterScram{Put: []Credential{alice}, Bootstrap: true}, AlterScram{Drop: []ScramUser{alice.ScramUser}}
	m, _ := Suppose(Empty(), first)
	m, out := Suppose(m, drop)
	m, again := Suppose(restored(t, m), first)
	if out.Code() != protocol.None || again.Code() != protocol.None || Check(m, drop).Code() != protocol.ResourceNotFound {
		t.Error(out, again, m.Credentials().List())
	}
	newer := alice
	newer.Salt = "pepper"
	m, _ = Suppose(Empty(), AlterScram{Put: []Credential{newer}})
	if m, _ = Suppose(m, first); m.Credentials().List()[0] != newer {
		t.Error("a password was replaced")
	}
}

func TestDeleteACLs(t *testing.T) {
	var all []acl.Binding
	for i := range MaxACLChanges + 1 {
		all = append(all, reads(fmt.Sprint(i)))
	}
	m, _ := Suppose(Empty(), CreateACLs{all})
	if next, out := Suppose(m, DeleteACLs{[]acl.Filter{acl.Everything()}}); out.Code() != protocol.InvalidRequest || next.ACLs() != m.ACLs() {
		t.Error("too many:", out.Code())
	}
	m, out := Suppose(m, DeleteACLs{[]acl.Filter{{Binding: all[1]}, {Binding: reads("x")}, {Binding: all[1]}}})
	if !reflect.DeepEqual(out.Removed, [][]acl.Binding{all[1:2], nil, all[1:2]}) || m.ACLs().Len() != MaxACLChanges {
		t.Error(out, m.ACLs().Len())
	}
}
