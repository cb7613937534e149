package mastercore

import (
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/hold"
)

// HoldCode is the code of the problem of a cluster on hold.
const HoldCode = "cluster-on-hold"

// The codes of the problems by which a held framework says what it will do once it is resumed.
const resumeStartsCode, resumeEndsCode = "resume-starts-work", "resume-ends-work"

// The causes of an ending.
const (
	endedByFramework = "its framework asked for it"
	endedAsUnknown   = "its framework is not in the backup"
	endedAsDuplicate = "another slave has reported a task of the same ID first"
	endedByDrain     = "its slave is to be drained"
	endedByTimeout   = "its framework is away, and has no failover time left"
)

// HoldReport describes the hold. It must be called on Step's goroutine, and changes nothing.
func (c *Core) HoldReport() hold.Report {
	h := c.restored.record
	if h == nil {
		return hold.Report{}
	}
	v := c.look()
	r := hold.Report{OnHold: true, Copy: h.Copy, Saved: h.Saved, Since: h.Since, ResumesAt: v.timeOf(c.restored.resumesAt)}
	for _, s := range c.slaves.all() {
		if s.missing() {
			r.MissingCount++
			if len(r.Missing) < hold.MaxEntries {
				r.Missing = append(r.Missing, hold.Slave{ID: s.info.ID, Hostname: s.info.Hostname, HadVolumes: s.hasVolumes})
			}
		}
	}
	r.Settling = c.holdIsSettling()
	demands := map[offer.FrameworkID]int{} // never ranged over
	v.queue.Scan(func(_ uint64, d *QueuedDemand) bool {
		demands[d.Framework]++
		return true
	})
	for _, f := range c.frameworks.all() {
		if len(r.Frameworks) >= hold.MaxEntries {
			break
		}
		if f.state == frameworkLive && f.onHold {
			r.Frameworks = append(r.Frameworks, hold.Framework{ID: f.info.ID, Name: f.info.Name, Connected: f.conn != 0,
				Unreported: f.unreported(), Demands: demands[f.info.ID], Starts: f.announced(resumeStartsCode), Ends: f.announced(resumeEndsCode)})
		}
	}
	c.eachEnding(0, func(e hold.Ending) {
		r.EndingCount++
		if len(r.Endings) < hold.MaxEntries {
			r.Endings = append(r.Endings, e)
		}
	})
	return r
}

// mayReturn reports whether the slave is expected, and what it runs is not known.
func (s *slave) mayReturn() bool { return s.state == slaveRecovering || s.state == slaveUnreachable }

func (s *slave) missing() bool { return s.mayReturn() || s.state == slaveRegistered && s.conn == 0 }

// announced returns the texts of the framework's problems that have a code.
func (f *framework) announced(code string) (texts []string) {
	for _, p := range f.problems {
		if p.Code == code && f.conn != 0 {
			texts = append(texts, p.Kind+" "+p.Subject+" "+p.Message)
		}
	}
	return texts
}

// resumeEndsWork reports whether resuming a framework, or with zero the cluster, is known to end work.
func (c *Core) resumeEndsWork(only uint32) (ends bool) {
	c.eachEnding(only, func(hold.Ending) { ends = true })
	c.eachHeld(only, func(_ uint32, f *framework) { ends = ends || len(f.announced(resumeEndsCode)) > 0 })
	return ends
}

// reportTime is how long a held framework gets to learn its tasks and announce which it will end.
// Ours look every 5 s, and report within 2 s more.
const reportTime = 10 * time.Second

// ResumeUnknown is the refusal of an unconfirmed resume whose effect is not known.
const ResumeUnknown = "resuming may start or end work, because not all slaves and frameworks have reported; review meros status, and wait or confirm the resume"

// resumeIsUnknown reports whether resuming a framework, or with zero the cluster, may start or end
// work that nobody has announced.
func (c *Core) resumeIsUnknown(only uint32) bool {
	unknown := c.holdIsSettling()
	for _, s := range c.slaves.all() {
		unknown = unknown || s.missing()
	}
	c.eachHeld(only, func(_ uint32, f *framework) { unknown = unknown || f.unreported() })
	return unknown
}

