package marathon_test

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/access"
)

const (
	owners  = "owner operator"
	readers = "owner other viewer operator"
	listers = readers + " task" // lists are filtered, so they need no right
)

// A routeRow says who may send the methods to a path. Words in capitals stand for alice's objects.
type routeRow struct{ methods, path, body, allowed string }

// routeRows puts the changes that remove something last. Most others meet a deployment that never
// ends, and get 409 after the access check.
func routeRows() []routeRow {
	const (
		app   = `{"id":"/alice/web","cmd":"other"}`
		pod   = `{"id":"/alice/pod","containers":[{"name":"c","exec":{"command":{"shell":"other"}},"resources":{"cpus":99,"mem":32}}]}`
		group = `{"id":"/alice/group"}`
	)
	return []routeRow{
		{"GET", "/ping", "", readers + " slave task nobody"},
		{"GET POST PUT PATCH DELETE", "/", "", "operator"},
		{"GET", "/metrics", "", "viewer operator"},
		{"GET", "/metrics/prometheus", "", "viewer operator"},
		{"GET", "/config", "", readers},
		{"GET", "/logging", "", readers},
		{"POST", "/logging", "{}", "operator"},
		{"GET", "/v2/info", "", readers},
		{"GET", "/v2/leader", "", readers},
		{"DELETE", "/v2/leader?backup=x", "", "operator"}, // the parameter is refused, so the leader stays
		{"GET", "/v2/plugins", "", listers},
		{"GET", "/v2/events", "", listers}, // TestAccessKeepsTenantsApart reads the stream
		{"GET POST DELETE", "/v2/eventSubscriptions", "", "operator"},
		{"GET", "/v2/deployments", "", listers},
		{"GET", "/v2/queue", "", listers},
		{"DELETE", "/v2/queue/alice/web/delay", "", owners},
		{"GET", "/v2/tasks", "", listers},
		{"GET", "/v2/volumes", "", listers},

		{"GET", "/v2/apps", "", listers},
		{"POST", "/v2/apps", `{"id":"/alice/new","cmd":"true","instances":0}`, owners},
		{"POST", "/v2/apps", app, owners},
		{"PUT PATCH", "/v2/apps", "[" + app + "]", owners},
		{"GET", "/v2/apps/alice/*", "", listers},
		{"GET", "/v2/apps/alice/*/tasks", "", listers},
		{"GET PUT PATCH", "/v2/apps/alice/web", app, owners},
		{"POST", "/v2/apps/alice/web/restart", "", owners},
		{"GET", "/v2/apps/alice/web/tasks", "", owners},
		{"GET", "/v2/apps/alice/web/versions", "", owners},
		{"GET", "/v2/apps/alice/web/versions/VERSION", "", owners},

		{"GET", "/v2/groups", "", listers},
		{"POST", "/v2/groups", group, owners},
		{"POST", "/v2/groups", `{"id":"/alice"}`, owners},
		{"PUT PATCH DELETE", "/v2/groups", "{}", "operator"},
		{"GET", "/v2/groups/versions", "", "operator"},
		{"GET POST PUT PATCH DELETE", "/v2/groups/alice", "{}", owners},
		{"PUT", "/v2/groups/alice?dryRun=true", `{"apps":[]}`, owners},
		{"GET", "/v2/groups/alice/apps", "", listers},
		{"POST PUT PATCH DELETE", "/v2/groups/alice/apps", "{}", owners}, // a group of that name
		{"GET", "/v2/groups/alice/versions", "", owners},
		{"GET", "/v2/groups/alice/versions/VERSION", "", owners},

		{"GET", "/v2/pods", "", listers},
		{"POST", "/v2/pods", strings.Replace(pod, "/pod", "/new-pod", 1), owners},
		{"POST", "/v2/pods", pod, owners},
		{"GET POST", "/v2/pods/::status", "", listers}, // both only list
		{"GET PUT", "/v2/pods/alice/pod", pod, owners},
		{"GET", "/v2/pods/alice/pod::status", "", owners},
		{"GET", "/v2/pods/alice/pod::versions", "", owners},
		{"GET", "/v2/pods/alice/pod::versions/VERSION", "", owners},
		{"DELETE", "/v2/pods/alice/pod::instances", `["none"]`, owners},
		{"DELETE", "/v2/pods/alice/pod::instances/none", "", owners},

		{"POST", "/v2/plan/apps", "[" + app + "]", owners},
		{"POST", "/v2/volumes/alice/web", `{"action":"acknowledge"}`, owners},
		{"POST", "/v2/plan/pods", pod, owners},
		{"POST", "/v2/plan/groups/alice", `{"apps":[]}`, owners},

		{"POST", "/v2/tasks/delete", `{"ids":["TASK"]}`, owners},
		{"DELETE", "/v2/apps/alice/web/tasks/TASK", "", owners},
		{"DELETE", "/v2/apps/alice/web/tasks", "", owners},
		{"DELETE", "/v2/deployments/DEPLOYMENT", "", owners},
		{"DELETE", "/v2/apps/alice/web", "", owners},
		{"DELETE", "/v2/pods/alice/pod", "", owners},
	}
}

