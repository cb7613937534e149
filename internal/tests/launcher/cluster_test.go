package launcher_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// logAndBlock writes a line, and then returns at once or when it is killed.
var logAndBlock = task.Func("log-and-block", func(ctx context.Context, blocks bool) (bool, error) {
	task.Logger(ctx).Info("begins")
	if blocks {
		<-ctx.Done()
	}
	return blocks, ctx.Err()
}).With(task.Options{Warm: true})

func TestMain(m *testing.M) {
	slave.Supervise(task.Funcs(logAndBlock))
	goleak.VerifyTestMain(m)
}

// runLauncher runs a launcher on st until stop is called, or the test ends.
func runLauncher(t *testing.T, c *clustertest.Cluster, st store.Store) (l *launcher.Launcher, stop func()) {
	return runLauncherAs(t, c, st, false)
}

func runLauncherAs(t *testing.T, c *clustertest.Cluster, st store.Store, standBy bool) (l *launcher.Launcher, stop func()) {
	l, err := launcher.New(launcher.Config{Store: st})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	cfg, ended := c.Framework("jobs"), make(chan struct{})
	cfg.StandBy = standBy
	go func() {
		defer close(ended)
		if err := l.Run(ctx, cfg); err != nil {
			t.Error(err)
		}
	}()
	stop = func() { cancel(); <-ended }
	t.Cleanup(stop)
	return l, stop
}

func script(id, text string, after ...string) launcher.Task {
	return launcher.Task{After: after,
		Task: offer.Task{ID: offer.TaskID(id), Resources: resource.Must("cpus:1;mem:32"), Command: &offer.Command{Shell: true, Value: text}}}
}

// sharedDir returns a directory that tasks can write.
func sharedDir(t *testing.T) string {
	dir, err := meros.TempDir("launcher")
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	require.NoError(t, os.Chmod(dir, 0o777))
	return dir
}

// A full store refuses new tasks and runs none of them. Accepted ones end, and then there is room.
func TestDurableFullStore(t *testing.T) {
	t.Parallel()
	dir := sharedDir(t)
	c := clustertest.Start(t, clustertest.Config{Configure: func(_ int, cfg *meros.Config) { cfg.Master.MaxStore = 64 << 10 }})
	l, _ := runLauncher(t, c, store.InCluster())
	ctx := t.Context()
	large := func(id string, after ...string) launcher.Task {
		task := script(id, "echo run >>"+filepath.Join(dir, id), after...)
		task.Task.Data = make([]byte, 10<<10)
		return task
	}
	require.NoError(t, l.Enqueue(ctx, script("gate", "until [ -e "+dir+"/open ]; do sleep 0.02; done")))
	accepted := 0
	for ; ; accepted++ {
		err := l.Enqueue(ctx, large(fmt.Sprint("job-", accepted), "gate"))
		if err != nil {
			require.ErrorIs(t, err, store.ErrFull)
			break
		}
	}
	require.Positive(t, accepted)
	for i := range 5 { // these are placed while their commit is on its way
		_, err := l.Do(ctx, large(fmt.Sprint("refused-", i)))
		require.ErrorIs(t, err, store.ErrFull)
	}
	require.NoError(t, os.WriteFile(dir+"/open", nil, 0o644))
	for i := range accepted {
		r, err := l.Wait(ctx, fmt.Sprint("job-", i))
		require.NoError(t, errors.Join(err, r.Err()))
	}
	r, err := l.Do(ctx, large("refused-0"))
	require.NoError(t, errors.Join(err, r.Err()))
	runs, err := os.ReadFile(dir + "/refused-0")
	require.NoError(t, err)
	require.Equal(t, "run\n", string(runs))
	require.NoFileExists(t, dir+"/refused-1")
}

func TestDurableOnAFile(t *testing.T) {
	t.Parallel()
	dir := sharedDir(t)
	c := clustertest.Start(t, clustertest.Config{})
	open := func() *store.File {
		st, err := store.Open(filepath.Join(dir, "state.db"))
		require.NoError(t, err)
		t.Cleanup(func() { st.Close() })
		return st
	}
	st, ctx := open(), t.Context()
	l, stop := runLauncher(t, c, st)
	task := script("a", "echo run >>"+dir+"/runs; until [ -e "+dir+"/open ]; do sleep 0.02; done; exit 7")
	require.NoError(t, l.Enqueue(ctx, task))
	testenv.Eventually(t, "the task runs", func() bool { _, err := os.Stat(dir + "/runs"); return err == nil })
	waiting := make(chan error, 1)
	l.Send(launcher.Request{Wait: "a"}, func(_ launcher.Result, err error) { waiting <- err })
	stop()
	require.ErrorIs(t, <-waiting, launcher.ErrStopped)
	require.NoError(t, st.Close())

	require.NoError(t, os.WriteFile(dir+"/open", nil, 0o644))
	l, _ = runLauncher(t, c, open())
	r, err := l.Do(ctx, task)
	require.NoError(t, err)
	require.Equal(t, &offer.Exit{Code: 7}, r.Exit)
	runs, err := os.ReadFile(dir + "/runs")
	require.NoError(t, err)
	require.Equal(t, "run\n", string(runs))
}
