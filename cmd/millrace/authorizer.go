package main

import (
	"slices"
	"strings"

	"millrace/engine"
	"millrace/raftmeta/configdef"
)

// Kafka's names. The last two are its authorizer's, and so not among the configs that a broker describes.
const (
	setAuthorizer = "authorizer.class.name"
	setSuperUsers = "super.users"
	setIfNoACL    = "allow.everyone.if.no.acl.found"
)

// authorizer turns authorization on if it is asked for, or if other machines can connect and nobody has said that
// they may do as they like.
func (s settings) authorizer(o *options, insecure bool) error {
	a := &o.engine.Authorizer
	exposed := slices.ContainsFunc(o.engine.Listeners, func(l engine.Listener) bool { return !l.Loopback })
	if exposed && !insecure && s.text(setAuthorizer, "") == "" {
		s.add(map[string]string{setAuthorizer: configdef.StandardAuthorizer}, "a listener beyond loopback")
	}
	for user := range strings.SplitSeq(s.text(setSuperUsers, ""), ";") {
		if user = strings.TrimSpace(user); strings.Contains(user, ":") {
			a.SuperUsers = append(a.SuperUsers, user)
		} else if user != "" {
			return s.refuse(setSuperUsers, "want principals like User:%s, separated by semicolons", user)
		}
	}
	if err := boolean(s, setIfNoACL, &a.AllowIfNoACL); err != nil {
		return err
	}
	a.On = s.text(setAuthorizer, "") != ""
	for _, name := range []string{setSuperUsers, setIfNoACL} {
		switch {
		case a.On || s.text(name, "") == "" || name == setIfNoACL && a.AllowIfNoACL:
		case insecure:
			o.unkept = append(o.unkept, configdef.Promise{Name: name, What: "ACLs say who may do what"})
		default:
			return s.refuse(name, "without an authorizer everybody may do everything: set %s=%s",
				setAuthorizer, configdef.StandardAuthorizer)
		}
	}
	return nil
}
