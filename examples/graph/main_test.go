//go:build integration

package main

import (
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	os.Exit(m.Run())
}

const want = "3001 offer\n1000 task\n2 slave\n1 master\n"

// texts writes three files of different sizes, the largest last.
func texts(t *testing.T) (dir string, files []string) {
	dir, err := meros.TempDir("graph")
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	for i, text := range []string{"Slave, master; slave: OFFER.", strings.Repeat("task\n", 1000), strings.Repeat("offer ", 3000)} {
		files = append(files, filepath.Join(dir, []string{"a.txt", "b.txt", "c.txt"}[i]))
		require.NoError(t, os.WriteFile(files[i], []byte(text), 0o644))
	}
	return dir, files
}

// The simulated cluster runs no commands. It shows the order, through a restart of the scheduler.
func TestSimulated(t *testing.T) {
	t.Parallel()
	dir, files := texts(t)
	request, err := plan(dir, files, false)
	require.NoError(t, err)
	c := frameworktest.New(t, frameworktest.Config{Slaves: 1, Resources: resource.Must("cpus:2;mem:1024"),
		Runs: func(_ *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
			if task.ID == "count-2" || task.ID == "rank" { // their first attempts
				return 10 * time.Second, offer.Exit{Code: 1}
			}
			return time.Minute, offer.Exit{}
		}})
	var result launcher.Result
	start := func() *launcher.Launcher {
		l, err := newLauncher(io.Discard)
		require.NoError(t, err)
		l.Send(request, func(r launcher.Result, err error) {
			require.NoError(t, err)
			result = r
		})
		return l
	}
	f := c.Start(framework.Config{Name: "graph", StandBy: true}, start())
	c.Run(30 * time.Second)
	f.Kill()
	c.Run(2 * time.Minute)
	f.Restart(start())
	c.Until(time.Hour, func() bool { return result.Done })
	require.NoError(t, result.Err())

	var order []string
	ran := map[offer.TaskID]frameworktest.Process{}
	for _, p := range f.Processes() {
		order, ran[p.Task.ID] = append(order, string(p.Task.ID)), p
	}
	require.ElementsMatch(t, []string{"count-2", "count-1"}, order[:2], "the large files come first")
	require.ElementsMatch(t, []string{"count-0", "count-1", "count-2", "count-2.2", "merge", "rank", "merge.2", "rank.2", "report"}, order)
	require.True(t, ran["merge"].Began.After(ran["count-2.2"].Ended))
	require.WithinDuration(t, ran["merge.2"].Began, ran["rank.2"].Began, time.Second, "the gang is retried as a whole")
	require.True(t, ran["report"].Began.After(ran["rank.2"].Ended))
}

// Real commands on three nodes. The node whose launcher leads dies after the work is submitted.
func TestCluster(t *testing.T) {
	testenv.Integration(t) // real elections
	t.Parallel()
	dir, files := texts(t)
	work, inputs, err := prepare(dir, files)
	require.NoError(t, err)
	request, err := plan(work, inputs, true)
	require.NoError(t, err)
	var launchers [3]*launcher.Launcher
	c := clustertest.Start(t, clustertest.Config{Masters: 3, Slaves: 3, Setup: func(i int, n *meros.Node) {
		launchers[i], err = newLauncher(io.Discard)
		require.NoError(t, err)
		require.NoError(t, n.Register("graph", launchers[i].Serve))
	}})
	_, err = launchers[0].Call(t.Context(), launcher.Request{Tasks: request.Tasks, Groups: request.Groups})
	require.NoError(t, err)
	leader := 0
	for launchers[leader].Session() == nil {
		leader++
	}
	c.Kill(leader)
	c.Restart(leader)

	survivor := launchers[(leader+1)%3]
	result, err := survivor.Call(t.Context(), request)
	require.NoError(t, err)
	require.NoError(t, result.Err())
	top, err := os.ReadFile(filepath.Join(work, "report"))
	require.NoError(t, err)
	require.Equal(t, want, string(top))
	first, err := survivor.Wait(t.Context(), "count-0")
	require.NoError(t, err)
	require.GreaterOrEqual(t, first.Attempts, 2)
}

func TestCommand(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	_, files := texts(t)
	var out strings.Builder
	require.NoError(t, run(t.Context(), "", files, true, &out))
	require.Contains(t, out.String(), "count-0 retrying (TASK_FAILED)")
	require.True(t, strings.HasSuffix(out.String(), want), out.String())
}
