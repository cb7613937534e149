package controllercore

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/offer"
)

// refusedDelay is how long an endless task waits after the cluster has refused it, as a policy may.
const refusedDelay = 30 * time.Second

// A task is the task or the group of one key.
type task struct {
	taskRecord
	uptime
	key      string
	template *Template // nil if Idle
	size     int       // of the stored template

	parked     bool                // it needs volumes, and the launcher does not have it yet
	recalled   bool                // it is parked once the launcher has ended it
	notResized string              // why its volumes kept their old sizes
	listed     *offer.ListedVolume // its first volume, as of the last list that had it
	createdBy  time.Time           // until then a list may lack volumes that await data, although they are being created

	indexed []offer.SlaveID // under which slaveIndex has it
}

type memberRef struct {
	object *object
	task   *task
	index  int
}

// launch hands a task to the launcher, with whatever its record says of earlier attempts.
func (c *Core) launch(o *object, t *task) {
	run := t.template.instantiate(o, t)
	saved := launchercore.Saved{Task: run.Task, Group: run.Group, Progress: t.Progress, KeepHome: t.template.WaitsOnLoss(),
		ChecksFields: t.ChecksFields}
	c.members[t.ID] = memberRef{o, t, 0}
	for i := range t.Members {
		c.members[run.memberID(t.ID, i)] = memberRef{o, t, i}
		if m := &t.Members[i]; t.Live {
			saved.At, saved.Statuses = append(saved.At, m.At), append(saved.Statuses, m.status())
		}
	}
	c.bySlave.update(o, t)
	c.effect(Launch{t.ID, saved})
}

// handleRejected freezes an object whose stored task this program's launcher does not accept.
func (c *Core) handleRejected(ev Rejected) {
	if ref, known := c.members[ev.Task]; known {
		c.freeze(ref.object, fmt.Sprintf("its task %q is not valid: %s", ref.task.key, ev.Why))
	}
}

func (c *Core) handleOutcomes(ev Reported) {
	fresh := c.batch.redelivery.Fresh(ev.Outcomes)
	for i := range fresh {
		out := &fresh[i]
		switch ref, known := c.members[out.Task]; {
		case out.Kind == core.Wiped:
			delete(c.survey.wiping, out.Task)
			c.save(c.system, wipePrefix+string(out.Task), nil)
		case out.Kind == core.Stranger:
			c.killUnknown(&out.Status)
		case known:
			c.applyOutcome(ref, out)
		}
	}
	c.batch.token = ev.Token
	c.finishBatch(nil)
}

// killUnknown ends a task without a record, which was therefore given up. A frozen object's record
// may only be unreadable.
func (c *Core) killUnknown(st *offer.Status) {
	_, name, _, _ := kindapi.ParseTaskID(st.TaskID)
	o, _ := c.objects.Get(name)
	switch {
	case st.State.Terminal() || st.State == offer.Killing || silent(st.State):
		if o != nil {
			o.strays.Delete(st.TaskID)
		}
	case o != nil && o.frozen != "":
		o.spared.Set(st.TaskID, st.SlaveID)
	case o != nil && c.noteStray(o, st):
	default:
		c.effect(KillUnknown{st.TaskID, st.SlaveID})
	}
}

func silent(s offer.State) bool { return s == offer.Unreachable || s == offer.Unknown }

func (c *Core) applyOutcome(ref memberRef, out *core.Outcome) {
	o, t := ref.object, ref.task
	if t.awaitsData() && !t.Stopping {
		c.applyCreation(o, t, out)
		return
	}

	m, last := &t.Members[ref.index], ref.index == len(t.Members)-1
	switch out.Kind {
	case core.Launching:
		*m = member{At: out.Placed, State: offer.Staging, Build: out.Build}
		t.Live = true
		t.notResized = out.Why
	case core.Changed, core.Returned:
		if out.Kind == core.Changed && m.repeats(&out.Status) {
			return
		}
		if m.At.Task != out.Placed.Task { // an earlier attempt has returned
			*m = member{}
		}
		m.At, t.Live = out.Placed, true
		if t.VolumeRole != "" && t.listed == nil {
			c.surveyNow() // the list says what its slave can run
		}
		c.setStatus(ref, &out.Status)
	default:
		if ref.index == 0 || out.Status.State == offer.Failed {
			t.Why = describeEnd(out)
		}
		c.setStatus(ref, &out.Status)
		if !last { // the outcomes of the other members follow in this batch
			return
		}
		t.Live, t.Ended = false, out.Kind == core.Ended
		if t.VolumeRole != "" && out.Status.State == offer.GoneByOperator {
			c.surveyNow() // see findVolumes
		}
	}
	c.bySlave.update(o, t)
	if home := t.Progress.Home; home != "" && home != out.Progress.Home { // its volumes' slave is gone
		c.noteLoss(o, t)
	}
	failures := t.Progress.Failures
	t.Progress = *out.Progress
	switch {
	case t.Live || t.Stopping:
	case t.Ended && t.recalled:
		t.Ended, t.recalled, t.parked = false, false, true
		c.surveyNow()
	case t.Ended && t.template.endless():
		t.Ended, t.Progress.NotBefore = false, c.now.Add(refusedDelay)
		t.Progress.Failures++
		c.launch(o, t)
	}
	if t.waits() && !t.parked && c.volumesInDoubt(o, t) {
		c.recall(t)
	}
	if t.Progress.Failures > failures {
		c.countCrash(t)
	}
	c.updateUptime(t)
	c.save(o, o.key(taskPrefix, t), &t.taskRecord)
	c.settle(o, t)
	c.markChanged(o)
}

