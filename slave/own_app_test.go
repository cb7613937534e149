package slave

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/proto/stream"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

func TestSessions_OwnApp(t *testing.T) {
	t.Parallel()
	policy, err := access.Compile(&access.Policy{Rules: []access.Rule{
		{Principals: []string{"owner", "ungranted"}, Grant: "tenant", Apps: []string{"/shop"}},
		{Principals: []string{"other"}, Grant: "tenant", Apps: []string{"/blog"}},
		{Principals: []string{"other user"}, Grant: "tenant", Apps: []string{"/shop"}, Users: []string{"shop"}},
		{Principals: []string{"owner", "other", "other user"}, Actions: []access.Action{access.ExecTask}, Frameworks: []string{access.OwnApps}}}})
	require.NoError(t, err)
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	s := startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network})
	<-s.Ready()
	const id = "shop_db.0a1b2c3d-0000-4000-8000-000000000001"
	m.send(launch(command(id, "exec sleep 1000")))
	m.state(id, offer.Running)
	enters := func(who, framework, container string, task offer.TaskID) bool {
		ctx := (&access.Checker{Authorizer: policy}).Context(t.Context(), access.Principal{Name: who}, "", "")
		return s.appIn(ctx, container, access.Object{FrameworkName: framework, Task: task}).admits(ctx)
	}
	container := s.live.all("")[0].Container
	require.True(t, enters("owner", "marathon", container, id))
	require.False(t, enters("owner", "etl", container, id))
	require.False(t, enters("owner", "marathon", "", id))
	require.False(t, enters("ungranted", "marathon", container, id))
	require.False(t, enters("other user", "marathon", container, id))
	require.False(t, enters("other", "marathon", container, "blog_db.0a1b2c3d-0000-4000-8000-000000000001"), "the container decides")
	s.adopted(&slavecore.Adopt{Container: "adopted", Framework: "f-1", Task: id, User: "shop"})
	require.True(t, enters("other user", "marathon", "adopted", id), "a restart keeps the task's user")
	require.False(t, enters("owner", "marathon", "adopted", id))
	s.live.remove("adopted")
	m.send(&message.Kill{Framework: "f-1", Task: id})
	for !take(t, "the task's end", m.updates).Status.State.Terminal() {
	}
}

