package mastercore

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// A restored registry is older than what runs on the slaves, so the cluster starts on hold: the
// master starts and ends nothing on the word of that registry, or of a framework's restored store
// (H1). What it leaves undone waits here, and follows at the resume.

// restoreHold is the state of the hold in this reign.
type restoreHold struct {
	record    *registry.Hold            // nil unless the cluster is on hold; views share it
	resuming  bool                      // a resume waits for the registry
	resumesAt moment                    // by Config.ResumeAfter; zero if only an operator resumes
	withheld  map[uint32]*withheldCalls // by framework; never ranged over
}

func (h *restoreHold) active() bool { return h.record != nil }

// withheldCalls are a held framework's calls that would end work. A new leader gets them again from
// the framework, as it does other kills.
type withheldCalls struct {
	kills     []message.KillTask
	executors []message.ShutdownExecutor
	killIndex map[offer.TaskID]int // into kills; never ranged over
}

// loadHold must precede the loading of frameworks.
func (c *Core) loadHold(items *registry.Items) {
	record, found := items.Hold()
	if !found {
		return
	}
	c.restored = restoreHold{record: &record, withheld: map[uint32]*withheldCalls{}}
	if c.cfg.ResumeAfter > 0 && !record.Copy {
		c.restored.resumesAt = c.in(c.cfg.ResumeAfter)
		c.timers.set(timerResume, 0, c.restored.resumesAt)
	}
}

func (c *Core) isHeld(id offer.FrameworkID) bool {
	return c.restored.active() && !slices.Contains(c.restored.record.Resumed, id)
}

// OnHoldAdvice ends the refusal of whatever cannot work on hold.
const OnHoldAdvice = "the cluster is on hold after a restore; review meros status, then run: meros resume"

// refusalOnHold says that an operator's or a framework's call cannot work before a resume.
func refusalOnHold(what string) *offer.Refusal {
	return offer.Refuse(offer.ReasonOnHold, what+": "+OnHoldAdvice)
}

// checkOnHold returns why an operator's call must wait for the resume, or nil.
func (c *Core) checkOnHold(m *message.Operate) *offer.Refusal {
	if !c.restored.active() {
		return nil
	}
	switch m.Verb {
	case message.VerbDrain:
		return refusalOnHold("drain " + short(string(m.Slave)))
	case message.VerbMachinesDown:
		return refusalOnHold("take machines down")
	case message.VerbDestroy: // by the restored records, the newest copy of a moved volume is an orphan
		return refusalOnHold("destroy volumes")
	case message.VerbMarkGoneIfLost: // since the backup, the slave may have returned and been given volumes
		return refusalOnHold("remove a selection of slaves")
	}
	return nil
}

// checkTeardown refuses the teardown of a held framework that may have tasks from before the restore.
func (c *Core) checkTeardown(f *framework) *offer.Refusal {
	if !f.onHold || f.admittedHere || c.restored.record.Copy {
		return nil
	}
	return refusalOnHold("tear down " + string(f.info.ID))
}

func (h *restoreHold) callsOf(framework uint32) *withheldCalls {
	if h.withheld[framework] == nil {
		h.withheld[framework] = &withheldCalls{killIndex: map[offer.TaskID]int{}}
	}
	return h.withheld[framework]
}

// withholdKill remembers a held framework's kill.
func (c *Core) withholdKill(n uint32, f *framework, m *message.KillTask) {
	calls := c.restored.callsOf(n)
	if i, repeated := calls.killIndex[m.Task]; repeated {
		calls.kills[i] = *m
		return
	}
	if len(calls.kills) >= c.cfg.MaxTasks {
		c.refuse(f, offer.ReasonLimitReached, "kill "+short(string(m.Task))+": too many kills wait for the cluster to be resumed")
		return
	}
	calls.killIndex[m.Task] = len(calls.kills)
	calls.kills = append(calls.kills, *m)
}

// withholdShutdown remembers a held framework's shutdown of an executor, if the slave has that executor.
func (c *Core) withholdShutdown(n uint32, s *slave, m *message.ShutdownExecutor) {
	calls := c.restored.callsOf(n)
	if s.executor(n, m.Executor) != nil && !slices.Contains(calls.executors, *m) {
		calls.executors = append(calls.executors, *m)
	}
}

// pendingKills returns a framework's withheld kills whose tasks may still run, with their slaves.
func (c *Core) pendingKills(n uint32) (kills []message.KillTask) {
	calls := c.restored.withheld[n]
	if calls == nil {
		return nil
	}
	for _, kill := range calls.kills {
		if slot := c.tasks.find(n, kill.Task); slot != 0 {
			if t := c.tasks.records.get(slot); !t.latest.Terminal() {
				kill.Slave = c.slaves.get(t.slave).info.ID
				kills = append(kills, kill)
			}
			continue
		}
		number, _ := registry.SlaveNumber(kill.Slave)
		if s := c.slaves.get(uint32(number)); s.mayReturn() {
			kills = append(kills, kill)
		}
	}
	return kills
}

// pendingShutdowns returns a framework's withheld shutdowns whose executors still run.
func (c *Core) pendingShutdowns(n uint32) []message.ShutdownExecutor {
	calls := c.restored.withheld[n]
	if calls == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(calls.executors), func(m message.ShutdownExecutor) bool {
		number, _ := registry.SlaveNumber(m.Slave)
		return c.slaves.get(uint32(number)).executor(n, m.Executor) == nil
	})
}

