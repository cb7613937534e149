package synccluster

import (
	"context"
	"os"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master"
)

// A Process is a goroutine that runs a master, a slave or a framework.
type Process struct {
	Done   <-chan error // delivers the result once, to the test or to Stop
	cancel context.CancelFunc
}

// Start calls run in a goroutine. The caller checks how it ends.
func Start(ctx context.Context, run func(context.Context) error) *Process {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() { done <- run(ctx) }()
	return &Process{Done: done, cancel: cancel}
}

// Stop cancels the process and waits for its result.
func (p *Process) Stop() error {
	p.cancel()
	return <-p.Done
}

// Run calls run in a goroutine until stop is called or the test cleans up. An error fails the test.
func Run(t *testing.T, run func(context.Context) error) (stop func()) {
	p := Start(context.Background(), run) // t.Context would end it before later clean-ups have run
	stop = sync.OnceFunc(func() { assert.NoError(t, p.Stop()) })
	t.Cleanup(stop)
	return stop
}

// RunMaster makes a master and runs it with [Run].
func RunMaster(t *testing.T, cfg master.Config) (m *master.Master, stop func()) {
	t.Helper()
	m, err := master.New(cfg)
	require.NoError(t, err)
	return m, Run(t, m.Run)
}

// MemoryDir is t.TempDir in memory, where the system allows: flushes take no virtual time, but much real time.
func MemoryDir(t *testing.T) string {
	const enough = 256 << 20 // in a container's 64 MiB, a master finds its store full
	var fs syscall.Statfs_t
	if syscall.Statfs("/dev/shm", &fs) != nil || fs.Blocks*uint64(fs.Bsize) < enough {
		return t.TempDir()
	}

	dir, err := os.MkdirTemp("/dev/shm", "synccluster-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { assert.NoError(t, os.RemoveAll(dir)) })
	return dir
}
