package controller

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/hold"
)

// After the snapshot, one task is restarted and another is added. The restored leader adopts the
// first, kills the second, and launches again.
func TestRestore_AdoptsWhatTheSnapshotKnows(t *testing.T) {
	testenv.Integration(t)
	dir := t.TempDir()
	var knowsOfRestore atomic.Bool
	kind := scriptKind()
	kind.Reconcile = func(o *scripted, p *Pass) error {
		knowsOfRestore.Store(!p.Restored().IsZero())
		return follow(o, p)
	}
	l := startLive(t, kind, clustertest.Config{Configure: func(_ int, cfg *meros.Config) { cfg.Raft.Dir = dir }})
	scale := func(keys ...string) {
		_, err := l.of[0].Apply(l.ctx, "a", script{Keys: keys})
		require.NoError(t, err)
		l.await(0, "a", func(o scripted) bool { return o.Status.Ready == len(keys) })
	}
	shows := func(request, pattern string) {
		testenv.Eventually(t, pattern, func() bool { return regexp.MustCompile(pattern).MatchString(l.ask(0, "", request, "")) })
	}
	const secondAttempt = `~old~\w+\.2","state":"TASK_RUNNING"`
	scale("old")
	var snapshot bytes.Buffer
	require.NoError(t, l.Node(0).Master().Save(l.ctx, &snapshot))
	reply, err := l.of[0].client.call(l.ctx, controllercore.Request{Verb: controllercore.Get, Name: "a"})
	require.NoError(t, err)
	require.NoError(t, l.of[0].client.instance.(*instance).session.Load().Kill(reply.Object.Tasks[0].ID, ""))
	shows("GET v1/objects/a", secondAttempt)
	scale("old", "lost")
	require.False(t, knowsOfRestore.Load())

	l.Kill(0)
	path := filepath.Join(t.TempDir(), "snapshot")
	require.NoError(t, os.WriteFile(path, snapshot.Bytes(), 0o600))
	saved, state, err := master.TakeUp(path, false)
	require.NoError(t, err)
	defer state.Release()
	dir = t.TempDir()
	_, err = raft.Seed(raft.Config{Dir: dir, Cluster: saved.Cluster}, l.Masters()[0], saved.Index, state)
	require.NoError(t, err)
	l.Restart(0)
	shows("GET /tasks", "~lost~")
	require.NoError(t, l.Node(0).Master().Resume(l.ctx, hold.Resumption{Confirmed: true}))

	scale("old", "new")
	require.True(t, knowsOfRestore.Load())
	shows("GET v1/objects/a", secondAttempt)
	testenv.Eventually(t, "the unknown task is killed", func() bool {
		running := l.ask(0, "", "GET /tasks", "")
		return strings.Contains(running, "~old~") && !strings.Contains(running, "~lost~")
	})
}

// The restore happened under a clock that was far ahead.
func TestRestored_IsNeverInTheFuture(t *testing.T) {
	var seen time.Time
	kind := scriptKind()
	kind.Reconcile = func(o *scripted, p *Pass) error {
		seen = p.Restored()
		return follow(o, p)
	}
	s := simulate(t, 1, kind)
	s.put("restored", `"2999-01-01T00:00:00Z"`)
	s.restart()
	s.apply("a", script{})
	s.Run(time.Hour)
	corrected := seen
	require.WithinDuration(t, s.Now().Add(-time.Hour), corrected, time.Minute)

	s.restart()
	s.Run(time.Minute)
	require.Equal(t, corrected, seen)
}