// TestAccessOfEveryRoute runs every route against every kind of caller, for objects of alice.
func TestAccessOfEveryRoute(t *testing.T) {
	callers := map[string]access.Principal{
		"owner":    {Name: "alice"},
		"other":    {Name: "bob"},
		"viewer":   {Name: "prometheus", Groups: []string{access.GroupViewer}},
		"operator": {Name: "ops", Groups: []string{access.GroupOperator}},
		"slave":    {Name: "node-2", Groups: []string{access.GroupSlave}},
		"task":     {Groups: []string{access.GroupTask}},
		"nobody":   {},
	}
	policy := access.Initial()
	for _, name := range []string{"alice", "bob"} {
		policy.Rules = append(policy.Rules, access.Rule{Principals: []string{name}, Grant: "tenant", Apps: []string{"/" + name}})
	}
	table, err := access.Compile(policy)
	require.NoError(t, err)
	s := openChecked(t, "cpus:8;mem:4096;ports:[31000-31099]", &access.Checker{Authorizer: table,
		Authenticator: access.AuthenticatorFunc(func(r *http.Request) (access.Principal, error) {
			return callers[cmp.Or(r.Header.Get("Caller"), "operator")], nil
		})})

	// One instance runs and the other never fits, so there are a task, a queue item and a deployment.
	status, headers, body := s.call("POST", "/v2/apps", `{"id":"/alice/web","cmd":"true","cpus":5,"instances":2}`)
	require.Equal(t, 201, status, body)
	version := regexp.MustCompile(`"version":"(.*?)"`).FindStringSubmatch(body)[1]
	status, _, body = s.call("POST", "/v2/pods", `{"id":"/alice/pod","containers":[{"name":"c","exec":{"command":{"shell":"true"}},"resources":{"cpus":99,"mem":32}}]}`)
	require.Equal(t, 201, status, body)
	task := regexp.MustCompile(`"id":"(.*?)"`).FindStringSubmatch(s.until("/v2/tasks", "TASK_RUNNING"))[1]
	fill := strings.NewReplacer("VERSION", version, "TASK", task, "DEPLOYMENT", headers.Get("Marathon-Deployment-Id"))
	handler := s.m.Handler()
	ask := func(caller, method string, row routeRow) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		r := httptest.NewRequestWithContext(t.Context(), method, s.url+fill.Replace(row.path), strings.NewReader(fill.Replace(row.body)))
		r.Header.Set("Caller", caller)
		handler.ServeHTTP(w, r)
		return w
	}

	rows, methods := routeRows(), map[string]string{}
	for _, r := range rows {
		path, _, _ := strings.Cut(r.path, "?")
		methods[path] += r.methods + " "
	}
	for path, listed := range methods {
		for _, method := range []string{"GET", "POST", "PUT", "PATCH", "DELETE"} {
			if !strings.Contains(listed, method) {
				require.Equal(t, 405, ask("operator", method, routeRow{path: path}).Code, "%s %s has no row", method, path)
			}
		}
	}

	for _, r := range rows {
		for _, method := range strings.Fields(r.methods) {
			// Denied callers go first, while the object is still there.
			for caller, p := range callers {
				if slices.Contains(strings.Fields(r.allowed), caller) {
					continue
				}
				w, want := ask(caller, method, r), 403
				if p.Anonymous() {
					want = 401
				}
				assert.Equal(t, want, w.Code, "%s, %s %s: %s", caller, method, r.path, w.Body)
			}
			for _, caller := range strings.Fields(r.allowed) {
				w := ask(caller, method, r)
				what := []any{"%s, %s %s: %d %s", caller, method, r.path, w.Code, w.Body}
				assert.True(t, w.Code != 401 && w.Code != 403 && w.Code < 500, what...)
				assert.False(t, !strings.Contains(owners, caller) && strings.Contains(w.Body.String(), "alice"), what...)
			}
		}
	}
}

