package marathoncore

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/base/describe"
	"github.com/meros-project/meros/offer"
)

// While a restored cluster is on hold, Marathon takes definitions and follows statuses, but starts,
// kills and gives up nothing. Its timers for a restore begin at the resume.

// Resumed ends Loaded.OnHold.
type Resumed struct{}

func (Resumed) event() {}

func (c *Core) onHold() bool { return c.restore != nil && c.restore.onHold }

func refusalOnHold(what string) *spec.Error {
	return Errorf(409, "The cluster is on hold after a restore, so %s. Review meros status, then run: meros resume", what)
}

// surveyOnHold keeps the survivors and the announced work up to date, as slaves return.
func (c *Core) surveyOnHold() {
	if c.onHold() {
		c.effect(Reconcile{})
		c.scheduleReview()
		c.setTimer(c.now.Add(recovery.HoldSurvey), c.surveyOnHold)
	}
}

func (c *Core) clusterResumed() {
	if !c.onHold() {
		return
	}
	c.restore.onHold = false
	c.startRestoreTimers()
	for _, a := range c.apps.Values() {
		c.watchProgress(a)
		for _, i := range a.instancesWhere(func(i *instance) bool { return unreachable(i.state) }) {
			c.handleUnreachable(i)
		}
	}
}

// holdProblems announces what the resume will start and end, and then lists the apps that lack
// instances meanwhile.
func (c *Core) holdProblems() []offer.Problem {
	if !c.onHold() {
		return nil
	}
	var starts, ends, short []offer.Problem
	survivors := map[string]int{} // by app
	for _, s := range c.restore.survivors.Values() {
		if a, _ := c.ownerOfTask(s.task); a != nil && a.want.def != nil {
			survivors[a.id]++
		} else {
			ends = append(ends, recovery.EndsOnResume("task", string(s.task), "belongs to an app that is not in the backup; resuming will kill it"))
		}
	}
	for _, a := range c.apps.Values() {
		short = append(short, c.shortageOnHold(a, survivors[a.id])...)
		active := a.count(0, terminating|inactive)
		if missing := a.target() - active + a.waiting; missing > 0 {
			starts = append(starts, recovery.StartsOnResume("service", a.id, "will try to start "+describe.Count(missing, "instance")))
		}
		if n := len(a.instancesWhere((*instance).replacedAsUnknown)); n > 0 {
			starts = append(starts, recovery.StartsOnResume("service", a.id, "will replace "+describe.Count(n, "instance")+" that no slave has reported"))
		}
		if c.deploymentReplaces(a) {
			ends = append(ends, recovery.EndsOnResume("service", a.id, "will replace its instances, because a deployment is in progress"))
		}
		if n := a.surplusOnResume(); n > 0 {
			ends = append(ends, recovery.EndsOnResume("service", a.id, "will kill "+describe.Count(n, "surplus instance")))
		}
		if n := len(a.strays); n > 0 {
			text := fmt.Sprintf("has %s newer than the backup, which will stop, and restart on the newest data unless copies of a volume conflict",
				describe.Count(n, "instance"))
			ends = append(ends, recovery.EndsOnResume("service", a.id, text))
		}
		if n := survivors[a.id]; n > 0 {
			text := fmt.Sprintf("has %s newer than the backup, which will be killed; it will run %s of the definition that meros apps shows",
				describe.Count(n, "instance"), describe.Count(a.target(), "instance"))
			ends = append(ends, recovery.EndsOnResume("service", a.id, text))
		}
	}
	return slices.Concat(firstAnnounced(ends), firstAnnounced(starts), short)
}

// deploymentReplaces reports whether the present step of a deployment, or a later one, upgrades an app.
func (c *Core) deploymentReplaces(a *app) bool {
	last := a.latest()
	willRun := a.deployment != nil && last.def != nil && last.def.Instances > 0
	return a.mode == restarting || willRun && c.hasOtherConfig(a.id, last.configVersion)
}

// surplusOnResume returns how many instances an app has too many, now or at a later step of its
// deployment. The two versions of an upgrade count separately, since they are meant to overlap.
func (a *app) surplusOnResume() int {
	active := a.count(0, terminating|inactive)
	if a.mode == restarting {
		old := a.count(stale, terminating|inactive)
		active = max(old, active-old)
	}

	last := a.latest().def
	if last == nil {
		return active
	}
	return active - min(a.target(), last.Instances)
}

// shortageOnHold reports an app that lacks instances, once slaves have had time to return. Tasks
// from after the save count as available, because they may be serving.
func (c *Core) shortageOnHold(a *app, survivors int) []offer.Problem {
	serving := a.count(available, 0) + survivors + len(a.strays)
	if serving >= a.target() || c.now.Sub(c.restore.since) < startAllowance {
		return nil
	}
	severity := offer.SeverityWarning
	if serving == 0 {
		severity = offer.SeverityCritical
	}
	return []offer.Problem{{Code: "service-unavailable", Severity: severity, Kind: "service", Subject: a.id,
		Message: fmt.Sprintf("has %d of %d instances available; the cluster is on hold", serving, a.target()),
		Advice:  "No instance starts until an operator resumes Marathon or the whole cluster."}}
}

// replacedAsUnknown is true of every instance without volumes in a copy, which has none of their slaves.
func (i *instance) replacedAsUnknown() bool {
	active := !i.terminating && !i.inactive
	return active && i.state == offer.Unknown && !i.def().UnreachableStrategy.Disabled
}

// firstAnnounced cuts a list of one code short, and counts the rest.
func firstAnnounced(list []offer.Problem) []offer.Problem {
	if len(list) <= recovery.MaxAnnounced {
		return list
	}
	rest := list[recovery.MaxAnnounced]
	rest.Kind, rest.Subject = "service", "/"
	rest.Message = fmt.Sprintf("has %d more such changes", len(list)-recovery.MaxAnnounced)
	return append(list[:recovery.MaxAnnounced], rest)
}
