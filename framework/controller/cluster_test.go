package controller

import (
	"bufio"
	"context"
	"io"
	"iter"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave"
)

var double = task.Func("double", func(_ context.Context, n int) (int, error) { return 2 * n, nil })

func TestMain(m *testing.M) {
	slave.Supervise(task.Funcs(double, ownPorts))
	os.Exit(m.Run())
}

// A live is a real cluster with an instance of a kind on each node.
type live struct {
	*clustertest.Cluster
	t   *testing.T
	ctx context.Context
	of  [3]*Controller[script, tally]
}

func startLive(t *testing.T, kind Kind[script, tally], cfg clustertest.Config) *live {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	l := &live{t: t, ctx: ctx}
	cfg.Setup = func(i int, n *meros.Node) {
		l.of[i], _ = New(kind, Config{})
		require.NoError(t, n.Register(kind.Name, l.of[i].Serve))
	}
	l.Cluster = clustertest.Start(t, cfg)
	for _, c := range l.of[:l.Len()] {
		_, err := c.List(ctx)
		require.NoError(t, err)
	}
	return l
}

func (l *live) await(node int, name string, cond func(scripted) bool) (last scripted) {
	l.t.Helper()
	for o, err := range l.of[node].Watch(l.ctx, name) {
		require.NoError(l.t, err, "last: %+v", last)
		if last = o; cond(o) {
			break
		}
	}
	return last
}

func (l *live) open(node int, token, request, body string) *http.Response {
	method, path, _ := strings.Cut(request, " ")
	if !strings.HasPrefix(path, "/") {
		path = "/service/script/" + path
	}
	r, err := http.NewRequestWithContext(l.ctx, method, "http://"+l.Node(node).Addr()+path, strings.NewReader(body))
	require.NoError(l.t, err)
	r.Header.Set("Content-Type", "application/json")
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	answer, err := http.DefaultClient.Do(r)
	require.NoError(l.t, err)
	return answer
}

// ask returns the status line and the body.
func (l *live) ask(node int, token, request, body string) string {
	answer := l.open(node, token, request, body)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	require.NoError(l.t, err)
	return answer.Status + " " + string(text)
}

func TestClient_WorksOnAStandbyThroughAFailover(t *testing.T) {
	testenv.Integration(t) // real elections
	l := startLive(t, scriptKind(), clustertest.Config{Masters: 3, Slaves: 3})
	leader := 0
	for !strings.Contains(l.ask(leader, "", "GET metrics/prometheus", ""), "controller_leading 1") {
		leader = (leader + 1) % 3
	}
	standby := (leader + 1) % 3
	c := l.of[standby]
	_, err := c.ApplyIf(l.ctx, "a", 0, script{Keys: keys(1), Command: "true"})
	require.NoError(t, err)
	_, err = c.ApplyIf(l.ctx, "a", 0, script{})
	require.ErrorIs(t, err, ErrConflict)
	l.await(standby, "a", func(o scripted) bool { return o.Status.Finished == 1 })
	next, stop := iter.Pull2(c.Watch(l.ctx, "a"))
	defer stop()
	next()
	require.NoError(t, c.Delete(l.ctx, "a", DeleteOptions{}))
	for err = nil; err == nil; {
		_, err = c.Get(l.ctx, "a")
	}
	require.ErrorIs(t, err, ErrNotFound)
	for _, name := range keys(13) { // more than one message between instances holds
		_, err = c.Apply(l.ctx, name, script{Command: strings.Repeat("x", 250_000)})
		require.NoError(t, err)
	}
	all, err := c.List(l.ctx)
	require.NoError(t, err)
	require.Equal(t, 13, len(all))

	l.Kill(leader)
	o, err := c.ApplyIf(l.ctx, "0", 1, script{})
	require.NoError(t, err)
	require.EqualValues(t, 2, o.Generation)
	o, err, _ = next()
	require.NoError(t, err)
	require.Equal(t, scripted{Name: "a", Deleted: true}, o, "the new leader has never known it")
	_, err = l.of[leader].Get(l.ctx, "0")
	require.ErrorIs(t, err, errStopped)
}

