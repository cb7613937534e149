package marathoncore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/internal/fair"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/offer"
)

const (
	// problemInterval is how often the problems are reviewed while any app is away from its target.
	problemInterval = 2 * time.Second
	// startAllowance is how long an app may lack instances, without any failure, before it is
	// reported.
	startAllowance = 30 * time.Second
	// stuckAfter is how long a deployment may make no progress before it is reported.
	stuckAfter = time.Minute
	// crashLoop is how many failures, each within failureWindow of the last, count as a loop.
	crashLoop     = 3
	failureWindow = 2 * time.Minute
)

// An appCondition is what an app's problems are judged from. A new leader starts it again.
type appCondition struct {
	shortSince time.Time // since when too few instances are available; zero while there are enough
	progressAt time.Time // when its deployment began, or last had more new instances available than before
	best       int       // the most new instances that were available at once
	failedAt   time.Time
	failures   int // in a row, each within failureWindow of the last
	excuse     excuse

	// inMaintenance is how many instances waited for slaves that were taken down, at maintenanceAt,
	// which is when any last did.
	inMaintenance int
	maintenanceAt time.Time
}

func (k *appCondition) noteFailure(now time.Time) {
	if now.Sub(k.failedAt) > failureWindow {
		k.failures = 0
	}
	k.failedAt = now
	k.failures++
}

func (k *appCondition) looping(now time.Time) bool {
	return k.failures >= crashLoop && now.Sub(k.failedAt) <= failureWindow
}

// noteCondition follows a change of an app, and has the app reviewed until it has reached its
// target.
func (c *Core) noteCondition(a *app) {
	k := &a.condition
	if a.count(available, 0)-a.lingering() >= a.target() {
		k.shortSince = time.Time{}
	} else if k.shortSince.IsZero() {
		k.shortSince = c.now
	}
	if n := a.count(available, stale); n > k.best {
		k.best, k.progressAt = n, c.now
	}
	if c.needsReview(a) {
		c.reviewed.Set(a.id, a)
		c.scheduleReview()
	}
}

func (c *Core) needsReview(a *app) bool {
	if a.want.def == nil {
		return false
	}
	deploying := a.mode != steady && !a.upgraded() // a long deployment has many apps that are done
	offTarget := !a.condition.shortSince.IsZero() || deploying || a.leftBehind() > 0 || a.zones.uneven.due
	return offTarget || a.condition.looping(c.now) || len(c.volumeProblems(a)) > 0 || c.namesake(nil, a.id) != ""
}

func (c *Core) scheduleReview() {
	if c.review == nil {
		c.review = c.setTimer(c.now.Add(problemInterval), c.reviewProblems)
	}
}

// reviewProblems reports the problems if they have changed.
func (c *Core) reviewProblems() {
	c.review = nil
	c.excuseWaitingUpgrades()

	urgent, minor := problemsByOwner{}, problemsByOwner{}
	for _, a := range c.reviewed.Values() {
		if !c.needsReview(a) {
			c.reviewed.Delete(a.id)
			continue
		}
		urgent.collect(a, c.problemsOf)
		minor.collect(a, minorProblemsOf)
		minor.collect(a, unevenProblemsOf)
	}

	general := [][]offer.Problem{c.restore.problems(), c.holdProblems(), c.reviewReach(), c.ownerlessProblems()}
	problems := fair.Pick(append(general, urgent.groups()...), offer.MaxProblems)
	problems = append(problems, fair.Pick(minor.groups(), offer.MaxProblems-len(problems))...)
	if !slices.Equal(problems, c.problems) {
		c.problems = problems
		c.effect(SetProblems{problems})
	}
	if c.reviewed.Len() > 0 || len(c.unreached) > 0 || len(c.deployments) > 0 {
		c.scheduleReview()
	}
}

// problemsByOwner has the problems of apps, by ownerOf.
type problemsByOwner map[string][]offer.Problem

// collect adds the problems of an app, unless its owner has more than can be reported.
func (p problemsByOwner) collect(a *app, find func(*app) []offer.Problem) {
	if owner := ownerOf(a); len(p[owner]) < offer.MaxProblems {
		p[owner] = append(p[owner], find(a)...)
	}
}

func (p problemsByOwner) groups() (groups [][]offer.Problem) {
	for _, owner := range sortedKeys(p) {
		groups = append(groups, p[owner])
	}
	return groups
}