// shutDownUnknown has a slave end what it runs of a framework that the registry lacks. On hold that
// waits: the framework may only be younger than the backup.
func (c *Core) shutDownUnknown(s *slave, id offer.FrameworkID) {
	if !c.restored.active() {
		c.send(s.conn, &message.FrameworkShutdown{Framework: id})
		return
	}
	more := s.ensureExtra()
	if len(more.unknownFrameworks) < c.cfg.MaxRemembered && !slices.Contains(more.unknownFrameworks, id) {
		more.unknownFrameworks = append(more.unknownFrameworks, id)
	}
}

// resumption is the continuation of a resume.
type resumption struct {
	next *registry.Hold // nil ends the hold
	to   answerTo
}

// operateResume resumes one framework, or the cluster. It does nothing where no hold is left, so
// that it can be repeated.
func (c *Core) operateResume(m *message.Operate, to answerTo) {
	h := &c.restored
	var only uint32
	if m.Framework != "" {
		n, _, ok := c.frameworkOf(m.Framework)
		if !ok {
			c.answer(to, offer.Refuse(offer.ReasonFrameworkUnknown, "framework "+short(string(m.Framework))+": is not known, or was removed"))
			return
		}
		only = n
	}
	switch {
	case !c.isHeld(m.Framework):
		c.answer(to, nil)
		return
	case h.resuming:
		c.answer(to, offer.Refuse(offer.ReasonLimitReached, "another resume is in flight"))
		return
	case !m.Force && c.resumeEndsWork(only):
		c.answer(to, offer.Refuse(offer.ReasonConditionFailed, "resuming would end work, which cannot be undone; review meros status, and confirm the resume"))
		return
	case !m.Force && c.resumeIsUnknown(only):
		c.answer(to, offer.Refuse(offer.ReasonConditionFailed, ResumeUnknown))
		return
	}
	resume := &resumption{to: to}
	change := registry.EndHold()
	if only != 0 {
		next := *h.record
		next.Resumed = append(slices.Clone(next.Resumed), m.Framework)
		resume.next = &next
		change = next.Change()
	}
	h.resuming = true
	c.propose(resume, &registry.ChangeItems{Changes: []registry.ItemChange{change}})
}

// resumeByItself is the timer of Config.ResumeAfter. It comes again until the hold has ended.
func (c *Core) resumeByItself() {
	if c.restored.active() {
		c.note(Note{Event: "resuming without an operator", Text: fmt.Sprint("after ", c.cfg.ResumeAfter)})
		c.operateResume(&message.Operate{Force: true}, answerTo{})
		c.timers.set(timerResume, 0, c.in(c.cfg.RetryDelay))
	}
}

func (r *resumption) committed(c *Core, results []registry.Result) {
	c.restored.resuming = false
	if bad := results[0].Err; bad != nil {
		c.answer(r.to, bad)
		return
	}
	c.restored.record = r.next
	for n, f := range c.frameworks.all() {
		if f.state == frameworkLive && f.onHold && !c.isHeld(f.info.ID) {
			c.releaseFramework(n, c.frameworks.mut(n))
		}
	}
	if r.next == nil {
		c.restored = restoreHold{}
		c.releaseSlaves()
		c.note(Note{Event: "cluster resumed"})
	}
	c.planner.changed()
	c.answer(r.to, nil)
}

// releaseFramework ends one framework's hold.
func (c *Core) releaseFramework(n uint32, f *framework) {
	f.onHold = false
	c.note(Note{Event: "framework resumed", Framework: f.info.ID})
	if f.conn == 0 {
		c.awaitFramework(n, f, f.failoverLeft)
	} else {
		c.sendToFramework(f, &message.Heartbeat{Resumed: true})
		c.apply(allocator.FrameworkActive{Framework: f.info.ID, Active: true})
	}
	for _, kill := range c.pendingKills(n) {
		c.killTask(n, f, &kill)
	}
	for _, shutdown := range c.pendingShutdowns(n) {
		c.shutdownExecutor(n, f, &shutdown)
	}
	delete(c.restored.withheld, n)
}

// releaseSlaves shuts down unknown frameworks, kills duplicate tasks and continues drains. A slave that
// is away catches up when it registers.
func (c *Core) releaseSlaves() {
	for n, s := range c.slaves.all() {
		if s.state == slaveAbsent {
			continue
		}
		s = c.slaves.mut(n)
		var unknown []offer.FrameworkID
		if s.extra != nil {
			unknown, s.extra.unknownFrameworks = s.extra.unknownFrameworks, nil
		}
		if !s.connected() {
			continue
		}
		for slot := s.tasks.head; slot != 0; slot = c.tasks.records.get(slot).inSlave.next {
			if t := c.tasks.records.get(slot); t.has(taskDuplicate) && !t.latest.Terminal() {
				c.sendKill(slot, nil)
			}
		}
		for _, id := range unknown {
			c.shutDownUnknown(s, id)
		}
		if s.wantedDrain() != nil {
			c.beginDrain(n, s)
			c.checkDrained(n, s)
		}
	}
}
