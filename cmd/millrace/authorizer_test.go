package main

import (
	"fmt"
	"strings"
	"testing"

	"millrace/engine"
	"millrace/raftmeta/configdef"
)

func TestAuthorizerSettings(t *testing.T) {
	const on = setAuthorizer + "=" + configdef.StandardAuthorizer
	for _, c := range []struct {
		exposed, insecure bool
		words             []string
		want              string
	}{
		{false, false, nil, "{false [] false}"},
		{true, false, nil, "{true [] false}"},
		{true, false, []string{setAuthorizer + "="}, "{true [] false}"},
		{true, true, nil, "{false [] false}"},
		{true, true, []string{on, setIfNoACL + "=true"}, "{true [] true}"},
		{false, false, []string{on, "super.users=User:CN=a,O=b; User:c;"}, "{true [User:CN=a,O=b User:c] false}"},
		{false, false, []string{on, "super.users=admin"}, "like User:admin"},
		{false, false, []string{"super.users=User:a"}, "set " + on},
		{false, false, []string{setIfNoACL + "=false"}, "set " + on},
		{false, false, []string{setIfNoACL + "=true"}, "{false [] true}"},
	} {
		o := &options{engine: engine.Config{Listeners: []engine.Listener{{Loopback: true}, {Loopback: !c.exposed}}}}
		err := given(c.words...).authorizer(o, c.insecure)
		if got := fmt.Sprint(o.engine.Authorizer); err == nil && got != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %s, %v", c, got, err)
		}
	}
}
