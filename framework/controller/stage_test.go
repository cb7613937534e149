package controller

import (
	"bytes"
	"context"
	"io"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// runStage runs one task on a real cluster, and returns it once it has ended.
func runStage(t *testing.T, cfg clustertest.Config, stage launcher.Task) Task {
	ended := make(chan Task, 1)
	l := startLive(t, Kind[script, tally]{Name: "script", Reconcile: func(_ *scripted, p *Pass) error {
		p.Start("main", "", stage)
		if last, _ := p.Task("main"); last.Ended && len(ended) == 0 {
			ended <- last
		}
		return nil
	}}, cfg)
	_, err := l.of[0].Apply(l.ctx, "a", script{})
	require.NoError(t, err)

	select {
	case last := <-ended:
		return last
	case <-l.ctx.Done():
		require.FailNow(t, "the task has not ended")
		return Task{}
	}
}

// A slowStore takes a while to store a file that says "built".
type slowStore struct {
	filestore.Dir
	delay time.Duration
}

func (s slowStore) Put(ctx context.Context, key string, size int64, r io.Reader) error {
	content, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if bytes.Contains(content, []byte("built")) {
		time.Sleep(s.delay)
	}
	return s.Dir.Put(ctx, key, size, bytes.NewReader(content))
}

func TestTimeLimit_DoesNotCountTheWaitForTheFileStore(t *testing.T) {
	testenv.Integration(t) // a short time limit
	const limit = 4 * time.Second
	store := slowStore{filestore.Dir(t.TempDir()), limit}
	cfg := clustertest.Config{Configure: func(_ int, cfg *meros.Config) { cfg.Master.Files = store }}

	last := runStage(t, cfg, launcher.Task{Task: offer.Task{Resources: resource.Must("cpus:0.1;mem:32"), MaxCompletion: limit,
		Files: &offer.Files{Logs: true}, Command: &offer.Command{Shell: true, Value: "echo built"}}})
	require.NoError(t, last.Result().Err())
	require.NotEmpty(t, last.Log().Stored)
}

var ownPorts = task.Func("own-ports", func(context.Context, struct{}) ([]string, error) {
	return []string{os.Getenv("PORT0"), os.Getenv("PORT1"), os.Getenv("PORT"), os.Getenv("PORTS")}, nil
})

func TestFunction_IsToldItsPorts(t *testing.T) {
	call, err := ownPorts.Task("main", struct{}{})
	require.NoError(t, err)
	call.Ports = 2

	last := runStage(t, clustertest.Config{}, call)
	told, err := ownPorts.Result(last.Result())
	require.NoError(t, err)
	first, second := strconv.FormatUint(last.At.Ports[0], 10), strconv.FormatUint(last.At.Ports[1], 10)
	require.Equal(t, []string{first, second, first, first + "," + second}, told)
}
