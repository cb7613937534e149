package launcher_test

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/master"
)

const burstJobs = 60

// A slowStore takes a second for each commit.
type slowStore struct{ store.Store }

func (s slowStore) Commit(changes []store.Change, done func(uint64, error)) {
	time.AfterFunc(time.Second, func() { s.Store.Commit(changes, done) })
}

// countInBurst counts the jobs after 12 MB of submissions, in virtual time. It returns what the count
// saw, and how long it took.
func countInBurst(t *testing.T, submit func(*testing.T, *launcher.Launcher, launcher.Task)) (seen int, took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		network := memtransport.New()
		cluster := synccluster.New(t, network, synccluster.MemoryDir)
		cluster.NewMaster = func(_ int, cfg master.Config) (*master.Master, error) { return master.New(cfg) }
		cfg := framework.Config{Name: "jobs", Masters: cluster.StartAll(), Network: network}
		defer cluster.StopAll()
		l, err := launcher.New(launcher.Config{Store: slowStore{store.Memory()}})
		require.NoError(t, err)
		defer synccluster.Run(t, func(ctx context.Context) error { return l.Run(ctx, cfg) })()

		count := func() (n int) {
			counts, err := l.Count(t.Context(), job.Filter{})
			require.NoError(t, err)
			for _, c := range counts {
				n += c.States[job.Waiting]
			}
			return n
		}
		require.Zero(t, count())

		for i := range burstJobs {
			task := timedJob(strconv.Itoa(i), "1s")
			task.Held, task.Task.Data = true, make([]byte, 200_000)
			submit(t, l, task)
		}
		synctest.Wait()
		began := time.Now()
		seen = count()
		took = time.Since(began)

		require.NoError(t, l.Enqueue(t.Context(), timedJob("last", "1s")))
		require.Equal(t, burstJobs+1, count())
	})
	return seen, took
}

func TestCount_DoesNotWaitForOtherGoroutines(t *testing.T) {
	var stored atomic.Int32
	seen, took := countInBurst(t, func(t *testing.T, l *launcher.Launcher, task launcher.Task) {
		go func() {
			assert.NoError(t, l.Enqueue(t.Context(), task))
			stored.Add(1)
		}()
	})
	assert.Zero(t, took)
	assert.Less(t, seen, burstJobs/2, "the count has pushed the burst into the journal")
	assert.EqualValues(t, burstJobs, stored.Load())
}

func TestCount_SeesWhatWasSentBefore(t *testing.T) {
	seen, _ := countInBurst(t, func(t *testing.T, l *launcher.Launcher, task launcher.Task) {
		l.Send(launcher.Request{Tasks: []launcher.Task{task}}, func(_ launcher.Result, err error) { assert.NoError(t, err) })
	})
	assert.Equal(t, burstJobs, seen)
}
