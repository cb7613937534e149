package chronos_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// lateNightly has a slave of 4 cpus, on which a run of 3 cpus waits behind a job of 2 with a limit of 8 hours.
func lateNightly(t *testing.T, blockerRuns time.Duration) *cron {
	c := simulate(t, frameworktest.Config{Slaves: 1})
	c.add(fmt.Sprintf(`{"name":"blocker","cpus":2,"command":"sleep %.0f","maxCompletionTime":28800}`, blockerRuns.Seconds()))
	c.cluster.Run(10 * time.Second)
	c.add(`{"name":"nightly","cpus":3,"command":"sleep 60","schedule":"R//P1D"}`)
	c.cluster.Run(2 * time.Minute)
	return c
}

func (c *cron) startLauncher() *launcher.Launcher {
	l, err := launcher.New(launcher.Config{})
	require.NoError(c.t, err)
	c.cluster.Start(framework.Config{Name: "other"}, l)
	return l
}

func sleeper(id string, cpus int, runs time.Duration) offer.Task {
	return offer.Task{ID: offer.TaskID(id), Resources: resource.Must(fmt.Sprint("mem:32;cpus:", cpus)),
		Command: &offer.Command{Value: fmt.Sprintf("sleep %.0f", runs.Seconds()), Shell: true}}
}

func TestLateRun_HoldsUpNoSmallJobAndNoService(t *testing.T) {
	c := lateNightly(t, time.Hour)
	c.add(`{"name":"small","cpus":1.5,"command":"sleep 30","schedule":"R6//PT5M"}`)
	c.cluster.Run(30 * time.Minute)
	require.EqualValues(t, 6, c.job("small").SuccessCount)

	service := sleeper("service", 2, 10*time.Minute)
	service.Endless = true
	require.NoError(t, c.startLauncher().Submit(launcher.Task{Task: service, Retry: &launcher.Retry{Losses: launcher.Never}}))
	c.cluster.Until(10*time.Second, func() bool { return c.cluster.Running() == 2 })
}

// Without its plan, or with one that small jobs break, the run would never find 3 cpus free.
func TestLateRun_IsNotStarvedByABacklog(t *testing.T) {
	c := lateNightly(t, time.Hour)
	c.add(`{"name":"small","cpus":1,"command":"sleep 200","schedule":"R//PT2M","concurrent":true}`)
	l := c.startLauncher()
	for n := range 20 {
		task := sleeper(fmt.Sprint("backlog", n), 1, 9*time.Hour)
		task.MaxCompletion = 10 * time.Hour
		require.NoError(t, l.Submit(launcher.Task{Task: task}))
	}

	c.cluster.Until(70*time.Minute, func() bool { return c.job("nightly").SuccessCount == 1 })
	require.Greater(t, int(c.job("small").SuccessCount), 20)
}

func TestLateRun_RunsOnceIfItsOwnerRunsIt(t *testing.T) {
	c := lateNightly(t, 10*time.Minute)
	require.NoError(t, c.wait(func(done func(error)) { c.RunNow("nightly", "", done) }))
	c.cluster.Run(30 * time.Minute)
	require.EqualValues(t, 1, c.job("nightly").SuccessCount)
}

func TestAtMostOnce_OutlastsASilentSlave(t *testing.T) {
	c := simulate(t, frameworktest.Config{Slaves: 2})
	c.add(`{"name":"billing","command":"sleep 600","concurrent":true,"atMostOnce":true}`)
	c.cluster.Run(10 * time.Second)
	c.cluster.CutSlave(c.f.Processes()[0].Slave, 20*time.Minute)
	c.cluster.Run(25 * time.Minute)

	require.Len(t, c.f.Processes(), 1)
	require.EqualValues(t, 1, c.job("billing").SuccessCount, "it must not be reported as lost")
}

func TestAtMostOnce_OutlastsARestartWhileItsSlaveIsSilent(t *testing.T) {
	c := simulate(t, frameworktest.Config{Slaves: 2})
	c.add(`{"name":"billing","command":"sleep 1800","concurrent":true,"atMostOnce":true}`)
	c.cluster.Run(10 * time.Second)
	c.cluster.CutSlave(c.f.Processes()[0].Slave, 20*time.Minute)
	c.cluster.Run(3 * time.Minute)

	c.f.Kill()
	c.Chronos = start(t, c.state)
	c.f.Restart(c.Chronos)
	c.cluster.Run(30 * time.Minute)
	require.Len(t, c.f.Processes(), 1)
	require.EqualValues(t, 1, c.job("billing").SuccessCount)
}
