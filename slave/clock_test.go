package slave

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func TestClock_SandboxesAgeByRunningTime(t *testing.T) {
	l := newStillLife(t) // keeps them for 90 hours
	path := filepath.Join(t.TempDir(), "running-time")
	restart := func(after time.Duration) {
		l.now = l.now.Add(after)
		l.running = runningTime{}
		l.running.open(path, l.collector.now)
	}
	run := func(d time.Duration) (deleted int) {
		l.now = l.now.Add(d)
		require.NoError(t, l.running.saveIfDue())
		return l.collectOnce(t.Context())
	}
	restart(0)
	l.sandbox("s/frameworks/f/tasks/a", 0)
	require.Zero(t, run(50*time.Hour))
	l.sandbox("s/frameworks/f/tasks/b", 0)
	restart(1000 * time.Hour)
	require.Zero(t, run(time.Hour))
	require.Equal(t, 1, run(40*time.Hour))
	l.usage = 0.95
	require.Equal(t, 1, run(time.Second), "space is short")
}

func TestClock_SkewIsAProblem(t *testing.T) {
	var w skewWatch
	var last offer.Problem
	now := time.Unix(1<<30, 0)
	ping := func(after, ahead time.Duration) string {
		now = now.Add(after)
		w.check(now, []message.Envelope{{Message: &message.Ping{Time: now.Add(-ahead)}}}, func(p offer.Problem) { last = p })
		return last.Message
	}
	require.Empty(t, ping(0, time.Minute)+ping(0, 57*time.Second)+ping(time.Second, 0), "the slave was paused")
	require.Empty(t, ping(3*time.Second, time.Hour))
	require.Contains(t, ping(3*time.Second, time.Hour), "1h0m0s ahead")
	require.Contains(t, ping(3*time.Second, -time.Minute), "1m0s behind")
	require.Empty(t, ping(3*time.Second, 29*time.Second))
}
