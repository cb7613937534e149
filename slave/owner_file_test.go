package slave

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// Alice of team a, of team b, and of both read the sandboxes of a framework whose principal is alice.
func TestOwnerFile_KeepsNamesakesApart(t *testing.T) {
	t.Parallel()
	policy, err := access.Compile(&access.Policy{Rules: []access.Rule{
		{Principals: []string{"group:a"}, Grant: "tenant", Roles: []string{"a"}},
		{Principals: []string{"group:b"}, Grant: "tenant", Roles: []string{"b"}}}})
	require.NoError(t, err)
	withoutRoles, err := os.ReadFile("testdata/" + ownerFile)
	require.NoError(t, err)

	network, dir := memtransport.New(), workDir(t)
	m := newMaster(t, network, "master:5050", 1)
	s := startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network})
	<-s.Ready()
	start := func(id offer.TaskID, role, line string) {
		l := launch(command(id, line))
		l.Framework.Principal, l.Role = "alice", role
		m.send(l)
		m.state(id, offer.Running)
	}
	readers := func(framework offer.FrameworkID, task offer.TaskID) (allowed []string) {
		for name, groups := range map[string][]string{"a": {"a"}, "b": {"b"}, "both": {"a", "b"}} {
			ctx := (&access.Checker{Authorizer: policy}).Context(t.Context(), access.Principal{Name: "alice", Groups: groups}, "", "")
			if access.Can(ctx, access.ReadTask, s.objectOf(ctx, framework, task)) {
				allowed = append(allowed, name)
			}
		}
		return allowed
	}
	makeOld := func(framework string) {
		parent := filepath.Join(dir, "slaves/s-1/frameworks", framework)
		require.NoError(t, os.MkdirAll(parent, 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(parent, ownerFile), withoutRoles, 0o600))
	}

	start("t-1", "a", "exec sleep 1000")
	assert.ElementsMatch(t, []string{"a", "both"}, readers("f-1", ""))
	makeOld("f-1")
	assert.ElementsMatch(t, []string{"a", "both"}, readers("f-1", ""), "an older file, while the task runs")

	m.send(&message.Kill{Framework: "f-1", Task: "t-1"})
	for !take(t, "the task's end", m.updates).Status.State.Terminal() {
	}
	testenv.Eventually(t, "the slave forgets the task", func() bool { return len(s.view(t.Context()).Frameworks) == 0 })
	assert.ElementsMatch(t, []string{"a", "both"}, readers("f-1", ""), "an older file, and the task's history")
	makeOld("f-2")
	assert.Empty(t, readers("f-2", ""), "an older file, and no history")

	start("t-3", "b", "true")
	m.state("t-3", offer.Finished)
	assert.ElementsMatch(t, []string{"a", "both"}, readers("f-1", "t-1"), "a later task's role is not that of older sandboxes")

	require.NoError(t, os.Remove(filepath.Join(dir, "slaves/s-1/frameworks/f-1", ownerFile)))
	for id, role := range map[offer.TaskID]string{"t-2": "a", "t-4": "b"} {
		start(id, role, "true")
		m.state(id, offer.Finished)
	}
	assert.Equal(t, []string{"both"}, readers("f-1", ""), "tasks in two roles")
	assert.ElementsMatch(t, []string{"a", "both"}, readers("f-1", "t-2"), "a task has its own role")
	assert.ElementsMatch(t, []string{"b", "both"}, readers("f-1", "t-3"))
	assert.Equal(t, []string{"both"}, readers("f-1", "forgotten"))
}
