package queue

import (
	"encoding/json"
	"flag"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var writeStatusFixture = flag.String("write-status-fixture", "", "write the records of TestStatus_OpensFixture to this new file")

func (p *player) periodicStatus() job.PeriodicStatus { return p.q.schedules.list()[0].Status }

func TestPeriodic_CountsFailuresInARow(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nset_periodic p every=1m\npass for=2m\nfail p-20260101T000100Z,p-20260101T000200Z error=boom")
	p.run("takeover\nset_periodic p every=1m\npass for=1m")
	require.Equal(t, job.PeriodicStatus{Failures: 2, Failed: "p-20260101T000200Z", Error: "boom"}, p.periodicStatus())
	require.Len(t, p.q.schedules.troubled.List, 1)

	forged := function("p-forged", "other", "")
	forged.Task.Labels = []resource.Label{{Key: periodicLabel, Value: "p"}}
	require.NoError(t, p.submitTask(forged))
	p.run("finish p-forged")
	require.Equal(t, 2, p.periodicStatus().Failures)

	p.run("finish p-20260101T000300Z\npass for=5s")
	require.Zero(t, p.periodicStatus())
	require.Empty(t, p.q.schedules.troubled.List)
}

func TestPeriodic_ReportsAHungRun(t *testing.T) {
	for overlap, skipped := range map[string]int64{"skip": 44, "queue": 0} {
		p := newPlayer(t)
		p.run("start\nset_periodic p every=2s overlap=" + overlap + "\npass for=1m")
		require.Empty(t, p.q.schedules.troubled.List)
		p.run("pass for=30s\ntakeover")
		require.Equal(t, job.PeriodicStatus{Skipped: skipped, Blocker: "p-20260101T000002Z"}, p.periodicStatus())
		require.Len(t, p.q.schedules.troubled.List, 1)
		p.run("cancel p-20260101T000002Z\npass for=5s")
		require.Empty(t, p.q.schedules.troubled.List)
	}
}

func TestPeriodic_CountsTheTimesOfAnOutage(t *testing.T) {
	for _, when := range []string{"every=10m", "cron=*/10_*_*_*_*"} {
		p := newPlayer(t)
		p.run("start\nset_periodic p " + when + "\ntakeover clock=3h")
		require.EqualValues(t, 18, p.periodicStatus().Skipped+int64(len(p.running)), "each time has run or is counted")
		require.EqualValues(t, 11, p.periodicStatus().Skipped)
	}
}

func TestPeriodic_PauseOutlastsDeploys(t *testing.T) {
	p := newPlayer(t)
	require.Contains(t, p.run("start\npause_periodic p"), "no schedule has this name")
	p.run("set_periodic p every=1m\npause_periodic p\ntakeover\nset_periodic p every=1m input=new\npass for=10m")
	require.Empty(t, p.running)
	p.run("resume_periodic p\npass for=1m")
	require.Equal(t, []offer.TaskID{"p-20260101T001100Z"}, p.runningIDs())
	require.Zero(t, p.periodicStatus())
}

// Every later release must keep a schedule's status, and the memory that a job has grown to.
func TestStatus_OpensFixture(t *testing.T) {
	p := newPlayer(t)
	if *writeStatusFixture != "" {
		p.run("start\nset_periodic p every=2s overlap=skip\npass for=4s\nfail p-20260101T000002Z error=boom\npause_periodic p")
		large := function("large", "f", "")
		large.Task.Resources = resource.Must("mem:100")
		large.Retry = &core.Retry{MaxMemory: resource.Units(1000), MemoryFactor: 3}
		require.NoError(t, p.submitTask(large))
		p.q.jobs["large"].editExtra().MemoryRetries = 1
		p.run("hold large")
		text, _ := json.MarshalIndent(p.store, "", " ")
		require.NoError(t, os.WriteFile(*writeStatusFixture, append(text, '\n'), 0o644))
		p = newPlayer(t)
	}
	text, err := os.ReadFile("testdata/records/status.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &p.store))
	p.run("start")
	require.Equal(t, job.PeriodicStatus{Paused: true, Skipped: 1, Failures: 1, Failed: "p-20260101T000002Z", Error: "boom"}, p.periodicStatus())
	var large job.Job
	p.q.jobs["large"].describeSpec(&large)
	require.Equal(t, "mem:300", large.Resources)
}

func TestPeriodic_ReportsAHungRunWithoutOverlap(t *testing.T) {
	const run = "p-20260101T001000Z"
	for name, c := range map[string]struct {
		options, then string
		hangs         bool
	}{
		"Runs":       {hangs: true},
		"StepRuns":   {then: "suspend " + run + " children=c\n", hangs: true},
		"Sleeps":     {then: "suspend " + run + " wait=nap for=5h\n"},
		"HasTimeout": {options: " max_time=1h"},
	} {
		p := newPlayer(t)
		p.run("start\nset_periodic p every=10m" + c.options + "\npass for=10m\n" + c.then + "pass for=20m")
		require.Empty(t, p.q.schedules.troubled.List, name)
		p.run("takeover\npass for=70s")
		if c.hangs {
			require.Len(t, p.q.schedules.troubled.List, 1, name)
			require.Equal(t, run, p.q.schedules.troubled.List[0].Status.Blocker)
			p.run("cancel " + run + "\npass for=5s")
		}
		require.Empty(t, p.q.schedules.troubled.List, name)
	}
}
