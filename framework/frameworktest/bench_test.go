package frameworktest_test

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

// An operation is an hour of trouble, in which a scheduler runs 300 tasks.
func BenchmarkAnHour(b *testing.B) {
	for name, cfg := range map[string]frameworktest.Config{
		"Slaves=4":               {Slaves: 4},
		"Slaves=20":              {Slaves: 20},
		"Slaves=20,calm":         {Slaves: 20, Faults: frameworktest.Calm},
		"Slaves=20,all,each-10s": {Slaves: 20, Faults: frameworktest.AllFaults, FaultEvery: 10 * time.Second},
	} {
		b.Run(name, func(b *testing.B) {
			cfg.Runs = seconds(60)
			for i := range b.N {
				cfg.Seed = uint64(i + 1)
				c := frameworktest.New(b, cfg)
				f := c.Start(framework.Config{Name: "batch", FailoverTimeout: 24 * time.Hour}, newBatch(300))
				c.Trouble(time.Hour)
				c.Until(time.Hour, func() bool { return f.Scheduler().(*batch).finished == 300 })
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "hours/s")
		})
	}
}

// An operation is a day without faults, in which 20 launchers take turns to submit 33 one-hour jobs:
// 1,000 in a month.
func BenchmarkADayOfLaunchers(b *testing.B) {
	c := frameworktest.New(b, frameworktest.Config{Runs: seconds(3600)})
	launchers := make([]*launcher.Launcher, 20)
	for i := range launchers {
		l, err := launcher.New(launcher.Config{})
		require.NoError(b, err)
		c.Start(framework.Config{Name: fmt.Sprint("l", i)}, l)
		launchers[i] = l
	}
	c.Run(time.Minute)
	for job := 0; b.Loop(); {
		for range 33 {
			job++
			task := offer.Task{ID: offer.TaskID(fmt.Sprint("j", job)), Resources: resource.Must("cpus:1;mem:10"), Command: &offer.Command{Value: "work"}}
			require.NoError(b, launchers[job%len(launchers)].Submit(launcher.Task{Task: task}))
			c.Run(24 * time.Hour / 33)
		}
	}
	b.Logf("trace hash %x", c.Hash())
}
