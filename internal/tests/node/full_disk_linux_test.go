package node_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A full disk refuses submissions, while accepted jobs with cold inputs end.
func TestFullDisk(t *testing.T) {
	testenv.Root(t)
	disk := t.TempDir()
	require.NoError(t, syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=512m"))
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
	resize := func(size string) { require.NoError(t, syscall.Mount("", disk, "", syscall.MS_REMOUNT, "size="+size)) }

	cfg := meros.Config{Dir: testenv.WorkDir(t), Listen: freeAddress(t)}
	cfg.Master.ValueDir = filepath.Join(disk, "values")
	cfg.Master.MemoryBudget = 256 << 20 // 8 MiB stay in memory
	cfg.Slave.Resources, cfg.Slave.Leave = resource.Must("cpus:4;mem:1024"), true
	cfg.Slave.Isolators = []string{"process"}
	n := newNode(t, cfg)
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	require.NoError(t, n.Register("jobs", jobs.Serve))
	run(t, n)

	accepted := 0
	submit := func(inputBytes int) error {
		err := jobs.Enqueue(bounded(t), launcher.Task{Held: true, Task: offer.Task{ID: offer.TaskID(fmt.Sprint(accepted)),
			Resources: resource.Must("cpus:1;mem:64"), Command: &offer.Command{Value: "true"}, Data: make([]byte, inputBytes)}})
		if err == nil {
			accepted++
		}
		return err
	}
	const backlog = 50
	for range backlog {
		require.NoError(t, submit(200_000))
	}
	files, err := filepath.Glob(filepath.Join(cfg.Master.ValueDir, "*"))
	require.NoError(t, err)
	require.NotEmpty(t, files)

	var use syscall.Statfs_t
	require.NoError(t, syscall.Statfs(disk, &use))
	resize(fmt.Sprint((use.Blocks - use.Bfree) * uint64(use.Bsize)))
	testenv.Eventually(t, "a submission is refused", func() bool { return errors.Is(submit(1), store.ErrFull) })
	awaitText(t, "http://"+n.Addr()+"/problems", "master-disk-low")
	for i := backlog - 5; i < backlog; i++ {
		require.NoError(t, jobs.Release(bounded(t), fmt.Sprint(i)))
		result, err := jobs.Wait(bounded(t), fmt.Sprint(i))
		require.NoError(t, err)
		require.Equal(t, offer.Finished, result.State)
	}

	resize("512m")
	testenv.Eventually(t, "a submission is accepted", func() bool { return submit(1) == nil })
}
