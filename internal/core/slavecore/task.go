package slavecore

import (
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

type phase uint8

const (
	phaseLaunching phase = iota // its record is being checkpointed
	phaseStarting               // Start or Adopt was requested
	phaseRunning                // its first process runs
	phaseQueued                 // waits for its executor
	phaseSent                   // it was sent to its executor
	phaseEnded                  // its last update is in the stream
)

var phaseNames = [...]string{"launching", "starting", "running", "queued", "sent", "ended"}

// A framework is what the slave knows about one that has tasks or executors here.
type framework struct {
	id          offer.FrameworkID
	info        *offer.Framework // replaced, never changed: records and effects share it
	tasks       ordered[offer.TaskID, *task]
	executors   ordered[offer.ExecutorID, *executor]
	window      statusWindow
	launched    bool       // info comes from a launch
	probing     int        // its probes in flight
	dueChecks   []dueCheck // its checks that wait for a probe slot
	dueRechecks []dueCheck
	removed     bool // shut down by the master: its updates are not acknowledged
}

// A task is held until its last update is acknowledged.
type task struct {
	fw        *framework
	info      *offer.Task // never changed: records and effects share it
	role      string
	container string // its own, or its executor's
	exec      *executor
	group     *group
	groupID   uint64
	build     string        // see Launched.Build
	at        time.Time     // when it was accepted
	observed  time.Duration // how long a slave that lends has seen it run

	phase        phase
	state        offer.State
	submitted    bool // Start or Adopt was emitted for its container
	firstStart   bool // this run has emitted Start, and no earlier run can have
	answerOnly   bool // it only carries an answer about an unknown or refused task
	gone         bool // forgotten
	awaitsWindow bool // the head of its stream is lined up in statusWindow.waiting
	starts       int  // Start effects of this run: at most one (T5)
	where        *offer.Container
	place        offer.Container // what where points to, if this run has started it

	stream            stream[*report]
	last              *offer.Status // the last acknowledged one; nil before
	seen              seen
	retry             timer
	kill              *killing
	completion        *timer
	warning           *timer
	checks            *checks   // nil: there are none for the slave to make
	lease             *lease    // nil without one
	registrationBytes int       // bytes of it and its executor in a registration, see outline
	takenPort         uint16    // one of its ports that another task listens on; zero if none
	instance          *instance // nil without discovery info
}

// seen is a ring of the UUIDs that an executor last sent for a task, to detect duplicates.
type seen struct {
	ring []offer.UUID
	next int
}

const maxSeen = 64

func (s *seen) has(u offer.UUID) bool {
	for i := range s.ring {
		if s.ring[i] == u {
			return true
		}
	}
	return false
}

func (s *seen) add(u offer.UUID) {
	if len(s.ring) < maxSeen {
		s.ring = append(s.ring, u)
		return
	}
	s.ring[s.next] = u
	s.next = (s.next + 1) % maxSeen
}

// A container is something that the shell runs for the core: a task's, or an executor's.
type container struct {
	task *task
	exec *executor
}

// hasOwnContainer reports whether the task has a container of its own.
func (t *task) hasOwnContainer() bool { return t.exec == nil || t.exec.builtin }

// latest is the newest state that is on disk.
func (t *task) latest() offer.State {
	for i := len(t.stream.entries) - 1; i >= 0; i-- {
		if t.stream.entries[i].durable {
			return t.stream.entries[i].value.State
		}
	}
	if t.last != nil {
		return t.last.State
	}
	return offer.Staging
}

func (c *Core) task(f offer.FrameworkID, id offer.TaskID) *task {
	if fw := c.frameworks.get(f); fw != nil {
		return fw.tasks.get(id)
	}
	return nil
}

// framework finds or makes the entry of a framework.
func (c *Core) framework(info *offer.Framework, launch bool) *framework {
	f := c.frameworks.get(info.ID)
	if f == nil {
		own := *info
		f = &framework{id: info.ID, info: &own}
		c.frameworks.put(f.id, f)
	} else if launch {
		next := *f.info
		next.Name, next.User, next.Principal, next.Capabilities = info.Name, info.User, info.Principal, info.Capabilities
		if !f.launched { // fixed by the first launch: the journal cannot follow a change
			next.NoCheckpoint = info.NoCheckpoint
		}
		f.info = &next
	}
	f.launched = f.launched || launch
	return f
}

// dropIfEmpty removes a framework that has no tasks or executors.
func (c *Core) dropIfEmpty(f *framework) {
	if f.tasks.len() == 0 && f.executors.len() == 0 {
		c.frameworks.remove(f.id)
	}
}

func (c *Core) addTask(t *task) {
	t.instance = newInstance(t)
	t.retry.kind, t.retry.task = timerRetry, t
	t.fw.tasks.put(t.info.ID, t)
	c.tasks++
	if t.exec != nil {
		t.registrationBytes = sizeOfOutline(t.info, &t.exec.info)
	} else {
		t.registrationBytes = sizeOfOutline(t.info, nil)
	}
	c.registrationBytes += t.registrationBytes
	if !t.state.Terminal() {
		c.live++
		c.addLease(t)
		if t.exec != nil {
			t.exec.add(t)
			c.touch(t.exec)
		}
		if t.group != nil {
			t.group.tasks.put(t.info.ID, t)
		}
	}
}

// forget drops a task. Once that is on disk, its container's data is removed (T10) and last, if not
// nil, is sent.
func (c *Core) forget(t *task, uuid offer.UUID, last *message.StatusUpdate) {
	if t.gone {
		return
	}
	t.gone = true
	t.fw.tasks.remove(t.info.ID)
	c.tasks--
	c.registrationBytes -= t.registrationBytes
	c.timers.stop(&t.retry)
	c.stopTaskTimers(t)
	after := continuation{kind: thenForget, finalUpdate: last}
	if t.hasOwnContainer() && t.submitted {
		after.container = t.container
	}
	if t.answerOnly {
		c.runContinuation(&after)
	} else {
		c.persistFor(t.fw, &Acked{Framework: t.fw.id, Task: t.info.ID, UUID: uuid}, after)
	}
	c.dropIfEmpty(t.fw)
}

func (c *Core) stopTaskTimers(t *task) {
	if t.instance != nil {
		c.timers.stop(&t.instance.uptime)
	}
	c.timers.stop(t.completion)
	c.timers.stop(t.warning)
	c.endChecks(t)
	if t.kill != nil {
		c.timers.stop(&t.kill.timer)
	}
}
