package launchercore

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"time"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

const (
	// maxAlone is how many suspects of a crash get a worker each. More are first divided among
	// suspectWorkers shared ones, so that a crash does not start thousands of processes.
	maxAlone       = 64
	suspectWorkers = 16
	// maxSharedCrashes is how many crashes get a call its own worker in any case. If many calls
	// crash their workers, sharing workers would never show which calls are sound.
	maxSharedCrashes = 3
	// suspectIdle is how long the workers of suspects outlive their calls.
	suspectIdle = 100 * time.Millisecond
	// maxWorkerID leaves room for what worker appends to an executor's ID.
	maxWorkerID = offer.MaxID - 64
)

// functionOf returns the name of the function that a task calls, if any.
func functionOf(t *core.Task) string {
	if !warmcall.Is(&t.Task) {
		return t.Task.Function
	}
	name, _ := warmcall.Split(t.Task.Data)
	if string(name) == t.Task.Name { // saves a copy
		return t.Task.Name
	}
	return string(name[:min(len(name), offer.MaxID)])
}

// worker returns the executor of a warm call on a slot.
func (c *Core) worker(m *member, s *slot) *offer.Executor {
	e := c.workerOfBuild(m, s)
	if t := &m.task.Task; t.Resources.HasGPU() && len(t.Executor.ID) <= maxWorkerID {
		return c.gpuWorker(m, *e)
	}
	return e
}

// A gpuCall is an attempt of a warm call that has GPUs.
type gpuCall struct {
	member  *member
	attempt offer.TaskID
	worker  offer.ExecutorID
}

func (g gpuCall) hasEnded() bool { return !g.member.isLive() || g.member.at.Task != g.attempt }

// gpuWorker returns a worker that has as many GPUs as a call, and no other call. A worker keeps the
// devices that it started with, so only calls that follow each other can share it.
func (c *Core) gpuWorker(m *member, base offer.Executor) *offer.Executor {
	calls := slices.DeleteFunc(c.gpuCalls, gpuCall.hasEnded)
	worker := base
	isBusy := func(g gpuCall) bool { return g.worker == worker.ID && g.member.at.Slave == m.at.Slave }
	for n := 1; ; n++ {
		worker.ID = offer.ExecutorID(fmt.Sprintf("%s~gpus%v-%d", base.ID, m.task.Task.Resources.GPUs(), n))
		if !slices.ContainsFunc(calls, isBusy) {
			break
		}
	}
	c.gpuCalls = append(calls, gpuCall{m, m.at.Task, worker.ID})
	return &worker
}

// workerOfBuild returns an executor whose ID names the slave's build, so that a worker that outlived
// a deploy gets no new calls. A suspect of a crash runs apart from other calls.
func (c *Core) workerOfBuild(m *member, s *slot) *offer.Executor {
	base, u := m.task.Task.Executor, m.unit
	m.alone = u.suspect && (u.group || c.crashSuspects <= maxAlone || u.crashes >= maxSharedCrashes)
	if s.build == "" && !u.suspect || len(base.ID) > maxWorkerID {
		return base
	}
	if !u.suspect && s.workerOf == base {
		return s.worker
	}
	e := *base
	if s.build != "" {
		e.ID += "+" + offer.ExecutorID(s.build)
	}
	if !u.suspect {
		s.workerOf, s.worker = base, &e
		return &e
	}
	h := fnv.New64a()
	h.Write([]byte(m.at.Task))
	n := h.Sum64()
	if !m.alone {
		n = (n ^ n>>17 ^ n>>41) % suspectWorkers
	}
	e.ID += "~" + offer.ExecutorID(strconv.FormatUint(n, 36))
	e.IdleTimeout = suspectIdle
	return &e
}

// workerDied reports whether a warm call failed because its worker did, for one of these reasons.
func (m *member) workerDied(reasons ...offer.Reason) bool {
	st := m.status
	return warmcall.Is(&m.task.Task) && st.State == offer.Failed && st.Source != offer.SourceExecutor && slices.Contains(reasons, st.Reason)
}

// sharedCrash reports whether a call failed in a crash that a neighbour may have caused.
func (m *member) sharedCrash() bool {
	return !m.alone && m.workerDied(offer.ReasonExecutorTerminated, offer.ReasonContainerLimitation,
		offer.ReasonContainerLimitationMemory, offer.ReasonContainerLimitationDisk)
}

// markCrashSuspect has all further attempts of a unit run apart from ordinary calls.
func (c *Core) markCrashSuspect(u *unit) {
	u.crashes++
	if !u.suspect {
		u.suspect = true
		c.crashSuspects++
	}
}
