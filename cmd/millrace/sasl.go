package main

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"millrace/engine"
	"millrace/engine/sasl"
	"millrace/engine/sasl/scram"
	"millrace/internal/cli"
	"millrace/internal/jaas"
	"millrace/internal/mutant"
	"millrace/internal/oauth"
	"millrace/internal/secret"
	"millrace/raftmeta"
	"millrace/raftmeta/configdef"
)

const (
	setFirstUser     = "bootstrap.user"
	setFirstPassword = "bootstrap.password.file"
	setGuests        = "max.connections.unauthenticated"
	setLoginTime     = "connections.max.unauthenticated.ms"
	setNetworks      = oauth.NetworksSetting

	setMechanisms = "sasl.enabled.mechanisms"
	setJAAS       = "sasl.jaas.config"
	mechanisms    = "SCRAM-SHA-512, SCRAM-SHA-256, PLAIN or OAUTHBEARER"
	kafkaSecurity = "org.apache.kafka.common.security."
)

// loginModules are Kafka's for the mechanisms that are served.
var loginModules = map[string]string{
	sasl.Plain: "plain.PlainLoginModule", sasl.OAuthBearer: "oauthbearer.OAuthBearerLoginModule",
	sasl.ScramSHA256: "scram.ScramLoginModule", sasl.ScramSHA512: "scram.ScramLoginModule",
}

// builtIn are the classes of Kafka whose work is done here. Any other would check something that nobody here does.
var builtIn = []string{
	"plain.internals.PlainServerCallbackHandler", "scram.internals.ScramServerCallbackHandler",
	"oauthbearer.OAuthBearerValidatorCallbackHandler", "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
	"oauthbearer.DefaultJwtValidator", "oauthbearer.BrokerJwtValidator",
}

// logins reads how clients prove who they are.
func (s settings) logins(o *options, insecure bool) (err error) {
	c := &o.engine
	for i := range c.Listeners {
		if l := &c.Listeners[i]; l.Authenticates() {
			if l.SASL, err = s.sasl(o, l, insecure); err != nil {
				return err
			}
		}
	}
	return cmp.Or(number(s, setGuests, &c.MaxUnauthenticated, 1, math.MaxInt32),
		number(s, setLoginTime, &c.LoginMillis, 1, math.MaxInt32), s.firstUser(c))
}

// kept says whether a listener keeps the promise of a setting.
func (o *options) kept(p configdef.Promise) bool {
	return p.What == configdef.LogsIn &&
		slices.ContainsFunc(o.engine.Listeners, func(l engine.Listener) bool { return l.Authenticates() })
}

// commaList is the items of a setting.
func (s settings) commaList(name string) (items []string) {
	for item := range strings.SplitSeq(s.text(name, ""), ",") {
		if item = strings.TrimSpace(item); item != "" && !slices.Contains(items, item) {
			items = append(items, item)
		}
	}
	return items
}

func (s settings) sasl(o *options, l *engine.Listener, insecure bool) (*sasl.Listener, error) {
	out, enabled := new(sasl.Listener), s.ofListener(l.Name, "", setMechanisms)
	for _, name := range s.commaList(enabled) {
		switch {
		case name == "GSSAPI":
			return nil, s.refuse(enabled, "Kerberos (GSSAPI) is not served. For identities from a directory use "+
				"OAUTHBEARER or client certificates (ssl.client.auth=required), else SCRAM-SHA-512: "+
				"docs/security/sasl.md")
		case loginModules[name] == "":
			return nil, s.refuse(enabled, "want %s", mechanisms)
		case (name == sasl.Plain || name == sasl.OAuthBearer) && !l.Encrypted() && !insecure:
			return nil, s.refuse(enabled, "%s sends its secret as it is, and listener %s has no TLS: "+
				"use SASL_SSL or SCRAM, or allow it with --set %s=true", name, l.Name, setInsecure)
		}
		of := func(setting string) string { return s.ofListener(l.Name, name, setting) }
		m := sasl.Mechanism{Name: name}
		module, err := s.loginModule(name, of)
		switch {
		case err != nil:
		case name == sasl.Plain:
			out.Users, err = s.plainUsers(of(setJAAS), module)
		case name == sasl.OAuthBearer:
			err = s.bearer(o, out, of, module, insecure)
		}
		err = cmp.Or(err, number(s, of("connections.max.reauth.ms"), &m.ReauthMillis, math.MinInt64, math.MaxInt64))
		if err != nil {
			return nil, err
		}
		out.Mechanisms = append(out.Mechanisms, m)
	}
	if len(out.Mechanisms) == 0 {
		return nil, cli.Usage("listener %s is %s and needs %s: %s. Kafka's default, Kerberos (GSSAPI), is not served",
			l.Name, l.Protocol, setMechanisms, mechanisms)
	}
	out.FailureDelay = 100 * time.Millisecond
	return out, cmp.Or(
		s.span(s.ofListener(l.Name, "", "connection.failed.authentication.delay.ms"), &out.FailureDelay, 0),
		number(s, s.ofListener(l.Name, "", "sasl.server.max.receive.size"), &out.ReceiveMax, 1, math.MaxInt32))
}

