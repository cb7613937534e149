package slave

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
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
		return access.ExecsOwnApp(ctx, s.appIn(container, access.Object{FrameworkName: framework, Task: task}))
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
