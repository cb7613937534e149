//go:build integration

package slurm

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// BenchmarkSqueue runs lists that show none of 100,000 jobs. It reports the time that a real launcher
// takes to answer them, and the size of its answers.
// `squeue -t all --me` takes about 20 ms among old jobs, and `squeue -t R` under 2 ms among waiting ones.
func BenchmarkSqueue(b *testing.B) {
	jobs := startHeldJobs(b, 100_000)
	var spent, sent atomic.Int64
	api := http.StripPrefix(launcherPath, jobs.Handler())
	mux := http.NewServeMux()
	mux.Handle("/", &fakeLauncher{}) // for the master's routes
	mux.HandleFunc(launcherPath+"/", func(w http.ResponseWriter, r *http.Request) {
		answer, began := httptest.NewRecorder(), time.Now()
		api.ServeHTTP(answer, r)
		spent.Add(int64(time.Since(began)))
		sent.Add(int64(answer.Body.Len()))
		w.WriteHeader(answer.Code)
		_, _ = answer.Body.WriteTo(w)
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	b.Setenv("MEROS_CONFIG", filepath.Join(b.TempDir(), "none"))
	b.Setenv("MEROS_MASTER", server.Listener.Addr().String())

	measure := func(args ...string) func(*testing.B) {
		return func(b *testing.B) {
			spent.Store(0)
			sent.Store(0)
			for b.Loop() {
				c, out := testCall(strings.NewReader(""))
				c.name, c.now = "squeue", time.Now().Add(time.Hour) // by then the ended jobs are old
				require.Zero(b, c.execute(args))
				require.Empty(b, out.String())
			}
			b.ReportMetric(float64(spent.Load())/1e6/float64(b.N), "launcher-ms/op")
			b.ReportMetric(float64(sent.Load())/1e3/float64(b.N), "kB/op")
		}
	}
	b.Run("waiting", measure("-h", "-t", "R"))
	cancelled, err := jobs.CancelAll(b.Context(), job.Filter{})
	require.NoError(b, err)
	require.Equal(b, 100_000, cancelled)
	b.Run("old", measure("-h", "-t", "all", "--me"))
}

// startHeldJobs returns a launcher on a node of its own, with a multiple of 1,000 jobs.
func startHeldJobs(b *testing.B, count int) *launcher.Launcher {
	addresses, err := harness.Addresses(1)
	require.NoError(b, err)
	node, err := meros.New(meros.Config{Dir: b.TempDir(), Listen: addresses[0], NoSlave: true, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(b, err)
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(b, err)
	require.NoError(b, node.Register("bench", jobs.Serve))
	ctx, stop := context.WithCancel(b.Context())
	var running sync.WaitGroup
	running.Go(func() {
		_ = node.Run(ctx) // a failure ends the calls below
		stop()
	})
	b.Cleanup(running.Wait)

	labels := []resource.Label{{Key: labelUser, Value: userName()}}
	for first := 0; first < count; first += 1000 {
		tasks := make([]launcher.Task, 1000)
		for i := range tasks {
			id := offer.TaskID(fmt.Sprint("job-", first+i))
			tasks[i] = launcher.Task{Held: true, Task: offer.Task{ID: id, Labels: labels, Resources: resource.Must("cpus:1;mem:32"),
				Command: &offer.Command{Value: "true", Shell: true}}}
		}
		require.NoError(b, jobs.Enqueue(ctx, tasks...))
	}
	return jobs
}
