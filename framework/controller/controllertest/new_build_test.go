//go:build unix

package controllertest_test

import (
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/controller/controllertest"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// BenchmarkNewBuild deploys a build that changes the task of every object. The cluster is 83 % full, so
// most new copies wait until an old one is stopped, and take its kept room. The processor time for each
// object, which includes the simulated master and slaves, should be at most twice as high among 10,000.
// With -benchtime 1x it is 4.8 ms among 1,000 objects, and 7.8 ms among 10,000.
func BenchmarkNewBuild(b *testing.B) {
	for _, objects := range []int{1000, 10_000} {
		b.Run(strconv.Itoa(objects), func(b *testing.B) {
			for b.Loop() {
				benchmarkNewBuild(b, objects)
			}
		})
	}
}

func benchmarkNewBuild(b *testing.B, objects int) {
	const copies, placesOnSlave = 2, 53
	done := map[string]map[string]bool{"old": {}, "new": {}} // the objects, by command
	build := func(command string) controller.Kind[int, controller.Rollout] {
		t := launcher.Task{Task: offer.Task{Resources: resource.Must("cpus:0.3;mem:4"), Command: offer.NewCommand(command)}}
		reconcile := func(o *controller.Object[int, controller.Rollout], p *controller.Pass) error {
			o.Status = p.Replicas("", controller.Replicas{Task: t, Count: o.Spec, MaxUnavailable: 1})
			if o.Status.Done {
				done[command][o.Name] = true
			}
			return nil
		}
		return controller.Kind[int, controller.Rollout]{Name: "previews", Reconcile: reconcile}
	}

	places := copies * objects * 100 / 83
	cluster := frameworktest.Config{Masters: 1, Slaves: (places + placesOnSlave/2) / placesOnSlave,
		Resources: resource.Must("cpus:16;mem:4096"), Faults: frameworktest.Calm, Keep: -1}
	cfg := controllertest.Config{Cluster: cluster, Controller: controller.Config{MaxTasks: 2 * copies * objects}}
	controllertest.Run(b, build("old"), cfg, func(c *controllertest.Cluster[int, controller.Rollout]) {
		for i := range objects {
			c.Apply(strconv.Itoa(i), copies)
		}
		c.Eventually("all objects run", func() bool { return len(done["old"]) == objects })

		began, used := c.Now(), processorTime(b)
		controllertest.Deploy(c, build("new"))
		c.Eventually("all objects are updated", func() bool { return len(done["new"]) == objects })
		b.ReportMetric((processorTime(b)-used).Seconds()*1000/float64(objects), "cpu-ms/object")
		b.ReportMetric(c.Now().Sub(began).Seconds(), "simulated-s")
	})
}

func processorTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