// ownerOf stands for the tenant of an app: its role, or else its top-level group.
func ownerOf(a *app) string {
	if top, inside := topGroup(a.id); inside && a.want.def.Role == "" {
		return top
	}
	return a.want.def.Role
}

func (c *Core) problemsOf(a *app) (out []offer.Problem) {
	k := &a.condition
	if a.survey != nil { // only instances with volumes wait for a slave
		if n := len(a.instancesWhere(a.excusedByMaintenance)); n > 0 {
			k.inMaintenance, k.maintenanceAt = n, c.now
		}
	}

	out = c.volumeProblems(a)
	if c.namesake(nil, a.id) != "" {
		out = append(out, offer.Problem{Code: "service-name-shared", Severity: offer.SeverityWarning,
			Advice: "Create one of the apps again under another ID.",
			Kind:   "service", Subject: a.id, Message: fmt.Sprintf("shares the name %s.%s with another app, so its clients reach both", appid.Reversed(a.id), offer.ServiceDomain)})
	}
	failedSince := func(t time.Time) bool { return k.failures > 0 && !k.failedAt.Before(t) }
	// advice is about a volume that an instance waits for, or about room if nothing else is known
	// to be wrong.
	advice := func(since time.Time, otherwise string) string {
		if c.volumeWait(a) != "" || a.volumeSlaveWait() != "" {
			return "See the state of its volumes with meros volumes."
		}
		failing := failedSince(since) || k.looping(c.now) || a.failingCheck() != "" || a.readinessWait() != ""
		waitsForRoom := a.waiting > 0 && !a.want.def.Resident() && a.leaseWait() == ""
		if waitsForRoom && !failing {
			return a.roomAdvice(c.cfg.EnvPrefix)
		}
		return otherwise
	}
	cause := func(since time.Time) string {
		switch why := cmp.Or(c.volumeWait(a), a.volumeSlaveWait(), a.leaseWait(), a.abilityWait()); {
		case why != "":
			return "; " + why
		case a.failure != nil && (failedSince(since) || k.looping(c.now)):
			return a.roomWait() + a.readinessWait() + "; last error: " + a.failure.Message
		case a.waiting > 0:
			return a.roomWait() + a.readinessWait()
		}
		return a.readinessWait() + a.failingCheck()
	}
	switch short := !k.shortSince.IsZero(); {
	case short && (failedSince(k.shortSince) || k.looping(c.now) || c.now.Sub(k.shortSince) >= startAllowance):
		severity := offer.SeverityWarning
		if !failedSince(k.shortSince) && c.shortageIsPlanned(a) {
			severity = offer.SeverityInfo
		} else if a.count(available, 0) == 0 && !c.restore.hasSurvivors(a) {
			severity = offer.SeverityCritical
		}
		out = append(out, offer.Problem{Code: "service-unavailable", Severity: severity,
			Advice: advice(k.shortSince, "Look at its instances with meros status "+a.id+" and meros logs "+a.id+"."),
			Kind:   "service", Subject: a.id, Since: k.shortSince,
			Message: fmt.Sprintf("has %d of %d instances available%s", a.count(available, 0)-a.lingering(), a.target(), a.lingeringNote()+cause(k.shortSince))})
	case k.looping(c.now) && a.mode == steady:
		out = append(out, offer.Problem{Code: "service-crash-loop", Severity: offer.SeverityWarning,
			Advice: "Read the output of its ended instances with meros logs " + a.id + ".",
			Kind:   "service", Subject: a.id, Message: "keeps losing instances" + cause(k.failedAt)})
	}
	// An app that only starts or scales is covered by the above.
	if a.mode == restarting && a.deployment != nil && !a.upgraded() && c.isStuck(a) {
		severity := offer.SeverityWarning
		if !failedSince(k.progressAt) && c.warmingUp(a) > 0 {
			severity = offer.SeverityInfo
		}

		why := cause(k.progressAt)
		oldOneFailed := a.failure != nil && a.failure.Version < a.want.configVersion && failedSince(k.progressAt)
		if check := a.failingCheck(); oldOneFailed && check != "" {
			why = a.roomWait() + a.readinessWait() + check
		}
		if a.onTrial() && k.best > 0 {
			why = "; none " + a.missedTrial() + why
		}
		remedy := "Correct the new version, or roll it back."
		if a.lastAvailable(a.want.at) == nil {
			remedy = "Correct the new version. No earlier one is known to have been fully available."
		} else if a.lastGood(a.want.at, c.rejectedNow(a)) == nil {
			remedy = "Correct the new version, or name an earlier one. Rollbacks have left all that were fully available."
		}
		out = append(out, offer.Problem{Code: "deployment-stuck", Severity: severity,
			Advice: advice(k.progressAt, remedy),
			Kind:   "deployment", Subject: a.id, Since: k.progressAt,
			Message: fmt.Sprintf("is stuck with %d of %d new instances available%s", a.count(available, stale), a.target(), why)})
	}
	return out
}

