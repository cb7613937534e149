package task_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var (
	setUps   atomic.Int64
	settings = task.Setup(func(context.Context) (string, error) {
		return fmt.Sprintf("%s %s %d", os.Getenv("DATABASE"), os.Getenv("PASSWORD"), setUps.Add(1)), nil
	})
)

func operator(t *testing.T, c *clustertest.Cluster) *client.Client {
	op, err := client.New(client.Config{Masters: c.Masters()})
	require.NoError(t, err)
	t.Cleanup(op.Close)
	return op
}

// seen returns an attempt as the command and the console see it, once it has ended.
func seen(ctx context.Context, t *testing.T, l *launcher.Launcher, op *client.Client, id string) (found client.Task) {
	call, _, _ := strings.Cut(id, ".")
	j, err := l.Inspect(ctx, call)
	require.NoError(t, err)
	slot := j.History[slices.IndexFunc(j.History, func(a job.Attempt) bool { return a.Task == id })].Slot

	testenv.Eventually(t, "the end of task "+id, func() bool {
		found, err = op.FindTask(ctx, "", cmp.Or(slot, id))
		return err == nil && found.State.Terminal()
	})
	found.ID, found.Slot = offer.TaskID(id), offer.TaskID(slot)
	return found
}

func TestSetup_GetsEnvironmentAndSecrets(t *testing.T) {
	testenv.Integration(t) // slow
	inBothModes(t, func(t *testing.T, o task.Options) {
		c := clustertest.Start(t, clustertest.Config{Configure: func(_ int, cfg *meros.Config) {
			cfg.Slave.FunctionEnvironment = []offer.Variable{{Name: "DATABASE", Value: "db:5432"}}
		}})
		l, _ := startLauncher(t, c)
		ctx, op := deadline(t), operator(t, c)
		for _, name := range []string{"one", "two"} {
			_, err := op.SetSecret(ctx, name, offer.Secret("hunter-"+name))
			require.NoError(t, err)
		}
		call := func(secret string) (string, error) {
			if o.Secrets = nil; secret != "" {
				o.Secrets = []offer.SecretRef{{Name: secret, Variable: "PASSWORD"}}
			}
			return script.With(o).Call(ctx, l, "", scene{Do: "setting"})
		}
		for _, c := range [][2]string{{"one", "hunter-one"}, {"one", "hunter-one"}, {"two", "hunter-two"}, {"", ""}} {
			out, err := call(c[0])
			require.NoError(t, err)
			require.Equal(t, "db:5432 "+c[1]+" 1", out)
		}
		_, err := call("absent")
		require.ErrorContains(t, err, `"absent"`)

		r, err := l.Do(ctx, launcher.Task{Task: offer.Task{ID: "command", Resources: resource.Must("cpus:1;mem:64"),
			Command: &offer.Command{Shell: true, Value: `test -z "$DATABASE"`}}})
		require.NoError(t, err)
		require.NoError(t, r.Err(), "a command does not get the functions' environment")
	})
}

// The launcher gives a secret to calls whose submitter knows nothing of it.
func TestSetup_SecretsFromLauncher(t *testing.T) {
	inBothModes(t, func(t *testing.T, o task.Options) {
		l, err := launcher.New(launcher.Config{Store: store.InCluster(), Prepare: task.GiveSecrets(offer.SecretRef{Name: "db", Variable: "PASSWORD"})})
		require.NoError(t, err)
		c := clustertest.Start(t, clustertest.Config{Setup: func(_ int, n *meros.Node) { require.NoError(t, n.Register("jobs", l.Serve)) }})
		ctx := deadline(t)
		_, err = operator(t, c).SetSecret(ctx, "db", offer.Secret("hunter"))
		require.NoError(t, err)
		out, err := script.With(o).Call(ctx, l, "", scene{Do: "setting"})
		require.NoError(t, err)
		require.Equal(t, " hunter 1", out)
	})
}