// unreported reports whether it is unknown what a held framework will start and end.
func (f *framework) unreported() bool {
	announced := f.hasAnnounced || len(f.announced(resumeStartsCode)) > 0
	return f.conn == 0 || !announced
}

// holdIsSettling reports whether reports may be on their way: from slaves that the registry lacks, or
// from frameworks that have only just returned, or whose tasks have only just become known.
func (c *Core) holdIsSettling() bool {
	recent := func(r registrations) bool {
		return r.first != 0 && c.tick < max(r.first, r.last)+moment(reportTime)
	}
	slaveReturned := false
	for _, s := range c.slaves.all() {
		slaveReturned = slaveReturned || recent(s.registered)
	}
	settling := c.slaveIDs.waiting
	c.eachHeld(0, func(_ uint32, f *framework) {
		learnsTasks := f.tasks.head != 0 && (slaveReturned || recent(f.registered))
		mayBeLoading := !f.hasAnnounced && recent(f.registered)
		if learnsTasks || mayBeLoading {
			settling = true
		}
	})
	return settling
}

// eachHeld visits the held frameworks, or only one of them if that is not zero.
func (c *Core) eachHeld(only uint32, visit func(uint32, *framework)) {
	for n, f := range c.frameworks.all() {
		held := f.state == frameworkLive && f.onHold
		if held && (only == 0 || only == n) {
			visit(n, f)
		}
	}
}

// eachEnding visits what the master ends when it resumes a framework, or with zero the cluster.
func (c *Core) eachEnding(only uint32, visit func(hold.Ending)) {
	c.eachHeld(only, func(n uint32, f *framework) {
		if f.conn == 0 && f.failoverLeft <= 0 {
			for slot := f.tasks.head; slot != 0; slot = c.tasks.records.get(slot).inOwner.next {
				c.visitRunning(slot, endedByTimeout, visit)
			}
			return
		}
		for _, kill := range c.pendingKills(n) {
			visit(hold.Ending{Framework: f.info.ID, Task: kill.Task, Slave: kill.Slave, Cause: endedByFramework})
		}
		for _, shutdown := range c.pendingShutdowns(n) {
			visit(hold.Ending{Framework: f.info.ID, Executor: shutdown.Executor, Slave: shutdown.Slave, Cause: endedByFramework})
		}
	})
	if only != 0 {
		return
	}
	for _, s := range c.slaves.all() {
		if s.state != slaveRegistered {
			continue
		}
		for _, o := range s.orphans {
			visit(hold.Ending{Framework: o.framework, Task: o.task, Executor: o.executor, Slave: s.info.ID, Cause: endedAsUnknown})
		}
		for slot := s.tasks.head; slot != 0; slot = c.tasks.records.get(slot).inSlave.next {
			if c.tasks.records.get(slot).has(taskDuplicate) {
				c.visitRunning(slot, endedAsDuplicate, visit)
			} else if s.wantedDrain() != nil {
				c.visitRunning(slot, endedByDrain, visit)
			}
		}
	}
}

func (c *Core) visitRunning(slot uint32, cause string, visit func(hold.Ending)) {
	if t := c.tasks.records.get(slot); !t.latest.Terminal() {
		visit(hold.Ending{Framework: c.frameworks.get(t.framework).info.ID, Task: t.id(), Slave: c.slaves.get(t.slave).info.ID, Cause: cause})
	}
}

// holdProblem reports the hold.
func (v *viewData) holdProblem(add func(offer.Problem)) {
	h := v.onHold
	if h == nil {
		return
	}
	text := "is on hold after a restore: it starts and ends no work"
	if h.Copy {
		text = "is a copy, and on hold because it has its original's work: it starts and ends no work"
	}
	if len(h.Resumed) > 0 {
		text += ", except that of " + joinIDs(h.Resumed)
	}
	add(offer.Problem{Code: HoldCode, Severity: offer.SeverityCritical, Kind: "cluster", Since: h.Since, Message: text,
		Advice: "Check the missing slaves and the waiting work that meros status lists. Then run: meros resume"})
}

// OnHold reports whether the cluster was restored and has not been resumed.
func (v *viewData) OnHold() bool { return v.onHold != nil }
