package core

import (
	"slices"
	"time"

	"github.com/tidwall/btree"

	launcher "github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon/spec"
)

// An app is one id: its versions, and what runs of it. A pod is one too.
type app struct {
	id       string
	versions []*version // ascending; the last is what was asked for last

	want       *version // what is to run now, which lags behind in a deployment; a nil def: nothing
	mode       mode
	minRunning int         // of the disruption budget that was declared last
	deployment *deployment // that the app belongs to

	instances btree.Map[uint64, *instance] // in the order in which they were made
	counts    [classes]int                 // of instances, by class
	template  launcher.Task                // an instance of want
	templated *version                     // of which it is one

	delay     time.Duration  // of the last failure; zero: none
	until     time.Time      // nothing is started before
	calm      *alarm         // ends the delay
	wake      *alarm         // at until
	waiting   int            // instances without a place
	since     time.Time      // since when there are any
	failure   *Failure       // the last one
	homes     []*home        // of persistent volumes that no instance uses, the oldest first
	indexed   *spec.App      // the definition that is counted in the totals
	watch     *progressWatch // nil unless an upgrade may be rolled back
	condition appCondition
	dirty     bool
}

// A version is what an app was at a time.
type version struct {
	at    spec.Time
	def   *spec.App // nil: there was none
	since spec.Time // names the configuration: the version that began with it. Instances of another one are to be replaced
	users int       // instances of this version
	// available is set once all instances of this version were available at the same time.
	available bool
	size      int // bytes in the store; zero until a tenant's share needs it
}

// A mode is how an app gets to where it should be.
type mode uint8

const (
	steady     mode = iota // the number of instances is kept
	scaling                // so it is, and a deployment waits for it
	restarting             // older instances are replaced
)

var nothing = &version{}

// latest is what was asked for last.
func (a *app) latest() *version {
	if len(a.versions) == 0 {
		return nothing
	}
	return a.versions[len(a.versions)-1]
}

func (a *app) at(t spec.Time) *version {
	for _, v := range a.versions {
		if v.at == t {
			return v
		}
	}
	return nil
}

// asOf is what the app was at a time.
func (a *app) asOf(t spec.Time) *version {
	for i := len(a.versions) - 1; i >= 0; i-- {
		if a.versions[i].at <= t {
			return a.versions[i]
		}
	}
	return nothing
}

// outlived reports whether the app was deleted after it was v, and not taken back: one that was made again under its id is another.
func (a *app) outlived(v *version) bool {
	for _, w := range slices.Backward(a.versions) {
		if w.def == nil {
			return true
		} else if w.since == v.since {
			return false
		}
	}
	return len(a.versions) == 0
}

// target is how many instances there should be.
func (a *app) target() int {
	if a.want.def == nil {
		return 0
	}
	return a.want.def.Instances
}

// A class is what counts about an instance: a sum of the bits below.
type class uint8

const (
	stale      class = 1 << iota // it is to be replaced
	good                         // it is available
	doomed                       // it was asked to end
	away                         // its host has not answered for so long that it does not count
	evacuating                   // its slave is being drained, and it is to be replaced elsewhere
	classes    = 1 << iota
)

// count is how many instances have all of the bits in has and none of those in not.
func (a *app) count(has, not class) (n int) {
	for k := range class(classes) {
		if k&has == has && k&not == 0 {
			n += a.counts[k]
		}
	}
	return n
}

// those are the instances that may be, in the order in which they were made.
func (a *app) those(may func(*instance) bool) (all []*instance) {
	a.instances.Scan(func(_ uint64, i *instance) bool {
		if may(i) {
			all = append(all, i)
		}
		return true
	})
	return all
}

// classify finds out what counts about an instance now.
func (i *instance) classify() (k class) {
	a := i.app
	if i.version.since != a.want.since || a.want.def == nil {
		k |= stale
	}
	if i.doomed {
		k |= doomed
	}
	if i.away {
		k |= away
	}
	if i.draining && !i.def().Resident() { // a resident instance cannot leave its volumes
		k |= evacuating
	}
	if k&(doomed|away) == 0 && i.available() {
		k |= good
	}
	return k
}

// reclass follows a change of an instance.
func (c *Core) reclass(i *instance) {
	if k := i.classify(); k != i.class {
		i.app.counts[i.class]--
		i.app.counts[k]++
		i.class = k
		c.touch(i.app)
	}
	c.declareAvailability(i)
}

// aim has an app want a version, in a mode.
func (c *Core) aim(a *app, v *version, m mode) {
	if a.want.since != v.since {
		c.forgive(a)
		a.condition.failures = 0
	}
	a.want, a.mode = v, m
	a.condition.best, a.condition.progressAt = 0, c.now
	c.declareBudget(a)
	a.instances.Scan(func(_ uint64, i *instance) bool {
		c.reclass(i)
		return true
	})
	c.touch(a)
}

// forgive ends the delay after failures.
func (c *Core) forgive(a *app) {
	c.unset(a.calm)
	c.unset(a.wake)
	a.delay, a.until, a.calm, a.wake = 0, time.Time{}, nil, nil
	c.touch(a)
}

// failed lengthens the delay; a loss that is not the app's fault only keeps one from trying again at once.
func (c *Core) failed(a *app, fault bool) {
	d := a.want.def
	if d == nil {
		return
	}
	first, most := spec.Seconds(d.BackoffSeconds), spec.Seconds(d.MaxLaunchDelaySeconds)
	delay := max(a.delay, min(first, most))
	if fault && a.delay > 0 && !c.now.Before(a.until) { // those that fail together lengthen it once
		delay = min(time.Duration(min(float64(a.delay)*d.BackoffFactor, float64(most))), most)
	}
	if fault {
		a.delay = delay
		c.unset(a.calm)
		a.calm = c.at(c.now.Add(delay+most), func() { a.calm = nil; c.forgive(a) })
	} else {
		delay = min(first, most)
	}
	if until := c.now.Add(delay); until.After(a.until) {
		a.until = until
		c.unset(a.wake)
		a.wake = c.at(until, func() { a.wake = nil; c.touch(a) })
	}
}
