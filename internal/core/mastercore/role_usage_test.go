package mastercore

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// usageWorld has a task of 4 cpus in role a, which started at a time of 2 January 2026.
func usageWorld(t *testing.T, clock string) *world {
	w := newWorld(t, Config{UsageInterval: time.Minute})
	w.restartAt("2026-01-02 " + clock)
	w.lines(`c1 register h1 cpus:4
c11 subscribe a roles=a timeout=100h suppressed=a
c11 demand run cpus:4
c11 use
started`)
	return w
}

// restartAt elects a leader whose clock shows a time. The slaves come back at once.
func (w *world) restartAt(clock string) {
	now, err := time.Parse(time.DateTime, clock)
	require.NoError(w.t, err)
	old := w.core.View()
	w.now = now
	w.lead()
	w.comeBack(old)
}

// cpuSeconds are rounded to milliseconds, by the key of their record.
type cpuSeconds map[string]float64

func (w *world) committedUse() cpuSeconds {
	got := cpuSeconds{}
	for it := range w.state.Items().OfKind(UsageKind) {
		var use DayUsage
		require.NoError(w.t, json.Unmarshal(it.Value, &use))
		got[it.Key] = math.Round(use.Seconds.CPUs*1000) / 1000
	}
	return got
}

func reportedUse(v *View) cpuSeconds {
	got := cpuSeconds{}
	for _, use := range v.RoleUsage(time.Time{}, time.Date(2999, 1, 1, 0, 0, 0, 0, time.UTC)) {
		got[usageKey(use.Day, use.Role)] += math.Round(use.Seconds.CPUs*1000) / 1000
	}
	return got
}

func (w *world) currentUse() cpuSeconds {
	w.step(Tick{})
	return reportedUse(w.core.View())
}

func TestUsage_CountsShortTasksAndShowsThemAtOnce(t *testing.T) {
	w := usageWorld(t, "12:00:00")
	w.lines("idle 250ms\nfinish run1\nidle 10s")
	require.Equal(t, cpuSeconds{"2026-01-02/a": 1}, w.currentUse())
	require.Empty(t, w.committedUse())
	w.line("idle 5m")
	require.Equal(t, cpuSeconds{"2026-01-02/a": 1}, w.committedUse())
	require.Equal(t, w.committedUse(), w.currentUse())
}

func TestUsage_SplitsAnIntervalAtMidnight(t *testing.T) {
	w := usageWorld(t, "23:59:50")
	w.lines("idle 25s\nfinish run1")
	want := cpuSeconds{"2026-01-02/a": 40, "2026-01-03/a": 60}
	require.Equal(t, want, w.currentUse())
	require.Len(t, w.core.View().RoleUsage(w.now, w.now), 1)
	w.restore(coreImages(t))
	w.line("idle 1m")
	require.Equal(t, want, w.committedUse())
	yesterday := w.now.AddDate(0, 0, -1)
	require.Len(t, w.core.View().RoleUsage(yesterday, yesterday), 1)
}

func TestUsage_AViewDoesNotChange(t *testing.T) {
	w := usageWorld(t, "12:00:00")
	w.line("idle 90s")
	w.step(Tick{})
	v := w.core.View()
	w.lines("idle 5m\nfinish run1")
	require.Equal(t, cpuSeconds{"2026-01-02/a": 360}, reportedUse(v))
}

func TestUsage_Failover(t *testing.T) {
	t.Run("ACrashLosesTheOpenInterval", func(t *testing.T) {
		w := usageWorld(t, "12:00:00")
		w.lines("idle 90s\nstall 7s\nfailover\nidle 1m")
		require.Equal(t, cpuSeconds{"2026-01-02/a": 4 * 120}, w.committedUse())
	})
	t.Run("AFlushKeepsIt", func(t *testing.T) {
		w := usageWorld(t, "12:00:00")
		w.line("idle 90s")
		w.step(Flush{})
		w.lines("failover\nidle 1m")
		require.Equal(t, cpuSeconds{"2026-01-02/a": 4 * 150}, w.committedUse())
	})
	t.Run("AFlushFollowsAWriteInFlight", func(t *testing.T) {
		w := usageWorld(t, "12:00:00")
		w.lines("manual\nidle 70s")
		w.step(Flush{})
		w.line("commit")
		require.Equal(t, cpuSeconds{"2026-01-02/a": 4 * 70}, w.committedUse())
		w.lines("automatic\nidle 50s")
		require.Equal(t, cpuSeconds{"2026-01-02/a": 4 * 120}, w.committedUse(), "the leader has stayed")
	})
	t.Run("ARepeatedWriteCountsOnce", func(t *testing.T) {
		w := usageWorld(t, "12:00:00")
		w.lines("manual\nidle 1m\nlose\nautomatic\nidle 1m")
		require.Equal(t, cpuSeconds{"2026-01-02/a": 4 * 120}, w.committedUse())
	})
}

