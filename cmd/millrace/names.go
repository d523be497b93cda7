package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"

	"millrace/internal/cli"
	"millrace/raftmeta/configdef"
)

// remarks are what there is to say about names that were taken and change nothing.
type remarks struct {
	idle  []string // known, and nothing here depends on them
	aside []string // variables of the environment that are no settings
}

// warn says once what was taken without effect, and of each promise that it is not kept.
func (o *options) warn(log *slog.Logger, said remarks) {
	if idle := slices.Compact(slices.Sorted(slices.Values(append(said.idle, o.idle...)))); len(idle) > 0 {
		log.Warn("accepted without effect here", "settings", strings.Join(idle, " "))
	}
	if len(said.aside) > 0 {
		log.Warn("variables that are no settings are left aside", "variables", strings.Join(said.aside, " "))
	}
	if a := o.engine.Authorizer; a.On && len(a.SuperUsers) == 0 && !a.AllowIfNoACL {
		log.Warn("all is denied that no ACL allows, and there is no super user to make one", "setting", setSuperUsers)
	}
	for _, p := range o.unkept {
		log.Warn("this setting's promise is not kept", "setting", p.Name, "promise", p.What, "allowed by", setInsecure)
	}
}

// promises refuses settings that ask for a safety which is not there, or, when that is
// allowed, gives them back for warnings.
func (s settings) promises(o *options, insecure bool) ([]configdef.Promise, error) {
	list := slices.DeleteFunc(configdef.Promises(s.split()), o.kept)
	if s.text(setPeers, "") == "" {
		list = append(list, configdef.Replicas(s.split())...)
	}
	if s.text(setDurability, "") == "write" {
		list = append(list, configdef.Flushes(s.split())...)
	}
	list = slices.DeleteFunc(list, func(p configdef.Promise) bool { return s.keeps(o, p.Name) })
	if insecure || len(list) == 0 {
		return list, nil
	}
	var b strings.Builder
	for _, p := range list {
		fmt.Fprintf(&b, "%s (%s) promises that %s: this is not done here.\n", p.Name, s[p.Name].origin, p.What)
	}
	return nil, cli.Usage("%sLeave it out; or do without that safety, with --set %s=true "+
		"(KAFKA_ALLOW_INSECURE=true in a container)", b.String(), setInsecure)
}

// readProperties reads a file of server properties.
func readProperties(name string) (map[string]string, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, cli.Usage("--config: %w", err)
	}
	defer f.Close()
	values, err := configdef.LoadProperties(f)
	if err != nil {
		return nil, cli.Usage("--config %s: %w", name, err)
	}
	return values, nil
}

// provided is a value that Kafka would ask a class for: ${provider:path:key}.
var provided = regexp.MustCompile(`\$\{[^}:]+:[^}]*\}`)

// nameLike is what a line of base64 is not.
var nameLike = regexp.MustCompile(`\.|^[a-z_-]+$|^[A-Z_-]+$`)

// checkNames refuses names that neither Kafka nor this program knows and values that
// Kafka refuses, all of them at once. idle are names that are known and change nothing.
func (s settings) checkNames() (idle []string, err error) {
	var faults []string
	for _, name := range s.names() {
		if own[name] {
			continue
		}
		if provided.MatchString(s[name].value) && s.text("config.providers", "") != "" {
			faults = append(faults, fmt.Sprintf("%s (%s): its value is to come from one of config.providers, "+
				"which are not there: write the value itself", name, s[name].origin))
			continue
		}
		none, err := configdef.CheckStatic(map[string]string{name: s[name].value})
		for _, i := range none {
			idle = append(idle, i.Name)
		}
		switch {
		case errors.Is(err, configdef.ErrUnknownName) && !nameLike.MatchString(name):
			faults = append(faults, fmt.Sprintf("a line (%s) is no setting, and not shown: it may be part of a "+
				"secret. A value that goes on in the next line needs a backslash", s[name].origin))
		case errors.Is(err, configdef.ErrUnknownName):
			why := strings.TrimPrefix(err.Error(), "configdef: "+name+": ")
			faults = append(faults, fmt.Sprintf("%s (%s): %s", name, s[name].origin, why))
		case err != nil:
			why := strings.TrimPrefix(err.Error(), "configdef: ")
			faults = append(faults, fmt.Sprintf("%s=%s (%s): %s", name, s.shown(name), s[name].origin, why))
		}
	}
	if len(faults) > 0 {
		return nil, cli.Usage("%s", strings.Join(slices.Compact(faults), "\n"))
	}
	return idle, nil
}
