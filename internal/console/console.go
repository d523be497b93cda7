package console

import (
	"bytes"
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"html/template"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"millrace/internal/admin"
	"millrace/internal/admin/access"
	"millrace/internal/admin/status"
	"millrace/internal/console/browse"
	"millrace/internal/console/decode"
)

// Broker is what the console needs of the one that it runs in.
type Broker interface {
	admin.Explainer
	// Connect makes a Kafka connection to which no ACL applies; what it does is audited under these names.
	Connect(principal, host string) (net.Conn, error)
	// Samples are recent requests. Asking keeps the sampling going for some seconds.
	Samples() ([]status.Sample, error)
	// Lags fills in how far offsets are behind, where it has a replica.
	Lags(offsets []status.GroupOffset) error
	// Nodes are this broker and those that are not fenced.
	Nodes() []int32
	// DialConsole connects to Console.ServePeer of another broker.
	DialConsole(node int32) (net.Conn, error)
}

// Options of a console.
type Options struct {
	Node       int32
	Broker     Broker
	Observer   *admin.Observer
	API        http.Handler // the admin routes, without their gate
	Gate       *access.Gate
	Authorizes bool             // the broker has an authorizer
	Registry   *decode.Registry // nil: none is named
	Log, Audit *Lines           // Audit is nil where its events are in the log
}

// Console serves the pages.
type Console struct {
	Options
	mux                            *http.ServeMux
	pages, streams, scans, actions slots
}

const (
	tick        = 2 * time.Second // of live pages
	pageTimeout = 15 * time.Second
	policy      = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
)

//go:embed assets templates
var files embed.FS

var templates = sync.OnceValue(func() *template.Template {
	start := time.Now().Unix() // browsers keep assets until the broker starts anew
	funcs := template.FuncMap{"visible": visible,
		"asset": func(name string) string { return fmt.Sprint("/assets/", name, "?", start) }}
	return template.Must(template.New("").Funcs(funcs).ParseFS(files, "templates/*"))
})

// route is a page.
type route struct {
	Path, Title string
	Under       string // the title of its entry in the navigation, if it is not one itself
	need        access.Role
	build       func(v *visit)
}

func (c *Console) routes() []route {
	return []route{
		{"/", "Overview", "", access.Figures, overview},
		{"/waterfall", "Waterfall", "", access.Figures, waterfall},
		{"/topics", "Topics", "", access.Read, topics},
		{"/topic", "Partitions", "Topics", access.Read, topic},
		{"/topic/messages", "Messages", "Topics", c.reader(), messages},
		{"/topic/configs", "Configs", "Topics", access.Read, topicConfigs},
		{"/groups", "Groups", "", access.Figures, func(v *visit) { groups(v, false) }},
		{"/group", "Group", "Groups", access.Read, group},
		{"/shares", "Share groups", "", access.Figures, func(v *visit) { groups(v, true) }},
		{"/transactions", "Transactions", "", access.Read, transactions},
		{"/brokers", "Brokers", "", access.Read, brokers},
		{"/cores", "Cores", "Brokers", access.Read, cores},
		{"/security", "Users, ACLs, quotas", "", access.Read, security},
		{"/settings", "Settings", "", access.Read, settings},
		{"/log", "Audit and log", "", access.Admin, logs},
	}
}

// reader is the role that sees messages (I1): a scraper's token must not open what ACLs close.
func (c *Console) reader() access.Role {
	if c.Gate.Guarded {
		return access.Admin
	}
	return access.Read
}

// New makes a console. It starts nothing.
func New(o Options) *Console {
	c := &Console{Options: o, mux: http.NewServeMux(),
		pages: make(slots, 6), streams: make(slots, 16), scans: make(slots, 2), actions: make(slots, 4)}
	for _, to := range c.routes() {
		pattern := "GET " + to.Path
		if to.Path == "/" {
			pattern += "{$}"
		}
		c.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { c.serve(w, r, to) })
	}
	c.mux.HandleFunc("GET /assets/{file}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "max-age=86400, immutable")
		http.FileServerFS(files).ServeHTTP(w, r)
	})
	c.mux.HandleFunc("GET /topic/download", c.download)
	c.mux.HandleFunc("POST /do/{action}", c.act)
	return c
}

