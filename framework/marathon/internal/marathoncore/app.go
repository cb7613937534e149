package marathoncore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/framework/launcher/core"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/base/ordered"
)

// An app holds the versions and instances of one app or pod ID. Its counts always equal the number
// of its instances in each class.
type app struct {
	id       string
	versions []*version // ascending; the last is the latest definition

	// want is the version to run. It lags behind the latest one until a deployment's step reaches
	// the app. A nil def means that nothing runs.
	want          *version
	mode          mode
	minRunning    int         // of the disruption budget that was declared last
	finishedParts int         // containers that have finished, of a pod's instances that go on
	deployment    *deployment // that locks the app; nil if there is none

	instances ordered.Map[uint64, *instance] // in creation order
	counts    [classes]int                   // of instances, by class
	replaced  []*instance                    // were unreachable, and are killed once replacements are available
	template  core.Task                      // of the instance that was launched last
	templated *version                       // the version that template was built from

	delay        time.Duration          // the current backoff; zero if there is none
	backoffUntil time.Time              // no instance starts before this time
	backoffReset *timer                 // resets the backoff
	backoffTimer *timer                 // fires at backoffUntil
	leaseTimer   *timer                 // of awaitUnknownLeases
	waiting      int                    // the number of unplaced instances
	waitingSince time.Time              // zero if no instance waits
	failure      *marathontypes.Failure // the last one
	toAvoid      []sickHosts            // one for each pending replacement of an unhealthy instance
	idleVolumes  []*idleVolume          // oldest first
	loss         *inventory.Loss        // nil unless one is unacknowledged
	survey       *appSurvey             // nil without persistent volumes
	strays       []stray
	indexed      *spec.App       // the definition that is counted in the totals
	watch        *progressWatch  // nil unless an upgrade may be rolled back
	overlaps     bool            // constraints ignore its stale instances; see overlap.go
	blockTimer   *timer          // of watchBlockage; nil unless it is set
	progress     upgradeProgress // when blockTimer was set
	killOrder    []*instance     // of chooseOutgoing; nil until it is needed
	ceiling      int             // of ceilingOf, as of its last reconciliation
	lostVersion  *version        // of the last stale instance that ended after it had served
	succession   succession
	zones        zoneState
	condition    appCondition
	dirty        bool
}

// A version is an app's definition from a point in time.
type version struct {
	at  spec.Time
	def *spec.App // nil if the app was deleted
	// configVersion identifies the configuration by the version that introduced it. Instances with
	// another configuration are stale.
	configVersion spec.Time
	users         int // instances of this version
	// available is set once all instances of this version were available at the same time.
	available bool
	rejected  rejections
	size      int // bytes in the store; zero until a tenant's share needs it
	// heldSince is the request in which this release began to wait for that of a dependency. It is zero if
	// it has not waited, and once its upgrade has begun.
	heldSince spec.Time
	// created is when the app got persistent volumes; zero without, or if an early release stored the
	// version.
	created spec.Time
}

// set names the instances that placement counts together. Constraints hold across an upgrade,
// unless the app overlaps. Without any, old instances are left out, or the new ones would crowd onto
// the slaves that those do not use.
func (v *version) set() string {
	if v.def.Pod != nil || len(v.def.Constraints) > 0 {
		return v.def.ID
	}
	return v.def.ID + "@" + v.configVersion.String()
}

// A mode says how an app is reconciled.
type mode uint8

const (
	steady     mode = iota // the instance count is maintained
	scaling                // like steady, but a deployment waits for the count
	restarting             // older instances are replaced
)

var noVersion = &version{}

// latest returns the newest version, or noVersion.
func (a *app) latest() *version {
	if len(a.versions) == 0 {
		return noVersion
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

// asOf returns the version that was current at t, or noVersion.
func (a *app) asOf(t spec.Time) *version {
	for i := len(a.versions) - 1; i >= 0; i-- {
		if a.versions[i].at <= t {
			return a.versions[i]
		}
	}
	return noVersion
}

// deletedSince reports whether the app was deleted after v and not rolled back. An app that is
// created again under the same ID counts as a different app.
func (a *app) deletedSince(v *version) bool {
	for _, w := range slices.Backward(a.versions) {
		if w.def == nil {
			return true
		} else if w.configVersion == v.configVersion {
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
	if a.ceiling > 0 {
		return min(a.ceiling, a.want.def.Instances)
	}
	return a.want.def.Instances
}

// A class is a set of the bits below. Reconciliation counts instances by class.
type class uint8

const (
	stale       class = 1 << iota // it is to be replaced
	available                     // running, healthy, ready and past its minimum uptime
	terminating                   // it was asked to end
	inactive                      // it has been unreachable for too long to count
	evacuating                    // it ends once others are available: its slave is being drained, or it lingers
	classes     = 1 << iota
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

// instancesWhere returns the matching instances in creation order.
func (a *app) instancesWhere(match func(*instance) bool) (all []*instance) {
	a.instances.Scan(func(_ uint64, i *instance) bool {
		if match(i) {
			all = append(all, i)
		}
		return true
	})
	return all
}

// classify computes an instance's class from its current state.
func (i *instance) classify() (k class) {
	a := i.app
	if i.version.configVersion != a.want.configVersion || a.want.def == nil {
		k |= stale
	}
	if i.terminating {
		k |= terminating
	}
	if i.inactive {
		k |= inactive
	}
	drained := i.draining && !i.def().Resident() // a resident instance cannot leave its volumes
	if drained || i.lingers {
		k |= evacuating
	}
	if k&(terminating|inactive) == 0 && i.available() {
		k |= available
	}
	return k
}

// reclassify must follow every change of an instance. It updates the app's counts and declares the
// instance's availability.
func (c *Core) reclassify(i *instance) {
	if k := i.classify(); k != i.class || i.replaced {
		i.app.counts[i.class]--
		i.app.counts[k]++
		i.class = k
		if k == stale|available {
			i.app.killOrder = nil
		}
		c.markDirty(i.app)
	}
	i.trackSuccession()
	c.watchTrial(i)
	c.declareAvailability(i)
	c.declareDiscount(i)
}

// setTarget sets the version that an app runs and its mode. A new configuration resets the backoff.
func (c *Core) setTarget(a *app, v *version, m mode) {
	if a.want.configVersion != v.configVersion {
		c.resetBackoff(a)
		a.condition.failures = 0
		a.lostVersion = nil
		a.succession = succession{earned: a.succession.earned}
	} else if m == restarting && a.want.def != nil && v.def != nil {
		a.earnByScaling(v.def.Instances - a.want.def.Instances)
	}
	a.want, a.mode = v, m
	if m == restarting {
		c.endWait(a)
	}
	a.ceiling = 0
	a.overlaps = false
	a.killOrder = nil
	a.zones.retarget(v.def, c.now)
	c.stopTimer(a.blockTimer)
	a.blockTimer = nil
	a.condition.best, a.condition.progressAt = 0, c.now
	a.condition.excuse = excuse{}
	c.declareBudget(a)
	a.instances.Scan(func(_ uint64, i *instance) bool {
		c.reclassify(i)
		return true
	})
	c.markDirty(a)
}
