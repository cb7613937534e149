package slavecore

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// stopping is a stop that waits for the tasks to end.
type stopping struct {
	leave   bool
	refusal *offer.Refusal
	timer   timer
}

func (c *Core) leaving() bool { return c.stop != nil && c.stop.leave }

// halt stops at once: nothing is done after it.
func (c *Core) halt(refusal *offer.Refusal) {
	c.emit(Stop{Refusal: refusal})
	c.stopped = true
}

func (c *Core) stopAsked(ev StopAsked) {
	if ev.Leave {
		c.beginStop(true, nil)
		return
	}
	if ev.EndTasks {
		c.beginNodeStop()
		return
	}
	// Tasks that are not on disk end with the slave, since the next run would not know them.
	for f := range c.frameworks.all {
		if !f.info.NoCheckpoint {
			continue
		}
		for t := range f.tasks.all {
			if t.hasOwnContainer() && t.submitted && !t.state.Terminal() {
				c.emit(Kill{Container: t.container, Force: true})
			}
		}
		for e := range f.executors.all {
			if e.submitted {
				c.emit(Kill{Container: e.container, Force: true})
			}
		}
	}
	if c.registration.registered {
		c.send(&message.Pong{Restarting: true})
	}
	c.flush()
	c.halt(nil)
}

// beginStop kills everything and stops when the last container has ended.
func (c *Core) beginStop(leave bool, refusal *offer.Refusal) {
	if c.stop != nil {
		return
	}
	c.stop = &stopping{leave: leave, refusal: refusal, timer: timer{kind: timerStop}}
	c.timers.arm(&c.stop.timer, c.now.Add(c.cfg.StopTimeout))
	c.reportFindings() // first, so that the master does not offer what the kills free

	reason := offer.ReasonShuttingDown
	if refusal != nil {
		reason = refusal.Reason
	}
	for f := range c.frameworks.all {
		for t := range f.tasks.all {
			if !t.hasOwnContainer() {
				continue
			}
			grace := c.grace(t, nil)
			if !leave {
				grace = 0
			}
			c.killTask(t, grace, reason, "the slave is about to stop")
		}
		for e := range f.executors.all {
			c.stopExecutor(e, reason)
		}
	}
}

// stopIfDone completes a stop once all tasks have ended. A leaving slave also waits for the disk,
// because it may report only journaled states.
func (c *Core) stopIfDone() {
	if c.stop != nil && len(c.containers) == 0 && c.live == 0 && !c.stopped && !(c.stop.leave && c.writes.inFlight()) {
		c.endStop()
	}
}

func (c *Core) stopTimedOut() {
	if c.stop != nil {
		c.note("tasks remain", "", "", offer.ReasonShuttingDown, "they did not end in time")
		c.endStop()
	}
}

func (c *Core) endStop() {
	c.flush()
	if c.stop.leave && c.registration.registered {
		c.sendLatestStates()
		c.send(&message.SlaveUnregister{})
	}
	c.halt(c.stop.refusal)
}

// sendLatestStates resends the head of each backed-up stream, which carries the task's latest
// state. Otherwise the master would report the task as gone, and the next run a different end (T2).
func (c *Core) sendLatestStates() {
	for f := range c.frameworks.all {
		for t := range f.tasks.all {
			backedUp := len(t.stream.entries) > 1 || t.awaitsWindow
			if backedUp && t.stream.head().sendable() && !t.gone {
				c.sendHead(t)
			}
		}
	}
}

// shutdownFramework kills a removed framework's tasks and executors.
func (c *Core) shutdownFramework(id offer.FrameworkID) {
	f := c.frameworks.get(id)
	if f == nil {
		return
	}
	f.removed = true
	for t := range f.tasks.all {
		switch {
		case t.state.Terminal():
			c.sendFinalUpdate(t)
		case t.hasOwnContainer():
			c.killTask(t, c.grace(t, nil), offer.ReasonFrameworkRemoved, "the framework was shut down")
		}
	}
	for e := range f.executors.all {
		c.stopExecutor(e, offer.ReasonFrameworkRemoved)
	}
	c.dropIfEmpty(f)
}
