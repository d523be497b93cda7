// Package access decides who speaks to the admin listener, and whether that is enough for what is asked.
//
// Not its job: TLS, and knowing routes: each says which role it needs.
//
// Invariants:
//
//	I1  Where tokens or principals are configured, a request without one has no role.
//	I2  A page of another site can neither change anything (CSRF) nor read anything (DNS rebinding).
//	I3  Tokens are kept as digests, and no error or event has one.
package access

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"mime"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"millrace/internal/mutant"
	"millrace/internal/secret"
)

// Role is how much somebody may do; each includes those before it.
type Role int

// The roles. Only Read and Admin can be given.
const (
	None    Role = iota
	Figures      // what /metrics tells: anybody's on a guarded broker without admin credentials
	Read
	Admin
)

func (r Role) String() string { return [...]string{"none", "figures", "read", "admin"}[r] }

// Anonymous is the principal of a request without a credential.
const Anonymous = "User:ANONYMOUS"

// Caller is who sent a request.
type Caller struct {
	Principal string
	Host      string // the client's address
	Role      Role
}

// Gate holds requests to the rules. Its zero value is that of a broker without security, on loopback.
type Gate struct {
	TokenFile  string                            // lines of ROLE NAME TOKEN; Reload reads it
	Principals map[string]Role                   // of client certificates
	Principal  func(*tls.ConnectionState) string // of a verified certificate, else ""
	Hosts      []string                          // names of this listener, beside localhost and addresses
	Public     bool                              // it is beyond loopback, where scrapers know it by any name
	Guarded    bool                              // Kafka's listeners authenticate, or there is an authorizer
	Audit      *slog.Logger

	tokens atomic.Pointer[tokens]

	mu      sync.Mutex
	second  int64 // in which so many were refused
	refused int
}

// tokens are found by their SHA-256, so that the time of a look-up tells nothing of them.
type tokens map[[sha256.Size]byte]Caller

// tokenLeast makes guessing hopeless without locking anybody out.
const tokenLeast = 16

func parseTokens(text string) (tokens, error) {
	all := tokens{}
	for i, line := range strings.Split(text, "\n") {
		f := strings.Fields(line)
		if len(f) == 0 || f[0][0] == '#' {
			continue
		}
		role := map[string]Role{"read": Read, "admin": Admin}[f[0]]
		if len(f) != 3 || role == None || len(f[2]) < tokenLeast {
			return nil, fmt.Errorf("line %d: want read or admin, a name, and a token of at least %d characters, "+
				"as from: openssl rand -hex 32", i+1, tokenLeast)
		}
		sum := sha256.Sum256([]byte(f[2]))
		if _, twice := all[sum]; twice {
			return nil, fmt.Errorf("line %d: an earlier line has the same token", i+1)
		}
		all[sum] = Caller{Principal: "Token:" + f[1], Role: role}
	}
	return all, nil
}

// Reload reads the token file. After an error the tokens stay as they were.
func (g *Gate) Reload() error {
	if g.TokenFile == "" {
		return nil
	}
	text, err := secret.ReadFile(g.TokenFile)
	if err != nil {
		return err
	}
	all, err := parseTokens(string(text))
	if err == nil {
		g.tokens.Store(&all)
	}
	return err
}

// Authenticates says whether callers need a credential.
func (g *Gate) Authenticates() bool { return g.TokenFile != "" || len(g.Principals) > 0 }

// Anybody is the role of a request without a credential.
func (g *Gate) Anybody() Role {
	switch {
	case g.Authenticates() && !mutant.AdminOpen:
		return None
	case g.Guarded:
		return Figures
	}
	return Admin
}

// Who sent r, by the credentials in force now. A token comes as a bearer's (RFC 6750) or, from a browser, as the
// password of Basic authentication: unlike a cookie, that is not sent to other ports of the host.
func (g *Gate) Who(r *http.Request) Caller {
	c := Caller{Principal: Anonymous, Role: g.Anybody()}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		_, token, _ = r.BasicAuth()
	}
	switch all := g.tokens.Load(); {
	case token != "" && all != nil:
		if known, ok := (*all)[sha256.Sum256([]byte(token))]; ok {
			c = known
		}
	case r.TLS != nil && len(g.Principals) > 0:
		if p := g.Principal(r.TLS); p != "" && p != Anonymous {
			c.Principal, c.Role = p, g.Principals[p]
		}
	}
	c.Host, _, _ = net.SplitHostPort(r.RemoteAddr)
	return c
}