func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	if r.Header.Get("Sec-Fetch-Site") == "cross-site" && r.Header.Get("Sec-Fetch-Dest") != "document" {
		http.Error(w, "other sites may only link here", http.StatusForbidden) // else they could make it scan
		return
	}
	c.mux.ServeHTTP(w, r)
}

// slots bound how often something runs at a time (I4).
type slots chan struct{}

func (s slots) with(ctx context.Context, work func()) error {
	select {
	case s <- struct{}{}:
		defer func() { <-s }()
		work()
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the console is busy: %w", ctx.Err())
	}
}

// visit is one request, and the page that is made for it.
type visit struct {
	page
	c      *Console
	ctx    context.Context
	r      *http.Request
	query  url.Values
	Caller access.Caller
	Node   int32 // that is looked at

	// What a stream keeps from one event to the next.
	scan    *browse.Scan
	worst   []status.GroupLag
	alarms  []status.Alarm // of groups, and of other brokers
	worstAt time.Time
}

func (c *Console) visit(r *http.Request) *visit {
	v := &visit{c: c, ctx: r.Context(), r: r, query: r.URL.Query(), Caller: c.Gate.Who(r), Node: c.Node}
	if n, err := strconv.ParseInt(v.query.Get("node"), 10, 32); err == nil {
		v.Node = int32(n)
	}
	return v
}

func (v *visit) build(to route) {
	ctx, cancel := context.WithTimeout(v.r.Context(), pageTimeout)
	defer cancel()
	v.ctx, v.page = ctx, page{Title: to.Title, Route: to, Routes: v.c.routes()}
	v.failed(v.c.pages.with(ctx, func() { to.build(v) }))
}

func (c *Console) serve(w http.ResponseWriter, r *http.Request, to route) {
	v := c.visit(r)
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	switch no := c.Gate.Check(w, r, to.need); {
	case no != nil:
		w.WriteHeader(no.Status)
		v.page = page{Title: to.Title, Route: to, Routes: c.routes(),
			Blocks: []*block{{Title: "No access", Error: no.Why}}}
	case r.Header.Get("Accept") == "text/event-stream":
		ctx, cancel := context.WithTimeout(r.Context(), tick)
		defer cancel()
		if err := c.streams.with(ctx, func() { v.stream(w, to) }); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
		return
	default:
		v.build(to)
	}
	_, _ = w.Write(render("page", v))
}

// stream sends the page again and again, for as long as its credential holds.
func (v *visit) stream(w http.ResponseWriter, to route) {
	w.Header().Set("Content-Type", "text/event-stream")
	began, certified := time.Now(), v.r.TLS != nil && len(v.r.TLS.PeerCertificates) > 0
	for err := http.NewResponseController(w).Flush(); err == nil; {
		select {
		case <-v.r.Context().Done():
			return
		case <-time.After(tick):
		}
		if v.c.Gate.Who(v.r) != v.Caller || certified && time.Since(began) > 5*time.Minute { // it may be revoked
			return
		}
		v.build(to)
		if err = send(w, event{HTML: string(render("blocks", v.Blocks))}); !v.Live {
			return
		}
	}
}

// event is what a script is told.
type event struct {
	HTML string `json:"html,omitempty"`
	Text string `json:"text,omitempty"`
	End  string `json:"end,omitempty"` // of an action: ok or failed

	MovesCancelled bool `json:"movesCancelled,omitempty"` // is why it failed
}

func send(w http.ResponseWriter, e event) error {
	control, enc := http.NewResponseController(w), json.NewEncoder(w)
	_ = control.SetWriteDeadline(time.Now().Add(pageTimeout))
	enc.SetEscapeHTML(false)
	fmt.Fprint(w, "data: ")
	_ = enc.Encode(e) // Flush tells
	fmt.Fprintln(w)
	return control.Flush()
}

func render(name string, data any) []byte {
	var b bytes.Buffer
	if err := templates().ExecuteTemplate(&b, name, data); err != nil {
		panic(err) // a bug; net/http ends this request only
	}
	return b.Bytes()
}
