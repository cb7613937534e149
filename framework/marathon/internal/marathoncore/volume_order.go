package marathoncore

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/framework/marathon/spec"
)

// A standing is the place of an instance's volumes among those of its app. It passes from the
// instance to its idle volumes and on to the next instance.
type standing struct {
	// Rank is higher for volumes that a later scale-out has put to use.
	Rank int `json:"rank,omitempty"`
	// Spare volumes were left by scaling in, and are used only by scaling out.
	Spare bool `json:"spare,omitempty"`
	// The stamp is zero until the volumes are moved or adopted.
	inventory.Stamp
	// Resumed is the leader epoch of the last restore after which a task was seen to run on them.
	Resumed uint64 `json:"resumed,omitempty"`
}

// keepsVolumes reports whether the instance's volumes will go to its successor.
func (i *instance) keepsVolumes() bool {
	return i.def().Resident() && !i.wiped && !i.app.deletedSince(i.version)
}

// A volumeHolder is an instance, or else idle volumes.
type volumeHolder struct {
	*standing
	instance *instance
	idle     *idleVolume
}

// volumeHolders returns those that are not spare. Scaling in takes them in this order: by rank, so
// that it undoes the last scale-out however often instances have restarted since.
func (c *Core) volumeHolders(a *app) (all []volumeHolder) {
	for _, h := range slices.Backward(a.idleVolumes) {
		if !h.Spare {
			all = append(all, volumeHolder{standing: &h.standing, idle: h})
		}
	}
	for _, i := range c.chooseVictims(a, a.instances.Len(), func(i *instance) bool { return i.keepsVolumes() && !i.volumes.Spare }) {
		all = append(all, volumeHolder{standing: &i.volumes, instance: i})
	}
	slices.SortStableFunc(all, func(x, y volumeHolder) int {
		return cmp.Or(cmp.Compare(x.worth(), y.worth()), a.rankDirection()*cmp.Compare(y.Rank, x.Rank))
	})
	return all
}

// worth is 1 if the volumes may hold data, and else 0.
func (v volumeHolder) worth() int {
	neverStarted := v.instance != nil && v.instance.reused == nil && v.instance.started.IsZero()
	if neverStarted || v.idle != nil && (v.idle.Unused || v.idle.isPlaceholder()) {
		return 0
	}
	return 1
}

// rankDirection is 1 if scaling in takes the highest rank first, and else -1.
func (a *app) rankDirection() int {
	if def := a.latest().def; def != nil && def.KillSelection == spec.OldestFirst {
		return -1
	}
	return 1
}

// rankBeyond returns a rank above all that are in use or, if direction is -1, below them.
func (c *Core) rankBeyond(a *app, direction int) int {
	furthest := 0
	for _, v := range c.volumeHolders(a) {
		furthest = max(furthest, direction*v.Rank)
	}
	return direction * (furthest + 1)
}

// surplusHolders returns the volumes that an app has beyond its target. A stopped app keeps all of its
// volumes for the next start.
func (c *Core) surplusHolders(a *app) []volumeHolder {
	if a.target() == 0 || a.instances.Len()+len(a.idleVolumes) <= a.target() {
		return nil
	}
	holders := c.volumeHolders(a)
	inDoubt := slices.ContainsFunc(holders, func(v volumeHolder) bool {
		return v.instance != nil && !v.instance.terminating && v.instance.availabilityUnknown()
	})
	if inDoubt || len(holders) <= a.target() {
		return nil
	}
	return holders[:len(holders)-a.target()]
}

// setAsideSurplus makes the surplus volumes spare, and ends their instances. Rank chooses them, and not
// health, so an instance lingers for as long as too few of the others are available.
func (c *Core) setAsideSurplus(a *app) {
	needed := a.target()
	if a.mode == restarting {
		needed, _ = upgradeBounds(a.want.def)
	}

	var changes []Change
	lingering := map[*instance]bool{}
	for _, v := range c.surplusHolders(a) {
		i := v.instance
		if i != nil && i.class&available != 0 && a.count(available, 0) <= needed {
			lingering[i] = true
			continue
		}

		v.Spare = true
		switch {
		case i == nil && c.holds[v.idle.ID] != nil: // the commit that ends the hold may be in flight
		case i == nil:
			changes = append(changes, v.idle.entry())
		case !i.terminating:
			c.retire(i)
		case i.placed():
			changes = append(changes, i.entry())
		}
	}
	c.storeFindings(changes)

	for _, i := range a.instancesWhere(func(i *instance) bool { return i.lingers != lingering[i] }) {
		i.lingers = lingering[i]
		c.reclassify(i)
	}
}

