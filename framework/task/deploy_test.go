package task_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/resource"
)

const (
	workerDir     = "MEROS_TEST_WORKER_DIR"
	workerMasters = "MEROS_TEST_WORKER_MASTERS"
	// The new release is the test binary with this text appended.
	releaseMark = "second release"
)

var isNewRelease = sync.OnceValue(func() bool {
	f, err := os.Open("/proc/self/exe")
	if err != nil {
		return false
	}
	defer f.Close()
	size, _ := f.Seek(0, 2)
	tail := make([]byte, len(releaseMark))
	_, _ = f.ReadAt(tail, size-int64(len(tail)))
	return string(tail) == releaseMark
})

var (
	release = task.Func("release", func(context.Context, int) (bool, error) { return isNewRelease(), nil })
	added   = task.Func("added", func(_ context.Context, n int) (int, error) { return n + 1, nil }) // by the new release
)

// A node's warm workers outlive a restart, so the node must leave when the test ends.
const restartSignal, leaveSignal = syscall.SIGTERM, syscall.SIGINT

func runWorkerNode() {
	testenv.ExitWithParent()
	cfg := meros.Config{Dir: os.Getenv(workerDir), Masters: strings.Split(os.Getenv(workerMasters), ","), NoMaster: true}
	cfg.Slave.Isolators, cfg.Slave.Resources, cfg.Slave.DiskHeadroom = []string{"process"}, resource.Must("cpus:4;mem:4096"), -1
	cfg.Slave.ExecutorReregistrationTimeout = testenv.Timeout
	node, err := meros.New(cfg)
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, restartSignal, leaveSignal)
	go func() {
		if <-signals == leaveSignal {
			node.Leave()
		}
		stop()
	}()
	go func() {
		<-node.Ready()
		fmt.Println("ready")
	}()
	if err := node.Run(ctx); err != nil {
		log.Print(err)
	}
	os.Exit(0)
}

func TestDeploy_NoCallFailsAndNewCallsRunNewCode(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Slaves: -1})
	l, _ := startLauncher(t, c)
	ctx, dir := deadline(t), testenv.WorkDir(t)
	program, err := os.ReadFile("/proc/self/exe")
	require.NoError(t, err)
	newRelease := filepath.Join(dir, "new")
	require.NoError(t, os.WriteFile(newRelease, append(program, releaseMark...), 0o755))

	var nodes [2]*exec.Cmd
	stopNode := func(i int, how os.Signal) {
		_ = nodes[i].Process.Signal(how)
		_ = nodes[i].Wait()
	}
	startNode := func(i int, program string) {
		nodes[i] = testenv.Child(workerDir+"="+filepath.Join(dir, fmt.Sprint(i)), workerMasters+"="+strings.Join(c.Masters(), ","))
		nodes[i].Path, nodes[i].Stderr = program, os.Stderr
		out, err := nodes[i].StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, nodes[i].Start())
		_, err = out.Read(make([]byte, 1))
		require.NoError(t, err)
	}
	for i := range nodes {
		startNode(i, "/proc/self/exe")
		defer stopNode(i, leaveSignal)
	}

	// Callers keep the old workers from going idle.
	warm := task.Options{Warm: true, IdleTimeout: 2 * time.Second}
	var callers sync.WaitGroup
	var enough atomic.Bool
	var calls atomic.Int64
	defer callers.Wait()
	defer enough.Store(true)
	for range 4 {
		callers.Go(func() {
			for !enough.Load() {
				if _, err := release.With(warm).Call(ctx, l, "", 0); !assert.NoError(t, err) {
					return
				}
				calls.Add(1)
			}
		})
	}
	testenv.Eventually(t, "calls have run", func() bool { return calls.Load() > 20 })

	stopNode(0, restartSignal)
	startNode(0, newRelease)
	for _, f := range []*task.Function[int, int]{added, added.With(warm)} {
		var ids []string
		for i := range 6 {
			ids = append(ids, fmt.Sprint("added-", f == added, i))
			require.NoError(t, f.Submit(ctx, l, ids[i], i))
		}
		for _, id := range ids {
			r, err := l.Wait(ctx, id)
			require.NoError(t, err)
			require.NoError(t, r.Err())
			require.Equal(t, 1, r.Attempts, "it goes straight to the slave that has the function")
		}
	}

	stopNode(1, restartSignal)
	startNode(1, newRelease)
	for range 30 {
		isNew, err := release.With(warm).Call(ctx, l, "", 0)
		require.NoError(t, err)
		require.True(t, isNew)
	}
}