// isStuck reports whether an upgrade has made no progress for too long, or keeps losing instances. A trial
// gets its time, unless a new instance has failed in it.
func (c *Core) isStuck(a *app) bool {
	k := &a.condition
	failed := k.failures > 0 && !k.failedAt.Before(k.progressAt)
	if a.trialRuns() && !(failed && a.newFailedLast()) {
		return c.now.Sub(k.progressAt) >= stuckAfter+trialLength(a.want.def)
	}
	return c.now.Sub(k.excuse.countFrom(k.progressAt)) >= stuckAfter || failed && k.looping(c.now)
}

// newFailedLast reports whether an app's last failure was one of the wanted configuration.
func (a *app) newFailedLast() bool {
	return a.failure != nil && a.failure.Version >= a.want.configVersion
}

// minorProblemsOf returns the problems that are listed last, so that they never hide an outage.
func minorProblemsOf(a *app) []offer.Problem {
	n := a.leftBehind()
	if n == 0 {
		return nil
	}

	return []offer.Problem{{Code: "service-outdated", Severity: offer.SeverityWarning,
		Advice: outdatedAdvice(a),
		Kind:   "service", Subject: a.id,
		Message: fmt.Sprintf("has %d of %d instances on an old version, and no deployment will replace them", n, a.target())}}
}

// outdatedAdvice follows a sentence about an app's old instances.
func outdatedAdvice(a *app) string {
	if a.latest().def.Pod != nil { // the API has no restart of pods
		return "To replace them, send the pod's definition again with meros apply FILE."
	}
	return "Replace them with meros apps restart " + a.id + ". " +
		"If the new version is broken, run meros apps rollback " + a.id + " instead."
}

// leftBehind counts the old instances that a cancelled deployment has left, and that nothing replaces.
func (a *app) leftBehind() int {
	if a.deployment != nil {
		return 0
	}
	return a.count(stale, terminating|inactive|evacuating)
}

// shortageIsPlanned reports whether an app lacks only the instances that its upgrade strategy, its
// grace periods and the maintenance of their slaves allow for. Outside a deployment or a maintenance,
// an app without any available instance is down. So is one whose upgrade should have kept a minimum.
func (c *Core) shortageIsPlanned(a *app) bool {
	serving, warming := a.count(available, 0), c.warmingUp(a)
	k, excused := &a.condition, 0
	if c.now.Sub(k.maintenanceAt) < startAllowance { // they need time to start again
		excused = k.inMaintenance
	}

	least, _ := upgradeBounds(a.want.def)
	before := a.lastAvailable(a.want.at)
	shouldServe := a.mode == restarting && least > excused && before != nil && before.def.Instances > 0
	hasCause := a.deployment != nil || !k.maintenanceAt.Before(k.shortSince)
	switch {
	case k.looping(c.now), serving == 0 && (shouldServe || !hasCause):
		return false
	case serving+warming+excused >= a.target():
		return true
	}

	progressing := warming > 0 || c.now.Sub(k.progressAt) < stuckAfter
	return a.mode == restarting && serving >= least && progressing
}

// awaitsMaintenance reports whether an instance waits for volumes on a slave that was taken down.
func (a *app) awaitsMaintenance(i *instance) bool {
	listed := a.survey != nil && a.survey.list != nil
	waits := i.awaitsVolumes() && i.reused != nil
	return listed && waits && slices.Contains(a.survey.list.TakenDown, i.reused.Slave)
}

