package task_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
)

func TestCallOutput_OutlastsItsWorker(t *testing.T) {
	t.Parallel()
	var dir string
	c := clustertest.Start(t, clustertest.Config{Configure: func(_ int, cfg *meros.Config) { dir = cfg.Dir }})
	l, _ := startLauncher(t, c)
	o := task.Options{Warm: true, IdleTimeout: 50 * time.Millisecond}
	ctx, op := deadline(t), operator(t, c)
	var attempts []string
	for n := range 3 {
		id := fmt.Sprint("log-", n)
		_, err := script.With(o).Call(ctx, l, id, scene{Do: "log", N: n})
		require.NoError(t, err)
		result, err := l.Lookup(ctx, id)
		require.NoError(t, err)
		if result.Attempts > 1 { // the slave drops a call until it knows that the previous worker has ended
			id = fmt.Sprint(id, ".", result.Attempts)
		}
		attempts = append(attempts, id)
		who, err := obey.With(o).Call(ctx, l, "", order{})
		require.NoError(t, err)
		awaitExit(t, who.PID)
	}
	output := func(id string) (string, error) {
		var lines strings.Builder
		err := op.Output(ctx, seen(ctx, t, l, op, id), &lines, client.OutputOptions{Call: true})
		return lines.String(), err
	}
	for n, id := range attempts {
		text, err := output(id)
		require.NoError(t, err)
		require.Contains(t, text, fmt.Sprintf("task=%s n=%d\n", id, n))
	}
	old, err := filepath.Glob(filepath.Join(dir, "slave/slaves/*/frameworks/*/old/*"))
	require.NoError(t, err)
	require.NoError(t, os.RemoveAll(old[0]))
	_, err = output(attempts[0])
	require.ErrorIs(t, err, client.ErrNotFound)
}

func TestFunctionLog_ForwardsWithinItsRate(t *testing.T) {
	testenv.Integration(t) // slow
	inBothModes(t, func(t *testing.T, o task.Options) {
		var out harness.Buffer
		c := clustertest.Start(t, clustertest.Config{Configure: func(_ int, cfg *meros.Config) {
			cfg.Slave.FunctionLog, cfg.Slave.FunctionLogRate = slog.New(slog.NewTextHandler(&out, nil)), 20
		}})
		l, _ := startLauncher(t, c)
		ctx := deadline(t)
		logged := func(text string) {
			testenv.Eventually(t, text, func() bool { return strings.Contains(out.String(), text) })
		}
		_, err := script.With(o).Call(ctx, l, "one", scene{Do: "log", N: 7})
		require.NoError(t, err)
		logged(`level=INFO msg=working function=script job=one task=one `)
		require.Contains(t, out.String(), " stream=stderr n=7\n")

		_, err = obey.With(o).Call(ctx, l, "flood", order{Do: "print", Text: "noise\n", Size: 5000})
		require.NoError(t, err)
		logged("function output was not forwarded")
		require.Less(t, strings.Count(out.String(), "line=noise"), 100)
	})
}
