package node_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Inputs that are only in value files survive a damaged file, a snapshot and a restore from a backup.
func TestColdValues(t *testing.T) {
	testenv.Integration(t)
	const jobs, inputBytes = 60, 200_000
	all := plainMasters(t, 1)
	r, opts := all[0], all.withBackups()
	r.cfg.Master.MemoryBudget = 256 << 20 // 8 MiB stay in memory
	all.start()
	inputOf := func(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%04d", i), inputBytes/4) }
	withLauncher := func(f func(*launcher.Launcher)) {
		l, err := launcher.New(launcher.Config{Store: store.InCluster()})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(bounded(t))
		ended := make(chan error)
		go func() { ended <- l.Run(ctx, framework.Config{Name: "jobs", Masters: r.cfg.Masters, StandBy: true}) }()
		f(l)
		cancel()
		require.NoError(t, <-ended)
	}
	requireInputs := func(l *launcher.Launcher) {
		for i := range jobs {
			j, err := l.Inspect(bounded(t), fmt.Sprint(i))
			require.NoError(t, err)
			require.True(t, bytes.Equal(inputOf(i), j.Input), "job %d", i)
		}
	}
	withLauncher(func(l *launcher.Launcher) {
		for i := range jobs {
			require.NoError(t, l.Enqueue(bounded(t), launcher.Task{Held: true, Task: offer.Task{ID: offer.TaskID(fmt.Sprint(i)),
				Resources: resource.Must("cpus:1"), Command: &offer.Command{Value: "true"}, Data: inputOf(i)}}))
		}
	})
	withLauncher(func(l *launcher.Launcher) { require.NoError(t, l.Cancel(bounded(t), fmt.Sprint(jobs-1))) })
	_, saved := all.registry()
	require.Greater(t, len(saved), jobs*inputBytes)
	all.backUp()

	files, _ := filepath.Glob(filepath.Join(r.cfg.Dir, "values", "*"))
	require.Len(t, files, 1)
	require.NoError(t, os.WriteFile(files[0], make([]byte, jobs*inputBytes), 0o600))
	_, err := all.leader().Backup(bounded(t))
	require.Error(t, err)
	<-r.done
	require.ErrorContains(t, r.err, files[0])
	r.start()
	withLauncher(requireInputs)

	all.wipe()
	_, err = meros.Restore(bounded(t), r.cfg, opts)
	require.NoError(t, err)
	r.start()
	withLauncher(requireInputs)
}