// excusedByMaintenance is awaitsMaintenance, except that only a maintenance window excuses an outage.
// A mere drain may have killed a database that someone forgot to move.
func (a *app) excusedByMaintenance(i *instance) bool {
	if !a.awaitsMaintenance(i) {
		return false
	}
	scheduled := !slices.Contains(a.survey.list.Unscheduled, i.reused.Slave)
	return scheduled || a.count(available, 0) > 0
}

// warmingUp counts the instances that are not healthy yet, and within their grace period.
func (c *Core) warmingUp(a *app) int {
	return len(a.instancesWhere(func(i *instance) bool { return i.warmsUp() && c.now.Sub(i.started) < i.gracePeriod() }))
}

// warmsUp reports whether an instance runs, and is neither healthy nor unhealthy yet.
func (i *instance) warmsUp() bool {
	return i.state == offer.Running && !i.terminating && !i.healthy() && !i.unhealthy()
}

// healthChecks includes those of a pod's containers.
func (i *instance) healthChecks() []spec.HealthCheck {
	checks := i.def().HealthChecks
	for _, p := range i.parts {
		checks = slices.Concat(checks, p.def.HealthChecks)
	}
	return checks
}

// gracePeriod returns the longest of an instance's health checks.
func (i *instance) gracePeriod() (longest time.Duration) {
	for _, k := range i.healthChecks() {
		longest = max(longest, seconds(k.GracePeriodSeconds))
	}
	return longest
}

// volumeSlaveWait describes a slave that has the volumes of a waiting instance and makes no offers.
func (a *app) volumeSlaveWait() string {
	if a.survey == nil || a.survey.list == nil {
		return ""
	}
	for _, i := range a.instancesWhere((*instance).awaitsVolumes) {
		h := i.reused
		if h == nil || h.Unused {
			continue
		}
		switch found := a.survey.list.Find(h.ID, h.Slave); {
		case a.awaitsMaintenance(i):
			return fmt.Sprintf("slave %s, which has its volumes, was taken down (after a drain: meros reactivate %[1]s)", h.Slave)
		case found == nil, found.Withheld && found.Unconfirmed:
			return fmt.Sprintf("slave %s, which has its volumes, has left or is away (if it will not return: meros gone %[1]s)", h.Slave)
		case found.Withheld:
			return fmt.Sprintf("slave %s, which has its volumes, takes no work (after a drain: meros reactivate %[1]s)", h.Slave)
		}
	}
	return ""
}

// roomAdvice names meros explain, because a tenant does not see Marathon's demands in meros queue.
func (a *app) roomAdvice(envPrefix string) string {
	advice := "See what it waits for with meros explain " + a.id + "."
	least, _ := upgradeBounds(a.want.def)
	startsFirst := least >= a.target() && a.count(available|stale, 0) > 0
	if !startsFirst {
		return advice
	}
	return advice + " " + cmp.Or(a.overlapAdvice(envPrefix), "On a full cluster, lower minimumHealthCapacity so that an old instance may stop first.")
}

// roomWait describes the instances that wait for a place, if any do.
func (a *app) roomWait() string {
	switch {
	case a.waiting == 0:
		return ""
	case a.want.def.Resident():
		return fmt.Sprintf("; %d waiting for a suitable slave or for the slave of a volume (meros queue says why)", a.waiting)
	}
	return fmt.Sprintf("; %d waiting for a suitable slave (meros queue says why)", a.waiting)
}

// readinessWait names a readiness check that holds back a new instance. Such a check kills nothing, so
// no failure ever names it.
func (a *app) readinessWait() string {
	for _, i := range a.instances.Values() {
		if i.class&(stale|terminating) == 0 && i.response != nil && !i.ready {
			check := &i.def().ReadinessChecks[0]
			path, _, _ := strings.Cut(check.Path, "?") // a query may hold a credential
			return fmt.Sprintf("; its readiness check %.60q (%.100s) has not passed", check.Name, path)
		}
	}
	return ""
}

// failingCheck describes a health check that has never passed for one of the app's instances. In
// the grace period, which is 5 minutes by default, nothing else says why the instance is not
// available.
func (a *app) failingCheck() string {
	for _, i := range a.instances.Values() {
		for _, h := range i.health {
			if !i.terminating && h.first.IsZero() && h.cause != "" {
				return fmt.Sprintf("; last error: its %s health check failed: %s", i.def().HealthChecks[h.index].Protocol, h.cause)
			}
		}
	}
	return ""
}
