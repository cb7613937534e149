package slave

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/slavehttp"
	"github.com/meros-project/meros/internal/proto/stream"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// TestAccessOfEveryRoute runs every route against every kind of caller, for a task of alice.
func TestAccessOfEveryRoute(t *testing.T) {
	t.Parallel()
	callers := map[string]access.Principal{
		"owner":    {Name: "alice", Groups: []string{access.GroupFramework}},
		"other":    {Name: "bob", Groups: []string{access.GroupFramework}},
		"namesake": {Name: "alice", Groups: []string{"team-b"}},
		"viewer":   {Name: "prometheus", Groups: []string{access.GroupViewer}},
		"operator": {Name: "ops", Groups: []string{access.GroupOperator}},
		"slave":    {Name: "node-2", Groups: []string{access.GroupSlave}},
		"nobody":   {},
	}
	policy, err := access.Compile(&access.Policy{Rules: []access.Rule{
		{Principals: []string{"group:operator"}, Grant: "admin"}, {Principals: []string{"group:viewer"}, Grant: "viewer"},
		{Principals: []string{"group:slave"}, Grant: "slave"}, {Principals: []string{"group:framework"}, Grant: "tenant", Roles: []string{"*"}},
		{Principals: []string{"group:team-b"}, Grant: "tenant", Roles: []string{"team-b"}}}})
	require.NoError(t, err)
	var mu sync.Mutex
	var audited []access.Record
	network, dir := memtransport.New(), workDir(t)
	m := newMaster(t, network, "master:5050", 1)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network, Listener: ln, Sessions: true, Authorizer: policy,
		Authenticator: access.AuthenticatorFunc(func(r *http.Request) (access.Principal, error) { return callers[r.Header.Get("Caller")], nil }),
		Auditor: access.AuditorFunc(func(r access.Record) {
			mu.Lock()
			defer mu.Unlock()
			audited = append(audited, r)
		})})
	<-s.Ready()
	own := launch(command("t-1", "exec sleep 1000"))
	own.Framework.Principal, own.Framework.Name = "alice", "etl"
	m.send(own)
	m.state("t-1", offer.Running)
	client := &http.Transport{}
	defer client.CloseIdleConnections()
	ask := func(caller, method, path, kind, body string) (int, string) {
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+ln.Addr().String()+path, strings.NewReader(body))
		require.NoError(t, err)
		r.Header.Set("Caller", caller)
		r.Header.Set("Content-Type", kind)
		response, err := client.RoundTrip(r)
		require.NoError(t, err)
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		return response.StatusCode, string(text)
	}

	type row struct{ route, query, kind, body, allowed string }
	const sandbox, owners, readers = "/frameworks/f-1/tasks/t-1", "owner operator", "owner other namesake viewer operator"
	var session bytes.Buffer
	require.NoError(t, stream.NewConn(nil, &session).SendJSON(stream.Start, execIn("t-1", "true")))
	rows := []row{
		{route: "GET /health", allowed: readers + " slave nobody"},
		{route: "GET /ready", allowed: readers + " slave nobody"},
		{route: slavehttp.ExecutorPath, allowed: readers + " slave nobody"}, // it has its own tokens
		{route: "GET /metrics", allowed: "viewer operator"}, {route: "GET /metrics/snapshot", allowed: "viewer operator"},
		{route: "GET /files/browse", query: "?path=" + sandbox, allowed: owners},
		{route: "GET /volumes", allowed: readers},
		{route: "GET /volumes/archive", query: "?role=db&id=v", allowed: "operator"}, {route: "PUT /volumes/archive", query: "?role=db&id=v", allowed: "operator"},
		{route: "GET /volumes/trash/archive", query: "?entry=e", allowed: "operator"}, {route: "DELETE /volumes/trash", query: "?entry=e", allowed: "operator"},
		{route: "POST /volumes/trash/recover", query: "?entry=e&role=db&id=v", allowed: "operator"},
		{route: "POST " + stream.SessionPath, kind: stream.SessionType, body: session.String(), allowed: owners},
	}
	for _, path := range []string{"read", "download", "follow"} {
		rows = append(rows, row{route: "GET /files/" + path, query: "?path=" + sandbox + "/stdout", allowed: owners})
	}
	for _, path := range append([]string{"/state", "/version", "/containers", "/monitor/statistics"}, clusterPaths...) {
		rows = append(rows, row{route: "GET " + path, allowed: readers})
	}
	call := func(name, arguments, allowed string) {
		rows = append(rows, row{route: "POST " + slavehttp.AgentPath, kind: "application/json", allowed: allowed,
			body: `{"type":"` + name + `","` + strings.ToLower(name) + `":{` + arguments + `}}`})
	}
	nested := `"container_id":{"value":"n","parent":{"value":"` + s.live.all("")[0].Container + `"}}`
	call("GET_STATE", "", readers)
	call("GET_METRICS", "", "viewer operator")
	call("LIST_FILES", `"path":"`+sandbox+`"`, owners)
	call("READ_FILE", `"path":"`+sandbox+`/stdout","offset":0`, owners)
	call("LAUNCH_NESTED_CONTAINER_SESSION", nested+`,"command":{"value":"true"}`, owners)
	for _, name := range []string{"ATTACH_CONTAINER_OUTPUT", "ATTACH_CONTAINER_INPUT", "WAIT_CONTAINER", "WAIT_NESTED_CONTAINER", "KILL_CONTAINER",
		"KILL_NESTED_CONTAINER", "REMOVE_CONTAINER", "REMOVE_NESTED_CONTAINER"} {
		call(name, nested, owners)
	}
	for route := range s.routes() {
		require.True(t, slices.ContainsFunc(rows, func(r row) bool { return r.route == route }), "%s has no row", route)
	}
	for _, r := range rows {
		method, path, found := strings.Cut(r.route, " ")
		if !found {
			method, path = "GET", r.route
		}
		for caller := range callers {
			status, text := ask(caller, method, path+r.query, r.kind, r.body)
			require.Equal(t, slices.Contains(strings.Fields(r.allowed), caller), status != 401 && status != 403, "%s, %s %s: %d %s", caller, r.route, r.body, status, text)
			if caller == "other" || caller == "namesake" {
				require.False(t, status == 200 && strings.Contains(text, "t-1"), "%s shows a foreign task: %s", r.route, text)
			}
		}
	}
	_, state := ask("owner", "GET", "/state", "", "")
	require.Contains(t, state, "t-1")
	mu.Lock()
	require.True(t, slices.ContainsFunc(audited, func(r access.Record) bool {
		return r.Principal == "bob" && r.Action == access.ExecTask && r.Object.Task == "t-1" && r.Result == access.Denied
	}))
	mu.Unlock()

	// A link in one's own sandbox does not lead into another framework's.
	foreign := launch(command("t-2", "ln -s ../../../f-1/tasks/t-1/stdout link"))
	foreign.Framework.ID, foreign.Framework.Principal = "f-2", "bob"
	m.send(foreign)
	m.state("t-2", offer.Running)
	m.state("t-2", offer.Finished)
	status, _ := ask("other", "GET", "/files/read?path=/frameworks/f-2/tasks/t-2/link", "", "")
	require.Equal(t, 404, status)
	status, _ = ask("other", "GET", "/files/read?path=/frameworks/f-2/tasks/t-2/stdout", "", "")
	require.Equal(t, 200, status, "an ended task stays its owner's")

	fixture, err := os.ReadFile("testdata/roles/" + ownerFile)
	require.NoError(t, err)
	written, err := os.ReadFile(filepath.Join(dir, "slaves/s-1/frameworks/f-1", ownerFile))
	require.NoError(t, err)
	require.JSONEq(t, string(fixture), string(written))
	gone, err := s.deleteSandbox(context.Background(), filepath.Join(dir, "slaves/s-1/frameworks/f-2/tasks/t-2"))
	require.NoError(t, err)
	require.True(t, gone)
	require.NoDirExists(t, filepath.Join(dir, "slaves/s-1/frameworks/f-2"))
	s.Leave()
	s.stop()
}

