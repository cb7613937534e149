package slavecore

import (
	"time"

	"github.com/meros-project/meros/offer"
)

// A Run is one launch of a task. The core never changes what its pointers refer to.
type Run struct {
	Slave      offer.SlaveID
	Framework  *offer.Framework
	Role       string
	Task       *offer.Task
	Executor   offer.ExecutorID
	OwnSandbox bool // false for a task of a custom executor
	Accepted   time.Time
	State      offer.State
}

// Usage is what a container has used in all. Zero means unknown.
type Usage struct {
	CPUTime    time.Duration
	PeakMemory uint64 // bytes
	PeakRSS    uint64 // bytes, without page cache
}

// Ended has the shell record an ended task. It precedes the Checkpoint of the terminal status, so
// after a crash between the two it is emitted again for the same Run.
type Ended struct {
	Run
	Status *offer.Status
	At     time.Time
	Usage  Usage
}

func (Ended) effect() {}

func (c *Core) runOf(t *task) Run {
	r := Run{Slave: c.slave.ID, Framework: t.fw.info, Role: t.role, Task: t.info, OwnSandbox: t.hasOwnContainer(), Accepted: t.at, State: t.state}
	if t.exec != nil {
		r.Executor = t.exec.info.ID
	}
	return r
}

// Live returns the run of a task that has not ended, or nil.
func (c *Core) Live(framework offer.FrameworkID, id offer.TaskID) *Run {
	t := c.task(framework, id)
	if t == nil || t.state.Terminal() {
		return nil
	}
	return new(c.runOf(t))
}