// TestAccessRowsCoverEveryPath fails for a path without a row; TestAccessOfEveryRoute does so for
// a method. Ids contain slashes, so Marathon has no table of patterns: its handlers take the path
// apart. This test therefore reads from the source which strings they look for in a path.
func TestAccessRowsCoverEveryPath(t *testing.T) {
	t.Parallel()
	elements := func(path string) string {
		words := strings.FieldsFunc(path, func(r rune) bool { return strings.ContainsRune(`/:?"`, r) })
		return strings.Join(append(words, ""), "/")
	}
	hasRow := func(prefix, text string) bool {
		return slices.ContainsFunc(routeRows(), func(r routeRow) bool {
			return strings.HasPrefix(r.path, prefix) && strings.Contains("/"+elements(r.path), "/"+elements(text))
		})
	}
	files, err := filepath.Glob("http*.go")
	require.NoError(t, err)
	files = slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") })
	var found []string
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for _, decl := range file.Decls {
			// A handler such as pods or allPods needs its rows below /v2/pods.
			prefix := "/"
			if f, ok := decl.(*ast.FuncDecl); ok {
				if section := "/v2/" + strings.ToLower(strings.TrimPrefix(f.Name.Name, "all")); hasRow(section, "") {
					prefix = section
				}
			}
			for _, text := range pathStrings(decl) {
				assert.True(t, hasRow(prefix, text), "%s: %s below %s has no row", name, text, prefix)
				found = append(found, text)
			}
		}
	}
	require.Subset(t, found, []string{`"/ping"`, `"/v2/plugins"`, `"restart"`, `"instances"`, `"/pods"`}, "pathStrings misses routes")
}

var pathVariable = regexp.MustCompile(`^(path|part|rest|.*URL\.Path)\b`)

func sourceOf(e ast.Expr) string {
	var text strings.Builder
	_ = printer.Fprint(&text, token.NewFileSet(), e) // a Builder does not fail
	return text.String()
}

// pathStrings returns the string literals that begin with /v2/, or that a switch, a comparison or
// a call such as strings.CutSuffix applies to a path.
func pathStrings(decl ast.Decl) (found []string) {
	add := func(subject ast.Expr, values ...ast.Expr) {
		for _, v := range values {
			if text, ok := v.(*ast.BasicLit); ok && text.Kind == token.STRING && pathVariable.MatchString(sourceOf(subject)) {
				found = append(found, text.Value)
			}
		}
	}
	for node := range ast.Preorder(decl) {
		switch n := node.(type) {
		case *ast.BasicLit:
			if strings.HasPrefix(n.Value, `"/v2/`) {
				found = append(found, n.Value)
			}
		case *ast.BinaryExpr:
			add(n.X, n.Y)
		case *ast.CallExpr:
			if len(n.Args) == 2 {
				add(n.Args[0], n.Args[1])
			}
		case *ast.SwitchStmt:
			for _, clause := range n.Body.List {
				add(n.Tag, clause.(*ast.CaseClause).List...)
			}
		}
	}
	return found
}
