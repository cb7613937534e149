package frameworktest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
)

func TestSchedulerRestarts_CatchASchedulerThatForgets(t *testing.T) {
	r := &recorder{TB: t}
	run := func(restarts int) {
		frameworktest.Run(r, frameworktest.Config{Faults: frameworktest.Calm, SchedulerRestarts: restarts},
			func() framework.Scheduler { return newBatch(5) }, frameworktest.Finished(5), frameworktest.NoDuplicate())
	}
	run(0)
	require.PanicsWithValue(t, r, func() { run(3) })
	require.Contains(t, r.failed, "NoDuplicate")
	require.PanicsWithValue(t, r, func() { run(-1) })
	require.Contains(t, r.failed, "Config.SchedulerRestarts is -1")
}

func TestJoiningSlaves_TakeTheWorkOfALostOne(t *testing.T) {
	hashes := map[uint64]bool{}
	frameworktest.EachSeed(t, frameworktest.Config{Seeds: 3, Slaves: 1, JoiningSlaves: 2}, func(c *frameworktest.Cluster) {
		c.LoseSlave(0, 24*time.Hour)
		c.Trouble(time.Minute)
		require.Equal(t, 3, c.Slaves())
		f := c.Start(framework.Config{Name: "batch"}, newBatch(20))
		c.Run(10 * time.Minute)
		f.Expect(frameworktest.Finished(20))
		for _, p := range f.Processes() {
			require.NotZero(t, p.Slave)
		}
		hashes[c.Hash()] = true
	})
	require.Len(t, hashes, 3)
}
