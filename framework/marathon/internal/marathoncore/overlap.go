package marathoncore

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// Constraints count the instances of all configurations. So an app with hostname:UNIQUE on every host
// could never start a new instance before it stops an old one. Once its upgrade is blocked, the app
// overlaps: constraints ignore the old instances until the app gets another target or starts a successor.

const (
	// blockedAfter is how long an upgrade stands still before the app overlaps.
	blockedAfter = 10 * time.Second
	// slavesReturnWithin is how long after a failover a slave that would fit may still be missing.
	slavesReturnWithin = 30 * time.Second
)

// limitingOperators are those by which an instance keeps others away.
var limitingOperators = []core.Operator{core.Unique, core.MaxPer, core.GroupBy}

// upgradeProgress is what changes when an upgrade moves on.
type upgradeProgress struct{ waiting, old, newAvailable int }

// watchBlockage follows every change during an upgrade. Only progress starts the wait for blockedAfter
// again, and not the result of a probe.
func (c *Core) watchBlockage(a *app) {
	mayHaveBroken := a.count(stale, available|terminating|inactive) > 0
	if a.keepsSpread() { // watchStall gives that up first
		return
	}
	if a.overlaps || !hasLimitingConstraints(a.want.def) && !mayHaveBroken {
		return
	}
	progress := upgradeProgress{waiting: a.waiting, old: a.count(stale, 0), newAvailable: a.count(available, stale)}
	if a.blockTimer != nil && progress == a.progress {
		return
	}

	a.progress = progress
	c.stopTimer(a.blockTimer)
	a.blockTimer = c.setTimer(c.now.Add(blockedAfter), func() {
		a.blockTimer = nil
		switch {
		case c.slavesMayReturn():
			c.watchBlockage(a)
		case !a.blocked():
		case hasLimitingConstraints(a.want.def) && a.maySharePlaces() && reachOfChecks(a.want.def, c.cfg.EnvPrefix) == onlyItself:
			c.beginOverlap(a)
		default:
			c.retireBrokenRelease(a)
		}
	})
}

// slavesMayReturn reports whether a wait may be due to a failover, and not to a lack of places.
func (c *Core) slavesMayReturn() bool {
	return c.disconnected || c.onHold() || c.now.Sub(c.connectedAt) < slavesReturnWithin
}

// retireBrokenRelease frees the places of old instances that serve nobody, and whose configuration
// was never fully available. An upgrade keeps them while it is below its minimum, in case they
// recover, so they would block the rollback of their own release.
func (c *Core) retireBrokenRelease(a *app) {
	if a.want.def.Resident() { // its new instances take the places of the old ones anyway
		return
	}
	broken := a.instancesWhere(func(i *instance) bool {
		outdatedAndDown := i.class&(stale|available|terminating|inactive) == stale
		return outdatedAndDown && i.placed() && !i.availabilityUnknown() && !a.isProven(i.version.configVersion)
	})
	for _, i := range broken {
		c.retire(i)
	}
}

func hasLimitingConstraints(def *spec.App) bool {
	return len(constrainedFields(def, limitingOperators...)) > 0
}

// blocked reports whether only a place for a new instance can move an upgrade on.
func (a *app) blocked() bool {
	pending := a.count(0, outgoing|available|terminating|inactive)
	mayAllWait := pending > 0 && pending <= a.waiting
	oldStay := a.count(terminating, 0) == 0 && a.count(stale, inactive) > 0
	if !mayAllWait || !oldStay || a.trialRuns() {
		return false
	}
	starting := a.instancesWhere(func(i *instance) bool { return i.class == 0 && !i.waits })
	return len(starting) == 0
}

// maySharePlaces reports whether no version in use writes to a volume that another could reach.
func (a *app) maySharePlaces() bool {
	return !slices.ContainsFunc(a.versions, func(v *version) bool {
		return (v == a.want || v.users > 0) && writesToHost(v.def)
	})
}

func writesToHost(def *spec.App) bool {
	writable := func(v offer.Volume) bool { return v.HostPath != "" && !v.ReadOnly }
	return def.Resident() || slices.ContainsFunc(def.FinishedTasks(), func(t offer.Task) bool {
		return slices.ContainsFunc(t.Volumes, writable)
	})
}

// A checkReach says which instances on a host could answer the health and readiness checks of one of
// them. If an old instance did, a broken release would take its place.
type checkReach int

