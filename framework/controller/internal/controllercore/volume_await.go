package controllercore

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// An object that is created with AwaitData starts no task on empty volumes, nor does a key whose
// volumes are missing after a restore, or were on a slave that is gone. The launcher only creates the
// volumes, and the task stays parked until a client reports each of them as filled.

// creationTime allows for the launcher, which asks for the volumes only once its outcomes are stored.
const creationTime = 20 * time.Second

func (t *taskRecord) awaitsData() bool { return len(t.Empty) > 0 }

// hasItsData reports whether the object has volumes, and all of them are filled.
func (o *object) hasItsData() bool { return len(o.volumes()) > 0 && len(o.emptyVolumes()) == 0 }

// emptyVolumes returns the IDs of the volumes that wait for their data, or will once they exist.
func (o *object) emptyVolumes() (ids []string) {
	for _, t := range o.tasks.Values() {
		for _, n := range t.Empty {
			ids = append(ids, launchercore.VolumeID(t.ID, n))
		}
	}
	return ids
}

// updateOnLoss gives tasks the RestartOnLoss that a pass has named, and restarts none. A new leader
// repeats the pass if the templates were not stored.
func (c *Core) updateOnLoss(o *object, r *Result) {
	if len(r.WaitsOnLoss) == 0 {
		return
	}
	for _, t := range o.tasks.Values() {
		waits, named := r.WaitsOnLoss[t.key]
		if !named || t.VolumeRole == "" || t.Stopping || waits == t.template.WaitsOnLoss() {
			continue
		}

		next := &Template{Task: new(*t.template.Task)} // other keys may share the template
		next.Task.Volumes = slices.Clone(next.Task.Volumes)
		for n := range next.Task.Volumes {
			next.Task.Volumes[n].RestartOnLoss = !waits
		}
		text, _ := c.encoder.Append(nil, next) // it was encoded before, but for this field
		t.template, t.size = next, len(text)
		c.save(o, o.key(templatePrefix, t), json.RawMessage(text))
		if !t.parked && !t.Ended && !t.awaitsData() {
			c.effect(KeepHome{t.ID, waits})
		}
	}
}

// launchOrCreate hands a task to the launcher, which only creates its volumes if they await data.
func (c *Core) launchOrCreate(o *object, t *task) {
	if !t.awaitsData() {
		c.launch(o, t)
		return
	}
	run := t.template.instantiate(o, t).Task
	run.VolumesOnly = true
	run.VolumeLabels = inventory.MarkFilling(run.VolumeLabels) // for a store that forgets the wait
	run.Retry = &core.Retry{Losses: core.Never}
	c.members[t.ID] = memberRef{o, t, 0}
	c.effect(Launch{t.ID, launchercore.Saved{Task: run, Progress: t.Progress}})
}

// applyCreation follows the creation of volumes that await data. Its end is not that of the task.
func (c *Core) applyCreation(o *object, t *task, out *core.Outcome) {
	p := out.Progress
	t.Progress = core.Progress{Attempts: p.Attempts, Home: p.Home, HomeUnconfirmed: p.HomeUnconfirmed}
	if out.Kind == core.Ended {
		t.recalled = false
		t.parked = true
		t.createdBy = c.now.Add(creationTime)
		c.surveyNow()
		if p.Home == "" {
			t.Why = describeEnd(out)
			t.Progress.NotBefore = c.now.Add(refusedDelay)
		}
	}
	c.save(o, o.key(taskPrefix, t), &t.taskRecord)
	c.markChanged(o)
}

// serveFilled renews a hold, and records which volumes its client has filled or accepts as they are.
func (c *Core) serveFilled(o *object, ask Asked) {
	q := &ask.Request
	reply := c.serveHold(o, q)
	if reply.Err == nil && !reply.Stopped {
		reply.Err = c.refusal(offer.ReasonInUse, o.name, "filled: the hold is not ready (allowed: once it has answered with stopped)")
	}
	if reply.Err != nil {
		c.effect(Answer{ask.Token, Reply{Err: reply.Err}, true})
		return
	}

	t, _ := o.tasks.Get(keyOfTask(q.Volumes))
	next := t.taskRecord
	next.Empty = slices.DeleteFunc(slices.Clone(t.Empty), func(n int) bool { return slices.Contains(q.Hold.Filled, n) })
	next.Progress.HomeUnconfirmed = false // the launcher must not create them again
	c.commit(o, []keyvalue.Change{entry(o.key(taskPrefix, t), &next)}, false, func(err *offer.Refusal) {
		if err == nil {
			t.Empty = next.Empty
			t.Progress.HomeUnconfirmed = false
			c.publish(o)
		}
		c.effect(Answer{Token: ask.Token, Reply: Reply{Err: err, Stopped: true}})
	})
}

// awaitedProblem lacks its subject.
func (c *Core) awaitedProblem(t *task) offer.Problem {
	p := offer.Problem{Code: "volume-missing", Severity: offer.SeverityCritical,
		Message: "has a task, " + t.key + ", that does not start: it waits for the data of its volumes",
		Advice:  t.dataAdvice()}
	if t.Progress.Home == "" {
		p.Message += ", which are not created yet"
		p.Advice = "See what they wait for with meros queue. Then bring the data back with meros volumes restore VOLUME FILE, " +
			"or start empty with meros volumes delete VOLUME"
	}
	if t.LostOn != "" {
		p.Message += "; the old ones were on " + t.LostOn + ", which is gone"
	} else if !c.restored.IsZero() { // the key may have got other volumes since the backup
		p.Advice = "After a restore, first start every absent slave. " + p.Advice
	}
	return p
}

// dataAdvice names an operator for a restore too, because a tenant may restore only its apps' volumes.
func (t *task) dataAdvice() string {
	volume := launchercore.VolumeID(t.ID, t.Empty[0])
	useBackup := fmt.Sprintf("operator can use a backup with meros volumes restore %s FILE. To start empty, run meros volumes delete %[1]s", volume)
	if t.LostOn != "" { // the trash has gone with the slave
		return "An " + useBackup
	}
	return "While the data are in the trash, an operator brings them back with meros volumes recover " + volume + ". Otherwise an " + useBackup
}
