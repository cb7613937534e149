//go:build unix

package supervisor

import (
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	// Output is metered while it takes meteredReads reads a second or more, because that needs a thread.
	meteredReads = 64
	// minOutputCPUs lets a task that asks for next to nothing print at a useful rate.
	minOutputCPUs = 0.1
)

// outputCPUs returns how many processors the copying of a container's output may use; zero means any
// number. The supervisor is in no task's cgroup, so it applies the task's limit itself.
func (c Config) outputCPUs(spec *isolation.Spec) float64 {
	if !slices.Contains(c.Isolation.Enforces(), isolation.FeatureLimits) {
		return 0
	}
	cpus := spec.Resources.CPUs()
	for _, l := range spec.Limits {
		switch {
		case l.Name != resource.CPUs:
		case l.Amount == offer.NoLimit:
			return 0
		default:
			cpus = max(cpus, l.Amount)
		}
	}
	return max(cpus.Float(), minOutputCPUs)
}

// outputCost is the processor time spent on copying one container's output.
type outputCost struct {
	cpus float64 // see outputCPUs

	mu     sync.Mutex
	total  time.Duration
	paidAt time.Time // when cpus has made up for total
}

// charge adds the time that a copier has used since began, and returns how long it must pause.
func (o *outputCost) charge(used time.Duration, began time.Time) time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.total += used
	if o.cpus == 0 {
		return 0
	}
	if began.After(o.paidAt) {
		o.paidAt = began
	}
	o.paidAt = o.paidAt.Add(time.Duration(float64(used) / o.cpus))
	return time.Until(o.paidAt)
}

func (o *outputCost) sum() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.total
}

// An outputMeter measures the goroutine that copies one stream.
type outputMeter struct {
	cost   *outputCost
	reads  int
	began  time.Time     // of this batch of reads
	locked bool          // to its thread
	used   time.Duration // by the thread, at began
}

func (m *outputMeter) afterRead() {
	m.reads++
	if m.reads%meteredReads != 0 {
		return
	}
	busy := time.Since(m.began) < time.Second
	time.Sleep(m.stop())
	m.began = time.Now()
	if busy {
		runtime.LockOSThread()
		m.locked, m.used = true, threadTime()
	}
}

// stop charges the present batch, and returns the pause that pays for it.
func (m *outputMeter) stop() time.Duration {
	if !m.locked {
		return 0
	}
	defer runtime.UnlockOSThread()
	m.locked = false
	return m.cost.charge(threadTime()-m.used, m.began)
}

func threadTime() time.Duration {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &ts) // without the clock nothing is charged
	return time.Duration(ts.Nano())
}