// lingering counts the instances that setAsideSurplus has left running. They have volumes of their
// own, so they count neither towards the app's target nor against its capacity.
func (a *app) lingering() int {
	if !a.want.resident() {
		return 0
	}
	return a.count(evacuating, terminating)
}

// lingeringNote describes those instances, if there are any.
func (a *app) lingeringNote() string {
	if a.lingering() == 0 {
		return ""
	}
	return fmt.Sprintf(", and %d that scaling down will then stop", a.lingering())
}

// storeFindings commits changes that the next leader would work out again, so it ignores a failure.
func (c *Core) storeFindings(changes []Change) {
	if len(changes) > 0 {
		c.commit(changes, true, func(string) {})
	}
}

// withheld reports whether no instance may start on idle volumes.
func (c *Core) withheld(h *idleVolume) bool {
	return h.awaitsOperator() || h.inDoubt() || h.discarding || c.stoppedByHold(h)
}

func (c *Core) stoppedByHold(h *idleVolume) bool {
	k := c.holds[h.ID]
	return k != nil && k.stop
}

// startable returns how many of n missing instances may start. One whose volumes are withheld, or
// still used by a terminating instance, must not start on spare or new ones instead.
func (c *Core) startable(a *app, n int) int {
	if !a.want.def.Resident() {
		return n
	}
	if !c.mayUseVolumes(a) {
		return 0
	}
	returning, spare := 0, 0
	holders := len(c.volumeHolders(a))
	busySpare := len(a.instancesWhere(func(i *instance) bool { return i.keepsVolumes() && i.volumes.Spare }))
	for _, h := range a.idleVolumes {
		switch free := !c.withheld(h); {
		case free && h.Spare && h.Scale > holders: // other volumes come first
		case free && h.Spare:
			spare++
		case free:
			returning++
		case h.Spare:
			busySpare++
		}
	}
	added := max(a.target()-holders-busySpare, c.replacements(a))
	// New volumes would rank ahead of spare ones whose instance is about to end.
	ending := a.firstResident(func(i *instance) bool { return i.keepsVolumes() && i.volumes.Spare && !unreachable(i.state) })
	if added > spare && (ending != nil || !c.mayCreateVolumes(a)) {
		added = spare
	}
	return min(n, returning+added)
}

// vacancies returns how many instances need spare or new volumes.
func (c *Core) vacancies(a *app) int { return a.target() - len(c.volumeHolders(a)) }

// takeIdleVolume removes and returns the volumes for the next instance; nil if it needs new ones.
func (c *Core) takeIdleVolume(a *app) *idleVolume {
	for _, spare := range [...]bool{false, true} {
		free := slices.DeleteFunc(slices.Clone(a.idleVolumes), func(h *idleVolume) bool { return h.Spare != spare || c.withheld(h) })
		if len(free) == 0 || spare && c.replacements(a) > 0 {
			continue
		}
		// Early records have no rank. The volumes with the most starts are the best guess.
		h := slices.MinFunc(free, func(x, y *idleVolume) int {
			return cmp.Or(a.rankDirection()*cmp.Compare(x.Rank, y.Rank), cmp.Compare(y.Attempts, x.Attempts))
		})
		a.dropIdleVolume(h)
		return h
	}
	return nil
}

func (a *app) dropIdleVolume(h *idleVolume) {
	a.idleVolumes = slices.DeleteFunc(slices.Clone(a.idleVolumes), func(x *idleVolume) bool { return x == h })
}

// scalesAway reports whether a draft that kills an instance makes its volumes spare.
func (f *draft) scalesAway(i *instance) bool {
	v := f.apps[i.app.id]
	return v != nil && v.def != nil && v.def.Resident() && v.def.Instances > 0
}