func TestUsage_FollowsACorrectedClock(t *testing.T) {
	w := usageWorld(t, "12:00:00")
	w.line("idle 1m")
	w.restartAt("2036-05-05 12:00:00")
	w.line("idle 1m")
	w.restartAt("2026-01-02 11:00:00")
	w.line("idle 1m")
	require.Equal(t, cpuSeconds{"2026-01-02/a": 480, "2036-05-05/a": 240}, w.committedUse())
}

func TestUsage_StopsWhenTheSlaveIsUnreachable(t *testing.T) {
	w := usageWorld(t, "12:00:00")
	w.lines("c1 closes\nwait 30m")
	s, _ := w.core.View().Slave("s-1")
	require.Equal(t, SlaveUnreachable, s.State)
	before := w.currentUse()
	require.NotEmpty(t, before)
	w.line("wait 30m")
	require.Equal(t, before, w.currentUse())
}

// The registry refuses items until all masters are upgraded.
func TestUsage_KeepsRefusedWritesPastMidnight(t *testing.T) {
	w := usageWorld(t, "23:58:00")
	w.lines("manual\nidle 1m")
	require.Len(t, w.held, 1)
	w.step(Committed{Token: w.held[0].Token, Results: []registry.Result{{Err: offer.Refuse(offer.ReasonUnsupported, "an older master")}}})
	w.lines("automatic\nidle 2m\nfinish run1\nidle 10m")
	require.Equal(t, cpuSeconds{"2026-01-02/a": 480, "2026-01-03/a": 240}, w.committedUse())
}

func TestUsage_KeepsTheNewestDays(t *testing.T) {
	w := usageWorld(t, "12:00:00")
	for i := range UsageDays + 5 {
		for _, role := range []string{"x", "y"} {
			w.core.planner.usage.store.add(DayUsage{Role: role, Day: dayOf(w.now.AddDate(0, 0, -2*(i+1))), Seconds: Metered{CPUs: 1}})
		}
	}
	w.lines("idle 1m\nfailover")
	require.Len(t, w.committedUse(), 1+2*(UsageDays-1))
	oldest := dayOf(w.now.AddDate(0, 0, -2*(UsageDays-1))) + "/x"
	require.Contains(t, w.committedUse(), oldest)
	w.restartAt("2099-01-01 12:00:00")
	w.line("idle 3m")
	require.Len(t, w.committedUse(), 2+2*(UsageDays-2), "a wrong clock costs one day")
	require.NotContains(t, w.committedUse(), oldest)
}

// JSON writes six bytes for each character of these names.
func TestUsage_LongRolesStayWithinTheLimitsOfTheLog(t *testing.T) {
	s := newUsageStore()
	for i := range 300 {
		s.add(DayUsage{Role: fmt.Sprint(strings.Repeat("<", 195), i), Day: "2026-01-02", Seconds: Metered{CPUs: 1}})
	}
	total := 0
	for s.dirty.Len() > 0 {
		size := 0
		for _, c := range s.takeChanges() {
			size += len(c.Key) + len(c.Value)
		}
		require.Less(t, size, 100<<10, "a log entry has at most 128 KiB")
		total += size
	}
	require.Equal(t, total, s.bytes)
	s.bytes += maxUsageBytes - total/2
	s.prune()
	require.InDelta(t, 150, s.records.Len(), 1)
	require.Empty(t, s.takeChanges()[0].Value)
}
