package launcher_test

import (
	"encoding/json"
	"flag"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var writeFixture = flag.String("write-fixture", "", "write the records of TestStoredFormat to this new file")

// storedRequest leaves one record of each kind after 30 s.
func storedRequest() launcher.Request {
	running, resting, huge := timedJob("running", "1m"), timedJob("resting", "1s fails"), timedJob("waiting", "1s")
	running.Task.Data, running.Priority = []byte{0, 255}, 7
	running.Constraints = []launcher.Constraint{{Field: launcher.FieldHostname, Op: launcher.Unique}}
	resting.Retry = &launcher.Retry{Failures: 1, First: time.Minute}
	huge.Constraints = []launcher.Constraint{{Field: "rack", Op: launcher.Is, Value: "none"}}
	return launcher.Request{
		Tasks: []launcher.Task{timedJob("finished", "1s"), timedJob("failed", "1s fails"), timedJob("dropped", "1s", "failed"), running, resting, huge,
			timedJob("blocked", "1s", "running", "finished")},
		Groups: []launcher.Group{{ID: "ended-group", Tasks: []launcher.Task{timedJob("e1", "1s"), timedJob("e2", "1s")}},
			{ID: "running-group", Tasks: []launcher.Task{timedJob("r1", "1s"), timedJob("r2", "1m")}}},
	}
}

// storedLater leaves what the binary format has added: options, a template that is shared, an array,
// the starts of a key, a pause and a periodic job.
func storedLater(x *fleet) {
	array, late, first, second := timedJob("array", "20s"), timedJob("late", "1s"), timedJob("first", "1s"), timedJob("second", "1s")
	array.Array = &launcher.Array{First: 1, Last: 5, Step: 2, Parallel: 1}
	late.Start, late.Headers = time.Date(2030, 1, 1, 0, 10, 0, 0, time.UTC), map[string]string{"trace": "7"}
	late.Task.Labels = []resource.Label{{Key: "team", Value: "video"}}
	first.Limit = &launcher.Limit{Key: "k", Starts: 1, Per: 5 * time.Minute}
	second.Limit = first.Limit
	x.admin(0, queue.Admin{Op: queue.Pause, ID: "paused"})
	require.NoError(x.t, x.submit(0, array, late, first, second, timedJob("paused", "1s")))
	x.admin(0, queue.Admin{Op: queue.SetPeriodic, Periodic: &job.Periodic{Name: "p", Cron: "3 * * * *", Zone: "Europe/Berlin", Task: timedJob("p", "1s")}})
}

// The records of every release open, keep their results and hashes, and their tasks go on. Values are
// JSON up to store-v3.json, and in base64 from then on.
func TestStoredFormat(t *testing.T) {
	t.Parallel()
	if *writeFixture != "" {
		st := store.InCluster()
		x := newFleet(t, 1, launcher.Config{Store: st, KeepCount: 6}, frameworktest.Config{})
		require.NoError(t, x.submit(0, timedJob("expired", "1s")))
		x.wait(0, "expired")
		require.NoError(t, x.call(0, storedRequest()).err)
		storedLater(x)
		x.Run(30 * time.Second)
		st.List("launcher/", func(entries []store.Entry, err error) {
			all := map[string][]byte{}
			for _, e := range entries {
				all[e.Key] = e.Value
			}
			text, _ := json.MarshalIndent(all, "", " ")
			require.NoError(t, os.WriteFile(*writeFixture, append(text, '\n'), 0o644))
		})
		x.Run(time.Second)
	}
	for _, fixture := range []string{"store-v1.json", "store-v2.json", "store-v3.json"} {
		t.Run(fixture, func(t *testing.T) { continueFixture(t, "testdata/"+fixture) })
	}
	t.Run("store-v4.json", func(t *testing.T) {
		x := continueFixture(t, "testdata/store-v4.json")
		require.NoError(t, x.wait(0, "array").Err())
		require.Len(t, x.runs("array"), 2, "its first member had ended")
		require.NoError(t, x.wait(0, "late").Err())
		late := x.inspect(0, "late")
		require.Equal(t, []any{"7", "video", 10}, []any{late.Headers["trace"], late.Labels["team"], late.Started.Minute()})
		require.Equal(t, 5, x.inspect(0, "second").Started.Minute())
		require.Equal(t, job.Succeeded, x.inspect(0, "p-20300101T000300Z").State)
		require.Equal(t, job.Waiting, x.inspect(0, "paused").State)
		require.Len(t, x.inspect(0, "resting").History, 2)
		storedLater(x) // the same content is recognized
	})
}

func continueFixture(t *testing.T, path string) *fleet {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	var entries map[string]json.RawMessage
	require.NoError(t, json.Unmarshal(text, &entries))
	var changes []store.Change
	for key, value := range entries {
		var binary []byte
		if value[0] == '"' {
			require.NoError(t, json.Unmarshal(value, &binary))
			value = binary
		}
		changes = append(changes, store.Change{Key: key, Value: value})
	}
	st := store.Memory()
	_, err = store.Commit(t.Context(), st, changes...)
	require.NoError(t, err)

	x := newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{})
	require.NoError(t, x.call(0, storedRequest()).err, "the same content has the same hash")
	require.NoError(t, x.call(0, launcher.Request{Cancel: "waiting"}).err)
	for id, state := range map[string]offer.State{"finished": offer.Finished, "failed": offer.Failed, "dropped": offer.Dropped,
		"running": offer.Finished, "resting": offer.Failed, "waiting": offer.Killed, "blocked": offer.Finished, "ended-group": offer.Finished,
		"running-group": offer.Finished} {
		require.Equal(t, state, x.wait(0, id).State, id)
	}
	require.Equal(t, 3, x.wait(0, "failed").Exit.Code)
	require.Len(t, x.wait(0, "ended-group").Members, 2)
	require.Empty(t, x.runs("finished"))
	require.Len(t, x.runs("resting"), 1, "its first failure is counted")
	runs := x.runs("running") // this cluster never had the first attempt
	require.Len(t, runs, 1)
	require.Equal(t, offer.TaskID("running.2"), runs[0].Task.ID)
	require.Equal(t, []byte{0, 255}, runs[0].Task.Data)
	return x
}
