package task_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

// configured acts on a setting, which is the content of a file.
var configured = task.Workflow("configured", func(ctx context.Context, path string) (string, error) {
	setting, _ := os.ReadFile(path)
	if string(setting) == "exit" {
		os.Exit(3)
	}
	if err := releaseRoom.OnFailure(ctx, "room", "ann"); err != nil {
		return "", err
	}
	room, err := reserveRoom.Start(ctx, "room", string(setting)).Wait()
	if err != nil {
		return "", err
	}
	_, err = task.WaitSignal[bool](ctx, "payment", "paid", 0)
	return room, err
})

func isParked(j job.Job) bool { return j.Reason == job.ReasonParked }

func awaitsPayment(j job.Job) bool { return strings.Contains(j.Why, `signal "paid"`) }

func TestWorkflow_OutlastsItsCaller(t *testing.T) {
	ctx, jobs := start(t)
	_, err := wordCount.Call(ctx, jobs, "", "first") // a new leader spares the calls that it begins with
	require.NoError(t, err)

	patience, leave := context.WithCancel(ctx)
	left := make(chan error, 1)
	go func() {
		_, err := refund.Call(patience, jobs, "a", "order")
		left <- err
	}()
	require.Eventually(t, func() bool {
		j, err := jobs.Inspect(ctx, "a")
		return err == nil && j.Reason == job.ReasonWait
	}, time.Minute, 10*time.Millisecond)
	leave()
	require.ErrorIs(t, <-left, context.Canceled)

	require.NoError(t, jobs.SendSignal(ctx, "a", job.Signal{Name: "approval", Payload: []byte("false")}))
	result, err := refund.Wait(ctx, jobs, "a")
	require.NoError(t, err)
	require.Equal(t, "refused", result)
}

func TestWorkflow_OutlastsACrashAndAnotherSetting(t *testing.T) {
	testenv.Integration(t) // slow
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, jobs := start(t)
		path := filepath.Join(t.TempDir(), "setting")
		require.NoError(t, os.Chmod(filepath.Dir(filepath.Dir(path)), 0o755))
		set := func(value string) { require.NoError(t, os.WriteFile(path, []byte(value), 0o644)) }

		set("exit")
		require.NoError(t, configured.With(o).Submit(ctx, jobs, "a", path))
		await(ctx, t, jobs, "a", isParked)
		set("ann")
		require.NoError(t, jobs.Retry(ctx, "a"))
		await(ctx, t, jobs, "a", awaitsPayment)

		set("bob")
		require.NoError(t, jobs.SendSignal(ctx, "a", job.Signal{Name: "paid"}))
		require.Contains(t, await(ctx, t, jobs, "a", isParked).Why, `step "room" was stored with another input`)
		require.NoError(t, jobs.Skip(ctx, "a"))
		room, err := configured.Wait(ctx, jobs, "a")
		require.NoError(t, err)
		require.Equal(t, "room of ann", room)
	})
}

func TestWorkflow_ParksWithoutItsSecret(t *testing.T) {
	inBothModes(t, func(t *testing.T, o task.Options) {
		cluster := clustertest.Start(t, clustertest.Config{})
		jobs, _ := startLauncher(t, cluster)
		ctx := deadline(t)
		masters, err := meros.NewClient(cluster.Node(0))
		require.NoError(t, err)
		defer masters.Close()
		_, err = masters.SetSecret(ctx, "db", []byte("password"))
		require.NoError(t, err)

		o.Secrets = []offer.SecretRef{{Name: "db", Variable: "DB"}}
		if o.Warm {
			o.IdleTimeout = time.Millisecond // a worker that runs keeps its secrets
		}
		require.NoError(t, configured.With(o).Submit(ctx, jobs, "a", ""))
		await(ctx, t, jobs, "a", awaitsPayment)
		require.NoError(t, masters.DeleteSecret(ctx, "db"))
		testenv.Eventually(t, "an attempt lacks the secret", func() bool {
			_ = jobs.Skip(ctx, "a") // it runs again, unless it is running or parked
			j, err := jobs.Inspect(ctx, "a")
			return err == nil && isParked(j) && strings.Contains(j.Why, "secret")
		})

		require.NoError(t, jobs.CancelWithoutCleanups(ctx, "a"))
		_, err = configured.Wait(ctx, jobs, "a")
		require.ErrorIs(t, err, task.ErrKilled)
		_, err = jobs.Lookup(ctx, "a:room~cleanup")
		require.ErrorIs(t, err, launcher.ErrUnknownTask)
	})
}

