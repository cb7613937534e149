package marathoncore

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/meros-project/meros/framework/internal/slavefield"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// maxCachedGroupings bounds slaveList.grouped.
const maxCachedGroupings = 1024

// sizeNames are the resources by which a slave can be too small for an app.
var sizeNames = [...]string{resource.CPUs, resource.Mem, resource.GPUs}

// A size has an amount for each of sizeNames.
type size [len(sizeNames)]resource.Scalar

// partsOf returns the containers of a pod, or else the app itself.
func partsOf(def *spec.App) []*spec.App {
	if def.Pod != nil {
		return def.Pod.Parts()
	}
	return []*spec.App{def}
}

// sizeOf returns the size of an instance.
func sizeOf(def *spec.App) (s size) {
	for _, part := range partsOf(def) {
		resources := part.Resources()
		for n, name := range sizeNames {
			s[n] += resources.Scalar(name)
		}
	}
	return s
}

func sizeOfSlave(slave *offer.Slave) (s size) {
	for n, name := range sizeNames {
		s[n] = slave.Resources.Scalar(name)
	}
	return s
}

func (s size) fitsIn(room size) bool {
	for n := range s {
		if s[n] > room[n] {
			return false
		}
	}
	return true
}

// zoneRules are the constraints of an app that GROUP_BY spreads over zones, racks or the like.
type zoneRules struct {
	groupBy  []fieldRule
	limits   []fieldRule // UNIQUE, as a limit of 1, and MAX_PER
	clusters []fieldRule // CLUSTER without a value

	filter    offer.ConstraintGroup // the constraints that depend on the slave alone
	filterKey string
	size      size // of an instance
}

// A fieldRule is a constraint that depends on the places of the other instances.
type fieldRule struct {
	field  string
	number int // 0 if it has none
}

// valueOn returns the rule's field of a slave.
func (r fieldRule) valueOn(s *offer.Slave) string {
	var subject offer.Spread
	subject.Of, subject.Attribute = slavefield.Subject(r.field)
	value, _ := subject.Value(s)
	return value
}

// countInstances counts placed instances by the rule's field.
func (r fieldRule) countInstances(all []*instance) map[string]int {
	counts := map[string]int{}
	for _, i := range all {
		counts[r.valueOn(&offer.Slave{Hostname: i.at.Hostname, Domain: i.at.Domain, Attributes: i.at.Attributes})]++
	}
	return counts
}

// zoneRulesOf returns nil for an app without GROUP_BY, with hostname:GROUP_BY or with persistent volumes.
func zoneRulesOf(def *spec.App) *zoneRules {
	fields := constrainedFields(def, core.GroupBy)
	byHost := slices.Contains(fields, "hostname") || slices.Contains(fields, core.FieldHostname)
	if len(fields) == 0 || byHost || def.Resident() {
		return nil
	}

	z := &zoneRules{size: sizeOf(def)}
	for _, k := range def.Rules() {
		z.add(k)
	}
	z.filterKey = fmt.Sprintf("%q", def.Constraints)
	return z
}

// slaveFilterOf compiles the constraints that depend on the slave alone. Every slave passes nil.
func slaveFilterOf(def *spec.App) *offer.Constraints {
	var z zoneRules
	for _, k := range def.Rules() {
		z.add(k)
	}
	filter, _ := offer.CompileConstraints([]offer.ConstraintGroup{z.filter}) // it refuses an empty group
	return filter
}

func (z *zoneRules) add(k core.Constraint) {
	need := offer.Constraint{Op: offer.Exists}
	need.Of, need.Attribute = slavefield.Subject(k.Field)
	number, _ := strconv.Atoi(k.Value)

	switch k.Op {
	case core.GroupBy:
		z.groupBy = append(z.groupBy, fieldRule{k.Field, number})
	case core.Unique, core.MaxPer:
		z.limits = append(z.limits, fieldRule{k.Field, max(number, 1)})
	case core.Cluster:
		if k.Value == "" {
			z.clusters = append(z.clusters, fieldRule{field: k.Field})
		} else {
			need.Op, need.Value = offer.Equals, k.Value
		}
	case core.Is:
		need.Op, need.Value = offer.Equals, slavefield.NormalizeNumber(k.Value)
	case core.Like:
		need.Op, need.Value = offer.Matches, k.Value
	case core.Unlike:
		need.Op, need.Value = offer.NotMatches, k.Value
	}
	z.filter = append(z.filter, need)
}

// fits reports whether an instance would fit a slave if that were empty.
func (z *zoneRules) fits(s *offer.Slave) bool { return z.size.fitsIn(sizeOfSlave(s)) }

// A slaveList has the slaves that take work. It is empty while the master does not list them.
type slaveList struct {
	usable  []*offer.Slave
	sizes   map[offer.SlaveID]size                  // of the usable ones
	grouped map[[2]string]map[string][]*offer.Slave // the results of groups, by field and filterKey
}

func (c *Core) handleSlaves(listed []offer.ListedSlave) {
	c.slaves = slaveList{sizes: map[offer.SlaveID]size{}}
	for _, s := range listed {
		if !s.Unreachable && !s.Draining {
			slave := comparableSlave(s)
			c.slaves.usable = append(c.slaves.usable, slave)
			c.slaves.sizes[s.ID] = sizeOfSlave(slave)
		}
	}

	for _, a := range c.apps.Values() {
		if a.zones.rules != nil && a.dependsOnSlaves() {
			c.markDirty(a)
		}
	}
}

// comparableSlave turns all attributes into text, because offer.Constraints compares no other type.
func comparableSlave(listed offer.ListedSlave) *offer.Slave {
	s := &offer.Slave{Hostname: listed.Hostname, Domain: listed.Domain}
	for _, a := range listed.Attributes {
		s.Attributes = append(s.Attributes, offer.Attribute{Name: a.Name, Text: slavefield.Text(&a)})
	}
	for _, name := range sizeNames {
		s.Resources = s.Resources.Add(resource.Resources{resource.NewScalar(name, listed.Resources.Get(name))})
	}
	return s
}

// groups returns the slaves that pass an app's filter, by a rule's field.
func (l *slaveList) groups(z *zoneRules, by fieldRule) map[string][]*offer.Slave {
	key := [2]string{by.field, z.filterKey}
	if groups, cached := l.grouped[key]; cached {
		return groups
	}

	groups := map[string][]*offer.Slave{}
	filter, err := offer.CompileConstraints([]offer.ConstraintGroup{z.filter})
	for _, s := range l.usable {
		if err == nil && filter.Pass(s) {
			value := by.valueOn(s)
			groups[value] = append(groups[value], s)
		}
	}

	if l.grouped == nil || len(l.grouped) >= maxCachedGroupings {
		l.grouped = map[[2]string]map[string][]*offer.Slave{}
	}
	l.grouped[key] = groups
	return groups
}

// countGroups returns how many groups have a slave that an app could use.
func (l *slaveList) countGroups(z *zoneRules, by fieldRule) (n int) {
	for _, slaves := range l.groups(z, by) { // map order does not affect the result
		if slices.ContainsFunc(slaves, z.fits) {
			n++
		}
	}
	return n
}
