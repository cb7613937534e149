package marathon

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/internal/lenient"
	"github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
)

// Handler serves Marathon's REST interface. It expects to find its paths as clients send them (/v2/..., /ping, /metrics). An instance that does not
// lead hands requests on to the one that does. Who may do what is for those to say who mount it; only what a browser sends from the page of somebody
// else is refused in any case.
func (m *Marathon) Handler() http.Handler {
	guard := http.NewCrossOriginProtection()
	for _, o := range m.cfg.Origins {
		if o != "*" {
			_ = guard.AddTrustedOrigin(o) // Validate has looked at it
		}
	}
	guard.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		reply(w, 403, spec.Errorf(403, "A page of another origin may not change anything here."))
	}))
	return guard.Handler(http.HandlerFunc(m.serve))
}

// via marks requests that an instance has handed on to the one that leads.
const via = "X-Marathon-Via"

// own is what every instance answers for itself.
func (m *Marathon) own(path string) func(w http.ResponseWriter, r *http.Request) {
	switch path {
	case "/ping":
		return ping
	case "/v2/info":
		return m.info
	case "/metrics", "/metrics/prometheus":
		return m.metrics
	case "/config":
		return func(w http.ResponseWriter, _ *http.Request) { reply(w, 200, m.options()) }
	case "/logging":
		return m.logging
	}
	return nil
}

func (m *Marathon) serve(w http.ResponseWriter, r *http.Request) {
	path := strings.TrimRight(r.URL.Path, "/")
	for strings.Contains(path, "//") { // an id begins with a slash, and many clients put one before it
		path = strings.ReplaceAll(path, "//", "/")
	}
	h := w.Header()
	h.Set("X-Frame-Options", "DENY")
	h.Set("X-XSS-Protection", "1; mode=block")
	h.Set("X-Content-Type-Options", "nosniff")
	if m.share(w, r) {
		return
	}
	if answer := m.own(path); answer != nil {
		if r.Method != http.MethodGet && r.Method != http.MethodHead && (path != "/logging" || r.Method != http.MethodPost) {
			reply(w, 405, spec.Errorf(405, "%.20s is not a method of %s.", r.Method, path))
			return
		}
		answer(w, r)
		return
	}
	if path == "/v2/leader" && (r.Method == http.MethodGet || r.Method == http.MethodHead) {
		m.leader(w, r)
		return
	}
	l := m.leading()
	if reads := r.Method == http.MethodGet || r.Method == http.MethodHead; l != nil && m.cfg.Framework.StandBy && (reads || path == "/v2/eventSubscriptions") {
		if err := m.confirmed(r.Context()); err != nil {
			reply(w, 503, err)
			return
		}
		l = m.leading() // it may have ended meanwhile
	}
	if l == nil {
		m.relay.ServeHTTP(w, r)
		return
	}
	if url := m.cfg.Framework.WebURL; url != "" {
		h.Set("X-Marathon-Leader", url)
	}
	if r.Method == http.MethodHead { // whoever asked gets no body in any case
		r = r.Clone(r.Context())
		r.Method = http.MethodGet
	}
	c := &call{m: m, l: l, w: w, r: r}
	if err := c.route(path); err != nil {
		c.fail(err)
	}
}

// doubt is how long a client waits at most while nobody knows whether this instance leads.
const doubt = 10 * time.Second

// confirmed waits for Confirm.
func (m *Marathon) confirmed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, doubt)
	defer cancel()
	answer := make(chan error, 1)
	m.Confirm(func(err error) { answer <- err })
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return spec.Errorf(503, "No master has said in time whether this instance leads. Try again in a moment.")
	}
}

// A call is one HTTP request to the leader.
type call struct {
	m *Marathon
	l *reign
	w http.ResponseWriter
	r *http.Request
}

// share lets pages of the origins that the configuration names read what is answered, and answers their browsers' question whether they may ask.
func (m *Marathon) share(w http.ResponseWriter, r *http.Request) (done bool) {
	origin, methods := r.Header.Get("Origin"), "GET, HEAD, POST, PUT, PATCH, DELETE"
	if origin == "" || len(m.cfg.Origins) == 0 {
		return false
	}
	w.Header().Add("Vary", "Origin")
	if !slices.Contains(m.cfg.Origins, origin) {
		if !slices.Contains(m.cfg.Origins, "*") {
			return false
		}
		origin, methods = "*", "GET, HEAD"
	}
	w.Header().Set("Access-Control-Allow-Origin", origin)
	if r.Method != http.MethodOptions || r.Header.Get("Access-Control-Request-Method") == "" {
		return false
	}
	w.Header().Set("Access-Control-Allow-Methods", methods)
	w.Header().Set("Access-Control-Allow-Headers", "Accept, Authorization, Content-Type")
	w.Header().Set("Access-Control-Max-Age", "86400")
	w.WriteHeader(http.StatusNoContent)
	return true
}