// span reads a setting of milliseconds. More than 24 days, as people write for "never", count as so many.
func (s settings) span(name string, dst *time.Duration, least int64) error {
	millis := dst.Milliseconds()
	err := number(s, name, &millis, least, math.MaxInt64)
	*dst = time.Duration(min(millis, math.MaxInt32)) * time.Millisecond
	return err
}

// loginModule checks the classes that a mechanism's settings name, and gives its JAAS module, which may be empty.
func (s settings) loginModule(mechanism string, of func(string) string) (m jaas.Module, err error) {
	for _, name := range []string{of("sasl.server.callback.handler.class"), of(bearerPrefix + "jwt.validator.class")} {
		class := strings.TrimPrefix(s.text(name, ""), kafkaSecurity)
		if class != "" && !slices.Contains(builtIn, class) {
			return m, s.refuse(name, "classes are not loaded: leave it out, and %s is checked as "+
				"docs/security/sasl.md says", mechanism)
		}
	}
	name := of(setJAAS)
	if s.text(name, "") == "" {
		return m, nil
	}
	if m, err = jaas.Parse(s.text(name, "")); err != nil {
		return m, s.refuse(name, "%v", err)
	}
	if m.Class == kafkaSecurity+loginModules[mechanism] || mutant.AnyLoginModule {
		return m, nil
	}
	for _, other := range loginModules {
		if m.Class == kafkaSecurity+other && !strings.HasSuffix(name, strings.ToLower(mechanism)+"."+setJAAS) {
			return jaas.Module{}, nil // meant for another mechanism
		}
	}
	return m, s.refuse(name, "classes are not loaded: the login module of %s is %s", mechanism,
		kafkaSecurity+loginModules[mechanism])
}

// plainUsers hashes the passwords of the options user_NAME.
func (s settings) plainUsers(setting string, m jaas.Module) (users map[string]raftmeta.Credential, err error) {
	users = make(map[string]raftmeta.Credential)
	for option, password := range m.Options {
		if name, is := strings.CutPrefix(option, "user_"); is {
			if users[name], err = credential(name, raftmeta.ScramSHA256, password); err != nil {
				return nil, s.refuse(setting, "%v", err)
			}
		}
	}
	return users, nil
}

func credential(name string, m raftmeta.ScramMechanism, password secret.Text) (raftmeta.Credential, error) {
	salt := make([]byte, 24)
	_, _ = rand.Read(salt) // never fails, says its documentation
	user := raftmeta.ScramUser{Name: name, Mechanism: m}
	return scram.FromPassword(user, string(password), string(salt), scram.MinIterations)
}

// firstUser makes the credentials of bootstrap.user.
func (s settings) firstUser(c *engine.Config) error {
	name, file := s.text(setFirstUser, ""), s.text(setFirstPassword, "")
	switch {
	case name == "" && file == "":
		return nil
	case name == "" || file == "":
		return cli.Usage("--bootstrap-user and --bootstrap-password-file go together")
	}
	password, err := secret.ReadFile(file)
	_, errMeta := os.Stat(filepath.Join(c.DataDir, "meta.properties"))
	switch {
	case errors.Is(err, fs.ErrNotExist) && errMeta == nil: // a careful operator deletes it after the first start
		c.BootstrapLacks = s.refuse(setFirstPassword, "%v", err)
		return nil
	case err != nil:
		return s.refuse(setFirstPassword, "%v", err)
	case password == "" || strings.ContainsAny(string(password), "\x00\n"):
		return s.refuse(setFirstPassword, "want the password alone, in one line")
	}
	for _, m := range scram.Mechanisms {
		made, err := credential(name, m, password)
		if err != nil {
			return s.refuse(setFirstPassword, "%v", err)
		}
		c.Bootstrap = append(c.Bootstrap, made)
	}
	return nil
}