// Refusal is why a request is not served.
type Refusal struct {
	Status int // of HTTP
	Why    string
}

// Check is nil if r may do what takes a role. Else the refusal is audited, and w has its headers.
func (g *Gate) Check(w http.ResponseWriter, r *http.Request, need Role) *Refusal {
	no := g.judge(r, need)
	if no == nil {
		return nil
	}
	event := "authz"
	if no.Status == http.StatusUnauthorized {
		event = "authn"
		w.Header()["Www-Authenticate"] = []string{`Basic realm="Millrace"`, `Bearer realm="Millrace"`}
	}
	if n := g.countRefusal(); n > 0 {
		g.record(g.Who(r), r, event, "", errors.New(no.Why), n)
	}
	return no
}

// Allows is Check for what is served either way, more or less: nothing is audited.
func (g *Gate) Allows(r *http.Request, need Role) bool { return g.judge(r, need) == nil }

func (g *Gate) judge(r *http.Request, need Role) *Refusal {
	changes := r.Method != http.MethodGet && r.Method != http.MethodHead
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	switch c := g.Who(r); {
	case !g.knows(r) && (changes || !g.Public || need > Figures):
		return &Refusal{http.StatusForbidden, "this broker does not know itself by that name: add it to admin.hosts"}
	case new(http.CrossOriginProtection).Check(r) != nil:
		return &Refusal{http.StatusForbidden, "a page of another origin may not change anything"}
	case c.Role == None && c.Principal == Anonymous:
		return &Refusal{http.StatusUnauthorized, "this needs a token of admin.tokens.file (in a browser: as the " +
			"password, with any name) or a client certificate"}
	case c.Role == Figures && need > Figures:
		return &Refusal{http.StatusForbidden, "this broker checks who its clients are, so this needs a credential " +
			"on the admin listener, too: set admin.tokens.file"}
	case c.Role < need:
		return &Refusal{http.StatusForbidden, fmt.Sprintf("%s lacks the role %s", c.Principal, max(need, Read))}
	case changes && kind != "application/json": // which no form can send
		return &Refusal{http.StatusUnsupportedMediaType, "want Content-Type: application/json"}
	}
	return nil
}

// knows says whether r names a host that no stranger's DNS can stand for. With TLS the client has checked the name.
func (g *Gate) knows(r *http.Request) bool {
	host := strings.TrimSuffix((&url.URL{Host: r.Host}).Hostname(), ".")
	is := func(name string) bool { return strings.EqualFold(name, host) }
	return host == "" || is("localhost") || net.ParseIP(host) != nil || slices.ContainsFunc(g.Hosts, is) ||
		r.TLS != nil && is(r.TLS.ServerName) || mutant.AdminAnyHost
}

// refusalsTold is how many refusals of a second get a line each.
const refusalsTold = 20

// countRefusal says how many refusals this one's line stands for; 0: a later line counts it.
func (g *Gate) countRefusal() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	untold := 0
	if now := time.Now().Unix(); now != g.second {
		g.second, g.refused, untold = now, 0, max(g.refused-refusalsTold, 0)
	}
	if g.refused++; g.refused > refusalsTold {
		return 0
	}
	return 1 + untold
}

// Record audits an administrative act, in the form of engine/audit. c is who the caller was before it: the token may
// be gone since.
func (g *Gate) Record(c Caller, r *http.Request, detail string, failed error) {
	g.record(c, r, "admin", detail, failed, 1)
}

func (g *Gate) record(c Caller, r *http.Request, event, detail string, failed error, n int) {
	if g.Audit == nil {
		return
	}
	line := slog.NewRecord(time.Now(), slog.LevelInfo, "audit", 0)
	line.Add("event", event, "ok", failed == nil, "principal", c.Principal, "address", c.Host, "listener", "ADMIN",
		"api", fmt.Sprintf("%.16s %.256s", r.Method, r.URL.Path))
	if detail != "" {
		line.Add("detail", fmt.Sprintf("%.256s", detail))
	}
	if failed != nil {
		line.Add("why", fmt.Sprintf("%.256s", failed))
	}
	line.Add("n", n)
	_ = g.Audit.Handler().Handle(context.Background(), line) // whatever the level is
}