// An operator may deploy an app in a tenant's group that the tenant could not have deployed.
func TestSessions_OwnAppObeysAdmission(t *testing.T) {
	t.Parallel()
	tenants := []string{"tenant", "granted", "unrestricted"}
	policy, err := access.Compile(&access.Policy{
		Rules: []access.Rule{
			{Principals: tenants, Grant: "tenant", Apps: []string{"/shop"}, Secrets: []string{"shop"}},
			{Principals: []string{"unrestricted"}, Grant: "tenant", Secrets: []string{"ops"}, TaskPrincipals: []string{"ops"}},
			{Principals: tenants, Actions: []access.Action{access.ExecTask}, Frameworks: []string{access.OwnApps}},
			{Principals: []string{"granted"}, Actions: []access.Action{access.ExecTask}, Frameworks: []string{"name:marathon"}}},
		Admission: []access.Admission{
			{Principals: tenants[:2], HostPaths: []string{"/srv/shop", "/etc:ro"}, Networks: []string{"bridge"}, Runners: []string{"wasm"},
				Images: []string{}, Limits: map[string]resource.Scalar{"mem": 0}}}, // exec does not lift these two
	})
	require.NoError(t, err)
	mounts := func(path string) func(*offer.Task) {
		return func(t *offer.Task) { t.Volumes = []offer.Volume{{ContainerPath: "data", HostPath: path}} }
	}
	uses := func(secret string) func(*offer.Task) {
		return func(t *offer.Task) { t.Secrets = []offer.SecretRef{{Name: secret, Variable: "PASSWORD", Ticket: "t"}} }
	}
	carries := func(sources ...string) func(*offer.Task) {
		return func(t *offer.Task) {
			t.Command.Environment = []offer.Variable{{Name: "PASSWORD", Value: "sesame"}}
			t.Command.SecretVariables = []string{"PASSWORD"}
			for _, source := range sources {
				t.Command.Environment = append(t.Command.Environment, offer.Variable{Name: "MEROS_SECRET_SOURCES", Value: source})
			}
		}
	}
	apps := []struct {
		name    string
		change  func(*offer.Task)
		refusal map[string]string // by caller
	}{
		{"plain", func(*offer.Task) {}, nil},
		{"data", mounts("/srv/shop"), nil},
		{"backup", mounts("/etc"), map[string]string{"tenant": "refuse the host path"}},
		{"probe", func(t *offer.Task) { t.Network = offer.NetworkHost }, map[string]string{"tenant": "refuse the network"}},
		{"wasm", func(t *offer.Task) { t.Runner = "wasm" }, map[string]string{"unrestricted": "refuse the runner"}},
		{"db", uses("shop/db"), nil},
		{"agent", uses("ops/key"), map[string]string{"tenant": "secret.use"}},
		{"web", carries("shop/key\nshop/db"), nil},
		{"relay", carries("shop/key\nops/db"), map[string]string{"tenant": "ops/db", "unrestricted": "ops/db"}},
		{"older", carries(), map[string]string{"tenant": "restart the app", "unrestricted": "restart the app"}},
		{"scaler", func(t *offer.Task) { t.Principal = offer.PrincipalRef{Name: "ops", Ticket: "t"} }, map[string]string{"tenant": "principal.use"}},
	}

	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	cfg := Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, Sessions: true,
		Runner: &isolationtest.Runner{}, Runners: map[string]isolation.Runner{"wasm": &isolationtest.Runner{}}}
	s := startSlave(t, cfg)
	<-s.Ready()
	idOf := func(app string) string { return "shop_" + app + ".0a1b2c3d-0000-4000-8000-000000000001" }
	for _, app := range apps {
		task := command(offer.TaskID(idOf(app.name)), "sleep 1000")
		task.Network = offer.NetworkBridge
		app.change(&task)
		l := launch(task)
		l.Framework.Name = "marathon"
		m.send(l)
		m.state(task.ID, offer.Running)
	}

	check := func(when string) {
		for _, app := range apps {
			for _, caller := range tenants {
				var body bytes.Buffer
				require.NoError(t, stream.NewConn(nil, &body).SendJSON(stream.Start, execIn(idOf(app.name), "true")))
				ctx := (&access.Checker{Authorizer: policy}).Context(t.Context(), access.Principal{Name: caller}, "", "")
				r, w := httptest.NewRequestWithContext(ctx, http.MethodPost, stream.SessionPath, &body), httptest.NewRecorder()
				r.Header.Set("Content-Type", stream.SessionType)
				s.serveSession(w, r)

				want, refusal := http.StatusOK, app.refusal[caller]
				if refusal != "" {
					want = http.StatusForbidden
				}
				assert.Equal(t, want, w.Code, "%s in %s %s", caller, app.name, when)
				assert.Contains(t, w.Body.String(), refusal)
			}
		}
	}
	check("after the launch")
	s.stop()
	s = startSlave(t, cfg)
	<-s.Ready()
	testenv.Eventually(t, "all are adopted", func() bool { return len(s.live.all("")) == len(apps) })
	check("after a restart")
}

func TestKill_SendsTheTasksStopSignal(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network})
	take(t, "a registration", m.register)
	task := command("t-1", `trap "exit 0" WINCH; touch trapped; while :; do sleep 0.05; done`)
	task.Kill.Grace, task.StopSignal = time.Hour, 28
	m.send(launch(task))
	trapped := filepath.Join(m.state("t-1", offer.Running).Container.Sandbox, "trapped")
	require.Eventually(t, func() bool { return len(globbed(trapped)) == 1 }, testenv.Timeout, time.Millisecond)
	m.send(&message.Kill{Framework: "f-1", Task: "t-1"})
	st := take(t, "the task's end", m.updates).Status
	for !st.State.Terminal() {
		st = take(t, "the task's end", m.updates).Status
	}
	require.True(t, st.Exit.Success())
}