// The test cluster's slaves have no cgroups.
func TestLimits_NeedNoCgroups(t *testing.T) {
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, l := start(t)
		o.Resources, o.Limits = resource.Must("cpus:0.001;mem:1"), []offer.Limit{{Name: resource.CPUs, Amount: offer.NoLimit}}
		_, err := square.With(o).Call(ctx, l, "", 2)
		require.NoError(t, err)
	})
}

func TestOperatorSeesErrorAndLog(t *testing.T) {
	inBothModes(t, func(t *testing.T, o task.Options) {
		c := clustertest.Start(t, clustertest.Config{})
		l, _ := startLauncher(t, c)
		ctx, op, f := deadline(t), operator(t, c), script.With(o)
		_, err := f.Call(ctx, l, "failed", scene{Do: "permanent"})
		require.Error(t, err)
		require.Equal(t, "wrapped: no such customer", seen(ctx, t, l, op, "failed").Message)

		_, err = f.Call(ctx, l, "parent", scene{Do: "sum", N: 1, Warm: o.Warm})
		require.NoError(t, err)
		suspended := seen(ctx, t, l, op, "parent")
		require.Equal(t, offer.Killed, suspended.State, "it has not failed")
		require.Contains(t, suspended.Message, "suspended until its children have ended")

		for n := range 3 {
			_, err := f.Call(ctx, l, fmt.Sprint("log-", n), scene{Do: "log", N: n})
			require.NoError(t, err)
		}
		var lines strings.Builder
		require.NoError(t, op.Output(ctx, seen(ctx, t, l, op, "log-1"), &lines, client.OutputOptions{Call: true}))
		require.Regexp(t, `^\S+ \S+ INFO working function=script job=log-1 task=log-1 n=1\n$`, lines.String())
	})
}

func TestCheckpoint_SurvivesCrashOfProcess(t *testing.T) {
	t.Parallel()
	ctx, l := start(t)
	out, err := script.With(retried).Call(ctx, l, "", scene{Do: "crash"})
	require.NoError(t, err)
	require.Equal(t, "resumed at 7", out)
}

func TestHeartbeat_EndsHungProcess(t *testing.T) {
	testenv.Integration(t) // the function gets 3 s to return
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, l := start(t)
		neighbour, g := obey.With(o), newGate(t)
		require.NoError(t, neighbour.Submit(ctx, l, "neighbour", g.order("hold")))
		who, release := g.arrival()
		o.Heartbeat = 100 * time.Millisecond
		_, err := script.With(o).Call(ctx, l, "", scene{Do: "hang"})
		require.ErrorIs(t, err, task.ErrHung)
		if o.Warm {
			awaitExit(t, who.PID)
			_, release = g.arrival()
		}
		release()
		_, err = neighbour.Wait(ctx, l, "neighbour")
		require.NoError(t, err)
	})
}

func TestFunctionEnvironment_IsNotOnDisk(t *testing.T) {
	inBothModes(t, func(t *testing.T, o task.Options) {
		var dirs []string
		runtimeDir := testenv.WorkDir(t)
		c := clustertest.Start(t, clustertest.Config{Configure: func(_ int, cfg *meros.Config) {
			dirs, cfg.Slave.RuntimeDir = []string{cfg.Dir, runtimeDir}, runtimeDir
			cfg.Slave.FunctionEnvironment = []offer.Variable{{Name: "DATABASE", Value: "hunter-2"}}
		}})
		l, _ := startLauncher(t, c)
		g := newGate(t)
		require.NoError(t, obey.With(o).Submit(deadline(t), l, "a", g.order("hold")))
		g.arrival()
		plans := 0
		check := func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() {
				content, _ := os.ReadFile(path) // it may be gone
				require.False(t, bytes.Contains(content, []byte("hunter-2")), path)
				plans += bytes.Count(content, []byte("MESOS_SANDBOX"))
			}
			return nil
		}
		for _, dir := range dirs {
			require.NoError(t, filepath.WalkDir(dir, check))
		}
		require.Positive(t, plans, "the walk has seen the container's stored environment")
	})
}