const (
	onlyItself   checkReach = iota
	unknownReach            // a command may ask any port
	othersToo
)

func reachOfChecks(def *spec.App, envPrefix string) checkReach {
	parts := partsOf(def)
	hasFixedPort := slices.ContainsFunc(parts, func(part *spec.App) bool { return len(part.Resources().Ports()) > 0 })

	reach := onlyItself
	for n, task := range def.FinishedTasks() {
		part := parts[n]
		ownNetwork := task.Network == offer.NetworkBridge
		fixedPorts := part.Ports(nil) // zero for those that are chosen for each task

		for _, h := range part.HealthChecks {
			switch {
			case ownNetwork && h.BySlave():
			case h.Protocol == spec.COMMAND:
				if hasFixedPort || !namesChosenPort(part, h.Command.Value, envPrefix) {
					reach = unknownReach
				}
			case part.CheckedPort(&h, fixedPorts) != 0:
				return othersToo
			}
		}
		for _, r := range part.ReadinessChecks {
			chosenPort := fixedPorts[part.PortNamed(r.PortName)] == 0
			inside := ownNetwork && part.Access.Private()
			if !chosenPort && !inside {
				return othersToo
			}
		}
	}
	return reach
}

// overlapAdvice is for an upgrade that waits because its app must not overlap. It is "" for any other.
func (a *app) overlapAdvice(envPrefix string) string {
	if a.mode != restarting || !hasLimitingConstraints(a.want.def) {
		return ""
	}

	var why string
	switch reach := reachOfChecks(a.want.def, envPrefix); {
	case !a.maySharePlaces():
		why = "both could write to a volume of the host"
	case reach == othersToo:
		why = "the old one could answer its checks"
	case reach == unknownReach:
		why = "Meros cannot tell which of them its COMMAND check would reach"
	default:
		return ""
	}

	percent := 100 * (a.target() - 1) / a.target()
	effect := "stop an old instance first while others keep serving"
	if percent == 0 {
		effect = "stop its only instance first, which interrupts the service"
	}
	return fmt.Sprintf("Its constraints keep a new instance away from an old one, since %s. To %s, "+
		"set upgradeStrategy.minimumHealthCapacity to %v, and apply it with --force.", why, effect, float64(percent)/100)
}

func (c *Core) beginOverlap(a *app) {
	// An old instance that still waits would ignore the other old ones too.
	for _, i := range a.instancesWhere(func(i *instance) bool { return i.class&stale != 0 && !i.placed() }) {
		i.refundSuccessor()
		c.terminateInstance(i)
	}
	a.succession.paused = true
	c.setOverlap(a, true)
}

func (c *Core) setOverlap(a *app, overlaps bool) {
	if a.overlaps == overlaps {
		return
	}
	a.overlaps = overlaps
	for _, i := range a.instances.Values() {
		c.declareDiscount(i)
	}
}

// declareDiscount tells the launcher which constraints ignore an instance, if that has changed.
func (c *Core) declareDiscount(i *instance) {
	var ops []core.Operator
	switch {
	case !i.placed():
	case i.app.overlaps && i.class&stale != 0 && !unreachable(i.state):
		ops = limitingOperators
	case i.leavesItsGroup(), i.terminating && len(constrainedFields(i.app.want.def, core.GroupBy)) > 0:
		ops = []core.Operator{core.GroupBy}
	}
	if slices.Equal(ops, i.discounted) {
		return
	}

	i.discounted = ops
	if i.parts == nil {
		c.effect(Discount{offer.TaskID(i.id), ops})
	} else if lead := i.lead(); lead != nil {
		c.effect(Discount{offer.TaskID(lead.id), ops})
	}
}

// overlapCrowding ranks the available instances of an overlapping app by how many share their places.
// An old one beside its successor goes first, so that a cancelled upgrade leaves no such pair.
func (a *app) overlapCrowding() map[*instance]int {
	if !a.overlaps {
		return nil
	}
	serving := a.instancesWhere(func(i *instance) bool { return i.class&available != 0 })
	crowding := map[*instance]int{}
	for _, k := range cellsOf(serving, constrainedFields(a.want.def, limitingOperators...)) {
		for _, rank := range k.ranks {
			crowding[serving[rank]] = k.crowding()
		}
	}
	return crowding
}
