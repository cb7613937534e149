// Package console is the web console of a master: server-rendered pages that are kept live by
// server-sent events.
//
// All pages lie directly below /ui/ and link to each other by relative addresses, so the console
// works under any prefix. A master that does not lead serves the static files and forwards the rest.
// Pages are built from one shared snapshot of the master's immutable view, and from what slaves,
// Marathon, Chronos and launchers answer when they are asked on behalf of the reader.
package console

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"html/template"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/api/console/host"
	"github.com/meros-project/meros/internal/api/tunnel"
	"github.com/meros-project/meros/internal/auth/callerslots"
)

//go:embed static templates
var embedded embed.FS

const (
	// maxRequests bounds the pages, actions and downloads in flight, and maxStreams the live pages
	// and logs.
	maxRequests, maxStreams = 64, 256
	// maxQuery is the longest query that is read, in bytes.
	maxQuery = 8 << 10
)

// A Server is the console of one master.
type Server struct {
	src       host.Source
	routes    http.Handler
	templates func() map[string]*template.Template
	client    *http.Client
	slaves    *tunnel.Router

	requests, streams callerslots.Counter
	pace              pacer
	snapshots         snapshots
	masters           masters
	history           sampleHistory
	statuses          statusLog
	meters            meters
}

// New returns a console that does nothing until it gets a request or is run.
func New(src host.Source) *Server {
	s := &Server{src: src, templates: sync.OnceValue(parseTemplates), client: newClient(src.TLS),
		requests: callerslots.Counter{Requests: true}}
	s.slaves = &tunnel.Router{Direct: s.client.Transport, Open: src.OpenTunnel, TLS: src.TLS, Domain: src.TLSDomain, HeaderTimeout: actionTimeout}
	mux := http.NewServeMux()
	for pattern, serve := range s.handlers() {
		mux.HandleFunc(pattern, serve)
	}
	s.routes = mux
	return s
}

// handlers returns the routes behind authentication, by pattern. The access test needs a row for each.
func (s *Server) handlers() map[string]http.HandlerFunc {
	all := map[string]http.HandlerFunc{"GET /ui/log": s.serveLog, "GET /ui/download": s.serveDownload,
		"POST /ui/link": s.serveLink, "POST /ui/signout": s.serveSignOut}
	all["GET /ui/rollback"] = func(w http.ResponseWriter, r *http.Request) { s.serveAction(w, r, previewRollback) }
	for _, p := range pages() {
		all["GET /ui/"+p.pattern] = func(w http.ResponseWriter, r *http.Request) { s.servePage(w, r, p) }
	}
	for name, do := range actions() {
		all["POST /ui/"+name] = func(w http.ResponseWriter, r *http.Request) { s.serveAction(w, r, do) }
	}
	return all
}

// A page is one view of the console. Its template has the same name.
type page struct {
	pattern string // below /ui/
	name    string
	section string // the entry of the navigation that it belongs to
	build   func(*request) (any, error)
}

func pages() []page {
	return []page{
		{"{$}", "overview", "Overview", buildOverview},
		{"queue", "queue", "Queue", buildQueue},
		{"roles", "roles", "Roles", buildRoles},
		{"slaves", "slaves", "Slaves", buildSlaves},
		{"slave", "slave", "Slaves", buildSlave},
		{"pools", "pools", "Slaves", buildPools},
		{"frameworks", "frameworks", "Frameworks", buildFrameworks},
		{"objects", "objects", "Frameworks", buildObjects},
		{"object", "object", "Frameworks", buildObject},
		{"tasks", "tasks", "Tasks", buildTasks},
		{"task", "task", "Tasks", buildTask},
		{"services", "services", "Services", buildServices},
		{"service", "service", "Services", buildService},
		{"jobs", "jobs", "Cron jobs", buildJobs},
		{"job", "job", "Cron jobs", buildJob},
		{"batch", "batch", "Batch jobs", buildBatch},
		{"batchjob", "batchjob", "Batch jobs", buildBatchJob},
		{"usage", "usage", "Usage", buildUsage},
		{"{other}", "problem", "", func(q *request) (any, error) {
			return nil, failf(http.StatusNotFound, "The console has no page %.80q.", q.PathValue("other"))
		}},
	}
}

// ServeHTTP serves /ui and the paths below it.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, below := strings.CutPrefix(r.URL.Path, "/ui/")
	if !below {
		redirect(w, "ui/")
		return
	}
	if file, ok := strings.CutPrefix(name, "static/"); ok {
		serveStatic(w, r, file)
		return
	}
	r = r.Clone(r.Context())
	if s.allowPeer(w, r) || refuseStaleTab(w, r) {
		return
	}
	// A page of another origin cannot send this type without a preflight, which only masters pass.
	if kind := r.Header.Get("Content-Type"); r.Method != http.MethodGet && r.Method != http.MethodHead && !strings.EqualFold(kind, "application/json") {
		replyError(w, failf(http.StatusUnsupportedMediaType, "The Content-Type of a change is %.60q (allowed: application/json).", kind))
		return
	}
	if len(r.URL.RawQuery) > maxQuery {
		replyError(w, failf(http.StatusRequestURITooLong, "The query has %d bytes (allowed: %d).", len(r.URL.RawQuery), maxQuery))
		return
	}
	if name == "signin" && r.Method == http.MethodGet {
		s.serveSignIn(w, r)
		return
	}
	if name == "sso" && r.Method == http.MethodGet && s.src.SSO != nil {
		s.serveSSO(w, r)
		return
	}
	if name == "signout" && r.Method == http.MethodPost { // the browser signs out even if no master leads
		s.setSession(w, "", time.Time{})
	}
	s.authenticate(w, r, func(w http.ResponseWriter, r *http.Request) {
		if !s.src.Forward(w, r) {
			s.setHeaders(w, r)
			s.routes.ServeHTTP(w, r)
		}
	})
}

// redirect keeps place relative. http.Redirect would resolve it without the host's prefix.
func redirect(w http.ResponseWriter, place string) {
	w.Header().Set("Location", place)
	w.WriteHeader(http.StatusSeeOther)
}

// setHeaders keeps browsers from running, framing or storing anything but the console's own files.
func (s *Server) setHeaders(w http.ResponseWriter, r *http.Request) {
	connect := strings.Join(append([]string{"'self'"}, s.peerOrigins(r.Context())...), " ")
	h := w.Header()
	h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src "+connect+
		"; form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
}

func serveStatic(w http.ResponseWriter, r *http.Request, name string) {
	content, err := embedded.ReadFile("static/" + name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	// The types are fixed because package mime reads the machine's tables, which may be wrong.
	types := map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}
	h := w.Header()
	h.Set("Content-Type", types[path.Ext(name)])
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-cache")
	h.Set("ETag", fmt.Sprintf(`"%.8x"`, sha256.Sum256(content)))
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
}

// enter takes a place in a semaphore, or answers the request if there is none.
func enter(w http.ResponseWriter, r *http.Request, places *callerslots.Counter) (leave func(), ok bool) {
	what, limit := "live pages and logs", maxStreams
	if places.Requests {
		what, limit = "requests", maxRequests
	}
	leave, err := places.Take(r.Context(), what, limit)
	if err != nil {
		w.Header().Set("Retry-After", "1")
		replyError(w, failf(http.StatusTooManyRequests, "The console is at its limit: %v. Try again.", err))
	}
	return leave, err == nil
}