// route finds who serves a path.
func (c *call) route(path string) *spec.Error {
	if path == "" {
		c.w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = io.WriteString(c.w, c.m.Describe())
		return nil
	}
	for _, x := range []struct {
		prefix string
		serve  func(rest string) *spec.Error
	}{{"/v2/apps", c.apps}, {"/v2/groups", c.groups}, {"/v2/pods", c.pods}, {"/v2/deployments", c.deployments}, {"/v2/queue", c.queue}, {"/v2/tasks", c.tasks},
		{"/v2/events", c.events}, {"/v2/eventSubscriptions", c.subscriptions}, {"/v2/leader", c.abdicate}, {"/v2/plugins", c.plugins}} {
		if rest, is := strings.CutPrefix(path, x.prefix); is && (rest == "" || rest[0] == '/' || strings.HasPrefix(rest, "::")) {
			return x.serve(rest)
		}
	}
	return notFound(path)
}

func notFound(path string) *spec.Error { return spec.Errorf(404, "There is nothing at %.200q.", path) }

// methods refuses a method that a path does not have.
func (c *call) method(allowed ...string) *spec.Error {
	if slices.Contains(allowed, c.r.Method) {
		return nil
	}
	c.w.Header().Set("Allow", strings.Join(allowed, ", "))
	return spec.Errorf(405, "%.20s is not a method of %.200s (allowed: %s).", c.r.Method, c.r.URL.Path, strings.Join(allowed, ", "))
}

func (c *call) fail(err error) {
	var e *spec.Error
	if !errors.As(err, &e) {
		e = spec.Errorf(500, "%v", err)
	}
	c.reply(e.Status, e)
}

func (c *call) reply(status int, body any) { reply(c.w, status, body) }

func reply(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	_ = e.Encode(body) // a client that has gone
}

// flag reads a parameter that is true or false; there without a value it is true.
func (c *call) flag(name string, def bool) (bool, *spec.Error) {
	q := c.r.URL.Query()
	if !q.Has(name) {
		return def, nil
	}
	switch strings.ToLower(q.Get(name)) {
	case "", "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, spec.Errorf(400, "The parameter %s is %.40q, must be true or false.", name, q.Get(name))
}

func (c *call) body() ([]byte, *spec.Error) { return readBody(c.r) }

func readBody(r *http.Request) ([]byte, *spec.Error) {
	b, err := io.ReadAll(io.LimitReader(r.Body, spec.MaxBody+1))
	if err != nil {
		return nil, spec.Errorf(400, "The body could not be read: %v", err)
	}
	return b, nil
}

// do makes a request with what its HTTP form says of it.
func (c *call) do(r Request) (Result, *spec.Error) {
	force, err := c.flag("force", r.Force)
	if err != nil {
		return Result{}, err
	}
	if r.Strict, err = c.flag("strict", false); err != nil {
		return Result{}, err
	}
	r.Force, r.URI = force, c.r.URL.Path
	r.Client = client(c.r)
	result, bad := c.m.Call(c.r.Context(), r)
	for _, w := range lenient.WarningHeaders(result.Warnings) {
		c.w.Header().Add("Warning", w)
	}
	var e *spec.Error
	if bad != nil && !errors.As(bad, &e) {
		e = spec.Errorf(500, "%v", bad)
	}
	return result, e
}

// client is the address of whoever asks, for the events.
func client(r *http.Request) string {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	return host
}

// withBody makes a request with the body of the HTTP request.
func (c *call) withBody(r Request) (Result, *spec.Error) {
	b, err := c.body()
	if err != nil {
		return Result{}, err
	}
	r.Body = b
	return c.do(r)
}

// deployed answers with the deployment that has begun.
func (c *call) deployed(status int, result Result, err *spec.Error) *spec.Error {
	if err != nil {
		return err
	}
	c.w.Header().Set("Marathon-Deployment-Id", result.Deployment)
	c.reply(status, struct {
		Version    spec.Time `json:"version"`
		Deployment string    `json:"deploymentId"`
	}{result.Version, result.Deployment})
	return nil
}

func (c *call) view(look func(*core.Core)) { c.l.view(look) }

// id reads the id of an app, a pod or a group from a path.
func (c *call) id(path string) (string, *spec.Error) {
	id, err := spec.Canonical(path, "/")
	if err != nil || !strings.HasPrefix(path, "/") {
		return "", spec.Errorf(404, "%.200q is not an id: %v", path, err)
	}
	return id, nil
}

// cut splits a path at a name that ids cannot have.
func cut(path, name string) (id, rest string, found bool) {
	if before, is := strings.CutSuffix(path, "/"+name); is {
		return before, "", true
	}
	return strings.Cut(path, "/"+name+"/")
}

func ping(w http.ResponseWriter, r *http.Request) {
	accept := r.Header.Get("Accept")
	switch {
	case strings.Contains(accept, "application/json"):
		reply(w, 200, "pong")
	case accept == "" || strings.Contains(accept, "text/") || strings.Contains(accept, "*/*"):
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = io.WriteString(w, "pong")
	default:
		w.WriteHeader(http.StatusNoContent)
	}
}

// embedded are the parts that a client wants to see: "tasks" for apps.tasks, app.tasks, group.apps.tasks and tasks.
func embedded(q url.Values) []string {
	var out []string
	for _, e := range q["embed"] {
		for _, prefix := range []string{"group.apps.", "apps.", "app."} {
			e = strings.TrimPrefix(e, prefix)
		}
		out = append(out, e)
	}
	return out
}