func TestHTTP(t *testing.T) {
	l := startLive(t, scriptKind(), clustertest.Config{Slaves: -1})
	watch := l.open(0, "", "GET v1/objects?watch", "")
	defer watch.Body.Close()
	lines := bufio.NewScanner(watch.Body)
	awaitLine := func(text string) {
		for !strings.Contains(lines.Text(), text) {
			require.True(t, lines.Scan(), text)
		}
	}
	expect := func(steps ...[3]string) {
		for _, step := range steps {
			require.Regexp(t, step[2], l.ask(0, "", step[0], step[1]), step[0])
		}
	}
	awaitLine(`{"type":"synced"}`)
	expect([][3]string{
		{"PUT v1/objects/a?dry_run=TRUE", `{"spec": {}}`, `^200.*"result":"created"`},
		{"PUT v1/objects/a?dryrun=true", `{"spec": {}}`, `^400.*allowed: dry_run`},
		{"PUT v1/objects/a", `{"spec": {"kes": []}}`, `^400.*spec: unknown field .*kes.*allowed: keys`},
		{"PUT v1/objects/a", `{"spec": {"gang": -1}}`, `^400.*gang: is negative`},
		{"PUT v1/objects/a", `{"kind": "other", "spec": {}}`, `^400.*is not served here`},
		{"PUT v1/objects/a", `{}`, `^400.*spec: is missing`},
		{"PUT v1/objects/a", `{"spec": {"command": "` + strings.Repeat("x", 300_000) + `"}}`, `^400.*at most 262144`},
		{"PUT v1/objects/a", strings.Repeat(" ", maxBodyBytes+1), `^413`},
		{"PUT v1/objects/a:b", `{"spec": {}}`, `^400.*the name is not valid`},
		{"GET v1/objects/a", "", `^404`},
		{"GET v1/objects", "", `^200.*"objects":\[\]`},
		{"PUT v1/objects/A", `{"spec": {"protect": 1}}`, `^201.*"name":"a"`},
		{"PUT v1/objects/a", `{"Spec": {"PROTECT": 1.0}}`, `^200.*"result":"unchanged"`},
		{"PUT v1/objects/a", `{"generation": 7, "spec": {}}`, `^409.*has generation 1, not 7`},
		{"PUT v1/objects/a", `{"generation": 1, "spec": {"keys": ["k"]}}`, `^200.*"result":"changed".*"previous":{"protect":1}`},
	}...)
	awaitLine(`"observed_generation":2`)
	expect([][3]string{
		{"GET v1/objects/a", "", `^200.*"id":"script~a~k~\w+","state":"waiting".*"why":"\w`},
		{"GET metrics/prometheus", "", `controller_tasks 1\n`},
		{"DELETE v1/objects/a?wipe=", "", `^400.*wipe`},
		{"DELETE v1/objects/a?wipe&force=", "", `^400.*force`},
		{"DELETE v1/objects/a?dry_run=true&force", "", `^200`},
		{"GET v1/objects/a", "", `^200`},
		{"DELETE v1/objects/a", "", `^202.*"deleting":true`},
		{"DELETE v1/objects/b", "", `^404`},
	}...)
	awaitLine(`"type":"deleted"`)
}

func TestFunctionTask_HasItsResult(t *testing.T) {
	l := startLive(t, Kind[script, tally]{Name: "script", Reconcile: func(o *scripted, p *Pass) error {
		if t, _ := p.Task("call"); t.Ended {
			var err error
			o.Status.Finished, err = double.Result(t.Result())
			return err
		}
		call, err := double.Task("call", 21)
		p.Start("call", "", call)
		return err
	}}, clustertest.Config{})
	_, err := l.of[0].Apply(l.ctx, "a", script{})
	require.NoError(t, err)
	o := l.await(0, "a", func(o scripted) bool { return o.Status.Finished > 0 || o.Error != "" })
	require.Equal(t, 42, o.Status.Finished, o.Error)
}

func TestReady_WaitsForTheHealthCheck(t *testing.T) {
	l := startLive(t, scriptKind(), clustertest.Config{})
	var healthy atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !healthy.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()
	_, err := l.of[0].Apply(l.ctx, "a", script{Keys: keys(1), Health: uint16(server.Listener.Addr().(*net.TCPAddr).Port)})
	require.NoError(t, err)
	get := func() string { return l.ask(0, "", "GET v1/objects/a", "") }
	testenv.Eventually(t, "it runs", func() bool { return strings.Contains(get(), "TASK_RUNNING") })
	require.Contains(t, get(), `"ready_count":0`)
	healthy.Store(true)
	l.await(0, "a", func(o scripted) bool { return o.Status.Ready == 1 })
}

func TestSecret_ReachesTheTask(t *testing.T) {
	l := startLive(t, scriptKind(), clustertest.Config{})
	_, err := l.Node(0).Master().SetSecret(l.ctx, "db", offer.Secret("hunter"))
	require.NoError(t, err)
	_, err = l.of[0].Apply(l.ctx, "a", script{Keys: keys(1), Secret: "db", Command: `test "$SECRET" = hunter`})
	require.NoError(t, err)
	l.await(0, "a", func(o scripted) bool { return o.Status.Finished == 1 })
}