func TestWorkflow_IsRefusedInAGroup(t *testing.T) {
	t.Parallel()
	ctx, jobs := start(t)
	member, err := configured.Task("member", "")
	require.NoError(t, err)
	r, err := jobs.Call(ctx, launcher.Request{Groups: []launcher.Group{{ID: "g", Tasks: []launcher.Task{member}}}, Wait: "g"})
	require.NoError(t, err)
	require.ErrorContains(t, r.Err(), "cannot be in a group")
}

var newYear = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

const day = 24 * time.Hour

func TestInline_SignalsArriveAtTheirTime(t *testing.T) {
	for after, want := range map[time.Duration]string{-day: "o approved by ann", day: "o approved by ann", 90 * day: "refused"} {
		approval := job.Signal{Name: "approval", Payload: []byte("true"), Sender: "ann", Time: newYear.Add(after)}
		run := &task.Inline{Now: newYear, Signals: map[string][]job.Signal{"r": {approval}}}
		out, err := refund.RunInline(t.Context(), run, "r", "o")
		require.NoError(t, err)
		require.Equal(t, want, out)
		require.WithinDuration(t, newYear.Add(min(max(after, 0), 2*day)), run.Now, time.Second)
	}
}

func TestInline_TimerBeatsAStandIn(t *testing.T) {
	for takes, want := range map[time.Duration]string{time.Minute: "7 words", 2 * time.Hour: "too late"} {
		run, counted := &task.Inline{Now: newYear}, false
		wordCount.StandIn(run, func(ctx context.Context, _ string) (int, error) {
			if err := task.Sleep(ctx, "slow", takes); err != nil {
				return 0, err
			}
			counted = true
			return 7, nil
		})
		out, err := review.RunInline(t.Context(), run, "r", "text")
		require.NoError(t, err)
		require.Equal(t, want, out)
		require.Equal(t, takes < time.Hour, counted, "a step that has lost is cancelled")
		require.Equal(t, newYear.Add(min(takes, time.Hour)), run.Now)
		require.ErrorIs(t, run.Calls["r:approval"].Err, task.ErrKilled)
	}
}

func TestInline_ChildrenSleepSideBySide(t *testing.T) {
	run := &task.Inline{Now: newYear}
	wordCount.StandIn(run, func(ctx context.Context, text string) (int, error) {
		return 1, task.Sleep(ctx, "slow", time.Duration(len(text))*day)
	})
	total, err := totalWords.RunInline(t.Context(), run, "", []string{"abc", "a", "ab"})
	require.NoError(t, err)
	require.Equal(t, 3, total)
	require.Equal(t, newYear.Add(3*day), run.Now)
}

func TestInline_WorkflowThatWouldStandStill(t *testing.T) {
	for want, step := range map[string]func(context.Context, string) (string, error){
		"would be retried without end": func(context.Context, string) (string, error) { return "", errors.New("a bug") },
		"would never end":              func(context.Context, string) (string, error) { return "", nil },
	} {
		for _, now := range []time.Time{{}, newYear} {
			run := &task.Inline{Now: now}
			reserveRoom.StandIn(run, step)
			_, err := configured.RunInline(t.Context(), run, "a", "")
			require.ErrorContains(t, err, want)
			require.Nil(t, run.Calls["a:room~cleanup"], want)
		}
	}

	run := new(task.Inline)
	configured.StandIn(run, func(context.Context, string) (string, error) { panic("a bug") })
	_, err := configured.RunInline(t.Context(), run, "a", "")
	require.ErrorIs(t, err, task.ErrPanic)
	require.ErrorContains(t, err, "would be parked")
}