func describeEnd(out *core.Outcome) string {
	st := &out.Status
	detail := st.Message
	if detail == "" && st.Exit != nil {
		detail = st.Exit.String()
	}
	if detail = cmp.Or(detail, out.Why); detail != "" {
		detail = ": " + detail
	}
	return clip(st.State.String()+detail, maxWhyBytes)
}

// repeats reports whether a status is the master's answer to a reconciliation, and has no news.
func (m *member) repeats(st *offer.Status) bool {
	sameHealth := st.Healthy == nil || m.Healthy != nil && *m.Healthy == *st.Healthy
	newlyOutdated := st.Outdated && !m.Outdated
	return st.UUID.IsZero() && st.State == m.State && sameHealth && !newlyOutdated
}

// setStatus keeps the parts of a status that a pass can use.
func (c *Core) setStatus(ref memberRef, st *offer.Status) {
	m := &ref.task.Members[ref.index]
	m.State, m.Source, m.Reason, m.Time, m.Exit = st.State, st.Source, int(st.Reason), st.Time.UTC(), st.Exit
	if err := c.chargeResult(ref, len(st.Data)); err != nil {
		m.Message, m.Data = fmt.Sprintf("its result of %d bytes was dropped: %v", len(st.Data), err), nil
	} else {
		m.Message, m.Data = clip(st.Message, maxMessageBytes), bytes.Clone(st.Data)
	}
	if m.Time.Year() < 0 || m.Time.Year() > 9999 { // JSON has no form for it
		m.Time = time.Time{}
	}
	// A new master may not know the last results of the checks.
	m.Healthy, m.Check = cmp.Or(st.Healthy, m.Healthy), cmp.Or(st.Check, m.Check)

	// Only the slave can say that a running task is current again.
	mayClear := !st.UUID.IsZero() || st.State.Terminal()
	if st.Outdated || mayClear {
		m.Outdated = st.Outdated
	}
}

func (m *member) status() offer.Status {
	return offer.Status{TaskID: m.At.Task, SlaveID: m.At.Slave, State: m.State, Source: m.Source, Reason: offer.Reason(m.Reason),
		Message: m.Message, Data: m.Data, Time: m.Time, Healthy: m.Healthy, Exit: m.Exit, Check: m.Check, Outdated: m.Outdated}
}

func (t *task) ready() bool {
	if !t.Live || t.Stopping {
		return false
	}
	for i, x := range t.template.Tasks() {
		if m := &t.Members[i]; m.State != offer.Running || x.Task.Health != nil && (m.Healthy == nil || !*m.Healthy) {
			return false
		}
	}
	return true
}

// mayDrop reports whether a stopped task's record is no longer needed. With a lease or a volume, its
// end must be certain. Any other task is killed when its slave returns.
func (t *task) mayDrop() bool {
	answers := func(m member) bool { return !m.State.Terminal() && !silent(m.State) }
	return t.Ended || t.Live && t.VolumeRole == "" && !t.template.leased() && !slices.ContainsFunc(t.Members, answers)
}

// leaving reports whether the task is stopped, and not merely cancelled.
func (t *task) leaving() bool { return t.Stopping && !t.Kept }

// settle drops the record of a stopped task when it may. Volumes keep an idle record until they are wiped.
func (c *Core) settle(o *object, t *task) {
	keptForVolumes := t.Idle && !t.Wipe
	if !t.leaving() || keptForVolumes {
		return
	}
	forcedWipe := o.Forced && t.Wipe
	if !t.mayDrop() && !forcedWipe {
		return
	}
	c.bySlave.remove(t)
	delete(c.members, t.ID)
	for i := range t.Members {
		delete(c.members, t.template.memberID(t.ID, i))
	}
	c.save(o, o.key(templatePrefix, t), nil)
	c.markChanged(o)
	p := t.Progress
	lostItsData := t.awaitsData() && !o.AwaitsData // only this record says so
	if (p.Home != "" || lostItsData) && !t.Wipe {
		*t = task{key: t.key, taskRecord: taskRecord{ID: t.ID, Serial: t.Serial, VolumeRole: t.VolumeRole, Outranks: t.Outranks, Stopping: true, Ended: true, Idle: true,
			Empty: t.Empty, LostOn: t.LostOn, Verified: t.Verified, Progress: core.Progress{Attempts: p.Attempts, Home: p.Home, HomeUnconfirmed: p.HomeUnconfirmed}}}
		c.save(o, o.key(taskPrefix, t), &t.taskRecord)
		return
	}
	if p.Home != "" || t.VolumeRole != "" && !t.Ended {
		c.save(o, wipePrefix+string(t.ID), &wipeRecord{t.VolumeRole, c.now})
		c.effect(Wipe{t.ID, t.VolumeRole})
		c.survey.wiping[t.ID] = true
	}
	o.tasks.Delete(t.key)
	c.save(o, o.key(taskPrefix, t), nil)
}

func (c *Core) draining(t *task) bool {
	return t.Live && slices.ContainsFunc(t.Members, func(m member) bool { return c.drains.Has(m.At.Slave) })
}

func (c *Core) setDraining(slave offer.SlaveID, draining bool) {
	if !c.drains.Set(slave, draining) {
		return
	}
	for _, ref := range c.bySlave[slave] {
		if ref.task.Live {
			c.markChanged(ref.object)
		}
	}
}

func (c *Core) doubtDrains() {
	if c.drains.Doubt() {
		c.setTimer(&c.drainTimer, recovery.DrainConfirmation, func() {
			for _, slave := range c.drains.Unconfirmed() {
				c.setDraining(slave, false)
			}
		})
	}
}
