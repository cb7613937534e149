package baddays

import (
	"fmt"
	"slices"
	"time"
)

// An action changes the cluster, and records what the checker may expect from then on.
type action func(*run)

// A step is an action at a time since the apps first served.
type step struct {
	at time.Duration
	do action
}

// forever outlasts every world.
const forever = 1000 * time.Hour

// releases has the behaviour of new releases, by the names of their apps.
type releases map[string]string

// deploy edits the group's file, and applies all of it by force.
func deploy(changes releases) action {
	return func(r *run) {
		r.awaitLeaders()
		for _, a := range r.apps {
			if behaviour, changed := changes[a.name]; changed {
				a.release = release{a.release.number + 1, behaviour}
				a.upgradeBegan = r.now()
				a.floor = min(a.serving(), a.minimum())
				r.logf("release %d of %s %s", a.release.number, a.name, behaviour)
			}
			a.cancelled = false
		}
		r.applyFile()
	}
}

// deployWithRollback deploys a bad release that has rollbackAfterSeconds.
func deployWithRollback(name, behaviour string) action {
	return func(r *run) {
		a := r.app(name)
		a.rollsBackItself = true
		deploy(releases{name: behaviour})(r)
		a.expectRollback()
	}
}

// rollBack undoes an app's only upgrade.
func rollBack(name string) action {
	return func(r *run) {
		r.awaitLeaders()
		a := r.app(name)
		a.expectRollback()
		r.noteForcedChange(a)
		r.meros("", "apps", "rollback", a.id())
	}
}

func (a *app) expectRollback() {
	a.release = release{1, works}
	a.rolledBack = true
}

func scale(name string, instances int) action {
	return func(r *run) {
		r.awaitLeaders()
		a := r.app(name)
		a.formerMinimum = r.minimum(a)
		a.scaledAt = r.now()
		a.formerScales = append(a.formerScales, a.instances)
		a.instances = instances
		a.floor = min(a.floor, a.minimum())
		r.noteForcedChange(a)
		r.meros("", "apps", "scale", "--force", a.id(), fmt.Sprint(instances))
	}
}

// noteForcedChange records that a request for one app cancels the release that it shares with others.
func (r *run) noteForcedChange(changed *app) {
	for _, a := range r.apps {
		if a != changed && !a.upgradeBegan.IsZero() && !changed.upgradeBegan.IsZero() {
			a.cancelled = true
		}
	}
}

// crash ends up to n of an app's serving processes, the oldest first.
func crash(name string, n int) action {
	return func(r *run) {
		serving := slices.DeleteFunc(slices.Clone(r.app(name).processes), func(p *process) bool { return !p.serves })
		for _, p := range serving[:min(n, len(serving))] {
			r.logf("%v crashes", p)
			r.cluster.CrashProcess(p.Process)
		}
	}
}

func drain(slave int, d time.Duration) action {
	return func(r *run) {
		r.awaitLeaders()
		r.hosts[slave].drained = r.beginFault(d, "s%d is drained", slave+1)
		r.cluster.DrainSlave(slave, d)
	}
}

func loseSlave(slave int, d time.Duration) action {
	return func(r *run) {
		if h := &r.hosts[slave]; !h.lost.covers(r.now().Add(d)) {
			h.lost = r.beginFault(d, "s%d has no power", slave+1)
			r.cluster.PowerOff(slave, d)
		}
	}
}

func loseZone(zone int, d time.Duration) action {
	return func(r *run) {
		for slave := zone; slave < slaves; slave += zones {
			loseSlave(slave, d)(r)
		}
	}
}

// sicken has a slave start processes as usual, none of which works.
func sicken(slave int, d time.Duration) action {
	return func(r *run) { r.hosts[slave].sick = r.beginFault(d, "s%d is sick", slave+1) }
}

// onHostOf aims a fault at the slave of an app's oldest serving process, if it has one.
func onHostOf(name string, fault func(slave int, d time.Duration) action, d time.Duration) action {
	return func(r *run) {
		for _, p := range r.app(name).processes {
			if p.serves {
				fault(p.Slave, d)(r)
				return
			}
		}
	}
}

// loseDatabase keeps an app from working, and those that depend on it.
func loseDatabase(name string, d time.Duration) action {
	return func(r *run) {
		r.app(name).outage = r.beginFault(d, "a dependency of %s is down", name)
		for _, a := range r.apps {
			if a.dependsOn == name {
				loseDatabase(a.name, d)(r)
			}
		}
	}
}

func failOverMaster(r *run) {
	r.masterAway = r.beginFault(10*time.Second, "the leading master is down")
	r.cluster.KillLeader(10 * time.Second)
}

// failOverMarathon kills Marathon. After d, another process starts from the stored state.
func failOverMarathon(d time.Duration) action {
	return func(r *run) {
		r.marathonAway = r.beginFault(d, "Marathon is down")
		r.guest.Kill()
		r.cluster.After(d, r.startMarathon)
	}
}

// A period is the time of a fault. The zero value is long past.
type period struct{ from, to time.Time }

func (p period) covers(t time.Time) bool { return !t.Before(p.from) && t.Before(p.to) }

func (p period) extended(d time.Duration) period { return period{p.from, p.to.Add(d)} }

// beginFault logs a fault's beginning and its end, and has the run go on beyond that.
func (r *run) beginFault(d time.Duration, format string, args ...any) period {
	text := fmt.Sprintf(format, args...)
	r.logf("%s", text)
	if d != forever {
		r.faultsToEnd++
		r.cluster.After(d, func() {
			r.logf("over: %s", text)
			r.faultsToEnd--
			r.changedAt = r.now()
		})
	}
	return period{r.now(), r.now().Add(d)}
}
