package chronos

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
)

// A restorer is a test that gets the simulated world behind its cluster.
type restorer struct {
	*testing.T
	world *sim.World
}

func (r *restorer) Inspect(w *sim.World) { r.world = w }

// On hold no job runs, and a run that is younger than the backup is announced and left alone.
func TestHold_IsDowntime(t *testing.T) {
	t.Parallel()
	r, starts := &restorer{T: t}, 0
	c := frameworktest.New(r, frameworktest.Config{Masters: 1, Slaves: 1, Faults: frameworktest.Calm,
		Runs: func(rng *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
			starts++
			return runs(rng, task)
		}})
	newChronos := func() *chronos.Chronos {
		cron, err := chronos.New(chronos.Config{Store: store.InCluster()})
		require.NoError(t, err)
		return cron
	}
	cron := newChronos()
	f := c.Start(framework.Config{Name: "chronos", StandBy: true, Capabilities: offer.PartitionAware}, cron)
	add := func(name, command, schedule string) {
		c.Until(time.Minute, cron.Leading)
		job, stored := chronos.NewJob(name, command), false
		job.Schedule, job.CatchUp = schedule, "last"
		cron.AddJob(job, func(err error) { stored = err == nil })
		c.Until(time.Minute, func() bool { return stored })
	}
	add("hourly", "sleep 1; exit 0", "R/"+c.Now().Add(5*time.Minute).UTC().Format(time.RFC3339)+"/PT1H")
	saved := r.world.SaveSnapshot()
	add("young", "sleep 100000; exit 0", "")
	c.Until(time.Minute, func() bool { return c.Running() == 1 })

	f.Kill()
	r.world.RestoreOnHold(saved)
	cron = newChronos()
	f.Restart(cron)
	add("edited", "sleep 1; exit 0", "")
	c.Run(10 * time.Minute)
	require.Equal(t, 1, starts)
	report := r.world.Hold()
	require.Zero(t, report.EndingCount, "Chronos has decided no kill")
	require.Len(t, report.Frameworks[0].Starts, 2)
	require.Len(t, report.Frameworks[0].Ends, 1)
	require.Contains(t, report.Frameworks[0].Ends[0], ":young")

	r.world.Resume()
	c.Run(time.Minute)
	require.Equal(t, 3, starts)
	require.Zero(t, c.Running())
	require.Empty(t, r.world.Leading().Problems())
}

// The empty start is filled in, stored and parsed again, and must still count as the time of submission.
func TestHold_AJobWithAnEmptyStartRunsAtTheResume(t *testing.T) {
	t.Parallel()
	r := &restorer{T: t}
	c := frameworktest.New(r, frameworktest.Config{Masters: 1, Slaves: 1, Faults: frameworktest.Calm, Runs: runs})
	newChronos := func() *chronos.Chronos {
		cron, err := chronos.New(chronos.Config{Store: store.InCluster()})
		require.NoError(t, err)
		return cron
	}
	cron := newChronos()
	f := c.Start(framework.Config{Name: "chronos", StandBy: true, Capabilities: offer.PartitionAware}, cron)
	add := func(job chronos.Job) {
		c.Until(time.Minute, cron.Leading)
		stored := false
		cron.AddJob(job, func(err error) { stored = err == nil })
		c.Until(time.Minute, func() bool { return stored })
	}
	c.Until(time.Minute, cron.Leading)
	saved := r.world.SaveSnapshot()
	f.Kill()
	r.world.RestoreOnHold(saved)
	cron = newChronos()
	f.Restart(cron)

	job := chronos.NewJob("once", "sleep 1; exit 0")
	job.Schedule = "R1//PT1H"
	add(job)
	c.Run(5 * time.Minute)
	job, _ = cron.Job("once")
	job.Description = "edited"
	add(job)
	c.Run(5 * time.Minute)
	require.Empty(t, f.Processes())

	r.world.Resume()
	c.Run(2 * time.Hour)
	require.Len(t, f.Processes(), 1)
}