func TestOwnerFileFixtureOpens(t *testing.T) {
	owner, ok := readOwner("testdata")
	require.True(t, ok)
	require.Equal(t, ownerRecord{Principal: "alice", Name: "etl"}, owner)
}

func TestContainersHasATenantsInstances(t *testing.T) {
	t.Parallel()
	policy, err := access.Compile(&access.Policy{Rules: []access.Rule{
		{Principals: []string{"root"}, Grant: "admin"}, {Principals: []string{"ann"}, Grant: "tenant", Apps: []string{"/alpha"}}}})
	require.NoError(t, err)
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, Listener: ln, Authorizer: policy,
		Authenticator: access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) { return access.Principal{Name: "ann"}, nil })})
	<-s.Ready()
	const suffix = "_web.0a1b2c3d-0000-4000-8000-000000000001"
	for _, id := range []offer.TaskID{"alpha" + suffix, "omega" + suffix} {
		instance := launch(command(id, "exec sleep 1000"))
		instance.Framework.Principal, instance.Framework.Name = "marathon", "marathon"
		m.send(instance)
		m.state(id, offer.Running)
	}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+ln.Addr().String()+"/containers", nil)
	require.NoError(t, err)
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	require.NoError(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Contains(t, string(body), "alpha"+suffix)
	require.NotContains(t, string(body), "omega")
	s.Leave()
	s.stop()
}
