package broker

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/raftmeta/configdef"
)

// What a super user grants holds after a kill, when it is no super user any more.
func TestACLsOutliveTheProcess(t *testing.T) {
	for _, io := range []string{"uring", "epoll"} {
		args := []string{"--io", io, "--set", "authorizer.class.name=" + configdef.StandardAuthorizer}
		p := Start(t, "", append(args, "--set", "super.users=User:ANONYMOUS")...)
		connect := func() (*kgo.Client, *kadm.Client) {
			cl, err := kgo.NewClient(kgo.SeedBrokers(p.Addr))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(cl.Close)
			return cl, kadm.NewClient(cl)
		}
		writes := func(prefixes ...string) *kadm.ACLBuilder {
			return kadm.NewACLs().Allow("User:ANONYMOUS").AllowHosts("127.0.0.1").Topics(prefixes...).
				ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpWrite)
		}
		_, adm := connect()
		_, err1 := adm.CreateTopics(t.Context(), 1, 1, nil, "orders", "salaries")
		_, err2 := adm.CreateACLs(t.Context(), writes("ord", "sal"))
		gone, err3 := adm.DeleteACLs(t.Context(), writes("sal"))
		left, err4 := adm.DescribeACLs(t.Context(), writes())
		if err := errors.Join(err1, err2, err3, err4); err != nil || len(gone[0].Deleted) != 1 || len(left[0].Described) != 1 {
			t.Fatal(err, gone, left)
		}
		p = p.Again(t, true, args...)
		cl, _ := connect()
		for topic, want := range map[string]error{"orders": nil, "salaries": kerr.TopicAuthorizationFailed} {
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr(); !errors.Is(err, want) {
				t.Errorf("%s, %s: %v", io, topic, err)
			}
		}
		if p.Stop(t); !strings.Contains(p.Log(), "operation=DESCRIBE resource=TOPIC name=salaries") {
			t.Error("the denial is not in the log")
		}
	}
}

// Tools of Kafka 4.4 offer subnets (KIP-1276). Whoever denies one has to hear that it is not done.
func TestNoACLForASubnet(t *testing.T) {
	p := Start(t, "", "--set", "authorizer.class.name="+configdef.StandardAuthorizer,
		"--set", "super.users=User:ANONYMOUS")
	cl, err := kgo.NewClient(kgo.SeedBrokers(p.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	want := map[string]error{"10.0.0.0/8": kerr.UnsupportedVersion, "fe80::/10": kerr.UnsupportedVersion, "::1": nil}
	denials := func(hosts ...string) *kadm.ACLBuilder {
		return kadm.NewACLs().Deny("User:*").DenyHosts(hosts...).Topics("salaries").
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll)
	}
	made, err := adm.CreateACLs(t.Context(), denials(slices.Collect(maps.Keys(want))...))
	if err != nil || len(made) != len(want) {
		t.Fatal(err, made)
	}
	for _, m := range made {
		if !errors.Is(m.Err, want[m.Host]) {
			t.Errorf("%s: %v", m.Host, m.Err)
		}
	}
	if left, err := adm.DescribeACLs(t.Context(), denials()); err != nil || len(left[0].Described) != 1 {
		t.Error(err, left)
	}
}

// The broker would look empty, and have the only replicas of such a topic.
func TestNoDrainBesideAHiddenTopic(t *testing.T) {
	c := planTrio(t)
	c.Settings["authorizer.class.name"], c.Settings["allow.everyone.if.no.acl.found"] = configdef.StandardAuthorizer, "true"
	c.start().spread("hr")
	c.do("acl create --deny-principal ANONYMOUS --operation all --topic hr")
	await(t, "the denial", func() bool { m, err := c.Nodes[0].Metadata(); return err == nil && len(m.Topics) == 0 })
	await(t, "the refusal", func() bool {
		code, _, errs := c.try("cluster drain 3")
		return code == 1 && strings.Contains(errs, "hr is hidden")
	})
}
