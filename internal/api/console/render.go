package console

import (
	"bytes"
	"cmp"
	"html/template"
	"net/http"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/offer/access"
)

// buildTimeout bounds all the calls that one page makes to slaves and frameworks.
const buildTimeout = 4 * time.Second

func parseTemplates() map[string]*template.Template {
	base := template.Must(template.New("").Funcs(templateFuncs()).ParseFS(embedded, "templates/layout.html", "templates/parts.html"))
	all := map[string]*template.Template{}
	for _, p := range pages() {
		all[p.name] = template.Must(template.Must(base.Clone()).ParseFS(embedded, "templates/"+p.name+".html"))
	}
	return all
}

// A frame is what the layout shows around a page.
type frame struct {
	Title, Cluster, Version string
	Section                 string
	Groups                  []sectionGroup
	Principal               string
	Session                 bool // the reader came by a sign-in link
	Static                  bool // there is nothing to follow
	CatchingUp              bool
	Masters, Token          string
	SessionID               string
	Data                    any

	status   int
	err      error // that the template "problem" shows
	template string
}

// build makes the frame of a page, or of the error that prevents it.
func (s *Server) build(r *http.Request, p page, refresh bool) (*frame, *request) {
	ctx, cancel := silence.Limit(r.Context(), buildTimeout)
	defer cancel()
	q, err := s.begin(r.WithContext(ctx))
	q.refresh = refresh
	f := &frame{status: http.StatusOK, template: p.name}
	if err == nil {
		f.Data, err = p.build(q)
	}
	if err != nil {
		f = s.problem(r, err)
	}
	f.Title, f.Section, f.Version = cmp.Or(f.Title, q.title, p.section), p.section, s.src.Version
	if f.status == http.StatusUnauthorized {
		return f, q
	}
	principal, _ := access.PrincipalFrom(ctx)
	f.Principal, f.Session = principal.Name, sessionOf(r) != ""
	if q.snap != nil {
		f.CatchingUp = q.snap.catchingUp
		id := string(q.snap.figures.Cluster)
		f.Cluster = id[:max(strings.LastIndexByte(id, '-'), 0)]
	}
	f.Groups = navigation(q.seesCluster())
	return f, q
}

func (s *Server) problem(r *http.Request, err error) *frame {
	why := problemPage{failure: failureOf(err), Page: pageAskedFor(r)}
	if s.src.SSO != nil {
		why.SSO = link("sso", "to", why.Page)
	}
	titles := map[int]string{http.StatusUnauthorized: "Sign in", http.StatusForbidden: "Not allowed", http.StatusNotFound: "Not found",
		http.StatusBadRequest: "Bad address", http.StatusServiceUnavailable: "Not available"}
	return &frame{status: why.Status, err: err, template: "problem", Data: why, Title: cmp.Or(titles[why.Status], "Something failed"),
		Static: why.Status == http.StatusUnauthorized || why.Status == http.StatusForbidden}
}

// A problemPage is the data of the template "problem".
type problemPage struct {
	*failure
	Page string // at which a sign-in should end
	SSO  string // the address that starts a single sign-on; empty if the master has none
}

// render executes the whole "document" or only its live part, "app".
func (s *Server) render(out *bytes.Buffer, f *frame, part string) (string, error) {
	out.Reset()
	err := s.templates()[f.template].ExecuteTemplate(out, part, f)
	return printable(out.String()), err
}

func (s *Server) servePage(w http.ResponseWriter, r *http.Request, p page) {
	if wantsStream(r) {
		s.streamPage(w, r, p)
		return
	}
	leave, ok := enter(w, r, &s.requests)
	if !ok {
		return
	}
	defer leave()
	f, _ := s.build(r, p, false)
	if peers := s.peerOrigins(r.Context()); len(peers) > 0 && f.status != http.StatusUnauthorized {
		f.Masters, f.Token = strings.Join(peers, " "), sessionOf(r)
	}
	s.writeDocument(w, r, f)
}

func (s *Server) writeDocument(w http.ResponseWriter, r *http.Request, f *frame) {
	f.SessionID = sessionID(r)
	html, err := s.render(new(bytes.Buffer), f, "document")
	if err != nil {
		replyError(w, err)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(f.status)
	_, _ = w.Write([]byte(html)) // the client has gone
}
