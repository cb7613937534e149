package queue

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
)

func TestStats_FollowJobs(t *testing.T) {
	p := newPlayer(t)
	p.run(`start cpus=1
		submit nap
		suspend nap wait=w for=1h
		submit later start=30s
		submit a,b retries=1
		pass for=10s
		fail a error=once
		pass for=20s
		finish b
		pass for=40s`)
	s := p.q.Stats(p.now).Names[0]
	require.Equal(t, []StateCount{{job.Scheduled, 0}, {job.Blocked, 0}, {job.Waiting, 1}, {job.Running, 1}, {job.BackingOff, 0}, {job.Suspended, 1}}, s.Open)
	require.Equal(t, []uint64{4, 1, 0, 1}, []uint64{s.Submitted, s.Succeeded, s.Failed, s.Retries}, "a sleep is no retry")
	require.Equal(t, 30.0, s.Run.Seconds)
	require.InDelta(t, 19.5, s.Wait.Seconds, 0.5, "a delay and a backoff with its jitter are no wait")
	ages := []time.Duration{40 * time.Second, 40 * time.Second}
	require.Equal(t, ages, []time.Duration{s.OldestWaiting, s.OldestRunning})

	p.run("takeover")
	s = p.q.Stats(p.now).Names[0]
	require.Equal(t, ages, []time.Duration{s.OldestWaiting, s.OldestRunning})
}

func TestStats_AreBounded(t *testing.T) {
	p := newPlayer(t)
	p.run("start cpus=1")
	for i := range MaxStatsNames + 20 {
		require.NoError(t, p.submitTask(function(fmt.Sprint("j", i), fmt.Sprint("f", i), "")))
	}
	p.run("pass for=1m")
	names := p.q.Stats(p.now).Names
	require.Len(t, names, MaxStatsNames+1)
	other := names[MaxStatsNames]
	require.Equal(t, []any{OtherNames, uint64(20), StateCount{job.Waiting, 20}, time.Minute}, []any{other.Name, other.Submitted, other.Open[waiting], other.OldestWaiting})

	p.run("cancel_all\npass for=61m\nsubmit a name=new")
	require.Equal(t, "new", p.q.Stats(p.now).Names[0].Name, "idle names make room")
}

func TestStats_WaitBeginsWhenAJobMayStart(t *testing.T) {
	for option, verb := range map[string]string{"held=1": "release", "start=48h": "retry"} {
		p := newPlayer(t)
		p.run("start cpus=1\nsubmit busy\nsubmit a " + option + "\npass for=1h\n" + verb + " a\npass for=10s")
		require.Equal(t, 10*time.Second, p.q.Stats(p.now).Names[0].OldestWaiting, option)
		p.run("finish busy")
		require.Equal(t, 10.0, p.q.Stats(p.now).Names[0].Wait.Seconds, option)
	}
}

func TestStats_CountJobsOfAFullStoreWithoutTheirInputs(t *testing.T) {
	w := newColdWorld(t, 0)
	w.submitCold(5)
	w.pass(time.Minute)
	w.readFault = "slow"
	w.lead()
	require.True(t, w.q.jobs["j4"].isCold())
	w.limit = w.storedBytes()
	_, cancelled := w.ask(Action{Cancel: "j4"})
	w.pass(time.Second)
	require.NoError(t, *cancelled)
	require.NotContains(t, w.store, jobPrefix+"j4")
	s := w.q.Stats(w.now).Names[0]
	require.Equal(t, StateCount{job.Waiting, 4}, s.Open[waiting])
	require.Equal(t, 61*time.Second, s.OldestWaiting)
	require.EqualValues(t, 1, s.Cancelled)
}
