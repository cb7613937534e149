package metering

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func service(name string) slavecore.TaskView {
	return slavecore.TaskView{Task: &offer.Task{ID: offer.TaskID(name), Name: name, Endless: true, Resources: resource.Must("cpus:1;mem:64")},
		Role: "web", Container: name, State: offer.Running}
}

func viewOf(tasks ...slavecore.TaskView) *slavecore.View {
	return &slavecore.View{Frameworks: []slavecore.FrameworkView{{Framework: &offer.Framework{ID: "f-1"}, Tasks: tasks}}}
}

// halfBusy measures half a cpu, and 10 MiB beside 30 MiB of page cache.
func halfBusy() Meter {
	began := time.Now()
	return func(container string, _ isolation.Usage) (isolation.Usage, error) {
		if container == "gone" {
			return isolation.Usage{}, errors.New("no such cgroup")
		}
		return isolation.Usage{CPUUser: 100 + time.Since(began).Seconds()/2, MemoryBytes: 40 << 20, CacheBytes: 30 << 20}, nil
	}
}

func run(t *testing.T, meter Meter, v *slavecore.View) *Sampler {
	s := New()
	go s.Run(t.Context(), meter, func(context.Context) *slavecore.View { return v })
	return s
}

func ask(s *Sampler, refs ...message.ContainerRef) *message.UseAnswer {
	answers := make(chan *message.UseAnswer, 1)
	s.Ask(&message.UseQuery{Containers: refs}, func(a *message.UseAnswer) { answers <- a })
	return <-answers
}

func task(id offer.TaskID) message.ContainerRef {
	return message.ContainerRef{Framework: "f-1", Task: id}
}

func TestSampler_CountsSharedThingsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		volume := resource.Must("disk(web):8")[0]
		volume.Volume = &resource.Volume{ID: "data", ContainerPath: "data"}
		owner, borrower, call := service("owner"), service("borrower"), service("call")
		owner.Resources = owner.Resources.Add(resource.Resources{volume})
		borrower.Volumes = []offer.Volume{{Persistent: "data"}}
		call.Executor, call.Container = "worker", "worker"
		v := viewOf(owner, borrower, call, service("gone"))
		v.Slave.Resources = resource.Resources{volume}
		v.Frameworks[0].Executors = []slavecore.ExecutorView{{Executor: offer.Executor{ID: "worker", Resources: resource.Must("cpus:2")}, Container: "worker"}}
		s := run(t, halfBusy(), v)
		s.RecordVolume(volume, 1234)

		plain := message.ContainerUse{Measured: true,
			Use: message.Use{Tasks: 1, MicroCPUs: 500_000, RequestedMicroCPUs: 1e6, Memory: 10 << 20, RequestedMemory: 64 << 20}}
		withVolume, worker := plain, plain
		withVolume.Use.Volumes, withVolume.Use.VolumeSize = 1234, 8<<20
		worker.Use.RequestedMicroCPUs = 3e6
		answer := ask(s, task("owner"), task("borrower"), message.ContainerRef{Framework: "f-1", Executor: "worker"}, task("call"), task("gone"), task("unknown"))
		require.Equal(t, []message.ContainerUse{withVolume, plain, worker, {}, {}, {}}, answer.Containers)
	})
}

func TestSampler_QueriesShareSamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reads atomic.Int32
		meter := halfBusy()
		s := run(t, func(container string, previous isolation.Usage) (isolation.Usage, error) {
			reads.Add(1)
			return meter(container, previous)
		}, viewOf(service("a"), service("b")))
		time.Sleep(2 * time.Second)
		reads.Store(0)
		for range 10 {
			require.True(t, ask(s, task("a")).Containers[0].Measured)
		}
		require.EqualValues(t, 1, reads.Load())
		require.Equal(t, noMeter, ask(run(t, nil, viewOf(service("a"))), task("a")).Error)
	})
}

func TestSampler_TotalsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tasks := []slavecore.TaskView{service(message.OtherUse)}
		for i := range 99 {
			tasks = append(tasks, service(fmt.Sprint("app-", i)))
			tasks[i].Role = fmt.Sprint("role-", i)
		}
		s := run(t, halfBusy(), viewOf(tasks...))
		time.Sleep(time.Second)
		roles, services := s.Totals()
		for _, sums := range [][]message.NamedUse{roles, services} {
			require.Len(t, sums, maxNames+1)
			require.Equal(t, message.OtherUse, sums[maxNames].Name)
			require.EqualValues(t, (100-maxNames)*500_000, sums[maxNames].Use.MicroCPUs)
		}
		require.Equal(t, roles, s.TakeReport().Roles)
		require.Nil(t, s.TakeReport())
	})
}

func TestSampler_ReportsLastingThrottling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		job := service("job")
		job.Endless = false
		s := run(t, func(container string, _ isolation.Usage) (isolation.Usage, error) {
			seconds := uint64(time.Since(began).Seconds())
			u := isolation.Usage{MemoryBytes: 1, CPUPeriods: 8 * seconds, CPUThrottledPeriods: 2 * min(seconds, 400)}
			switch container {
			case "below":
				u.CPUPeriods = 9 * seconds
			case "burst":
				u.CPUPeriods = min(seconds, 20)
				u.CPUThrottledPeriods = u.CPUPeriods
			}
			return u, nil
		}, viewOf(service("quarter"), service("below"), service("burst"), job))
		time.Sleep(299 * time.Second)
		require.Empty(t, s.TakeReport().Throttled)
		time.Sleep(10 * time.Second)
		listed := s.TakeReport().Throttled
		require.Len(t, listed, 1)
		require.EqualValues(t, "quarter", listed[0].Task)
		require.EqualValues(t, 25, listed[0].Percent)
		time.Sleep(3 * time.Minute)
		require.Empty(t, s.TakeReport().Throttled)
	})
}
