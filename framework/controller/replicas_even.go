package controller

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/internal/slavefield"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A GroupBy without a number counts only the groups that have a copy, so a set that starts before its
// second slave is crowded on the first. Such a set evens itself out, one move at a time.
//
// The controller cannot see where there is room, so a move begins with a spare copy that prefers the
// emptier groups. Once that is up in one of them, it replaces a copy of the fullest. Otherwise it is
// stopped. A constraint would be surer than a preference, but would pin the copy for life.

const (
	// A move that fails is tried again after a pause that doubles.
	firstMovePause, maxMovePause = time.Minute, time.Hour
	// calmAfterFailure keeps a slave on which copies crash from causing one move after another.
	calmAfterFailure = 10 * time.Minute
)

// A mover evens out one set, during one pass.
type mover struct {
	*replicaSet
	controllercore.Move
	groups spread // only its field is used
}

// evenOut begins or continues a move. A spare copy leaves the set's lists until it replaces another,
// so that it neither counts as surplus nor keeps the set from being done.
func (s *replicaSet) evenOut() {
	field := s.groupedBy()
	if field == "" {
		return
	}

	m := mover{replicaSet: s, Move: s.pass.in.Moves[s.name], groups: newSpread(field)}
	i := slices.IndexFunc(s.current, func(c *replica) bool { return c.Key == m.Spare })
	switch {
	case i >= 0:
		m.continueMove(i)
	case m.Spare != "" && m.spareIsStopping():
		s.stopping--
	default:
		m.Spare = ""
		m.beginMove()
	}

	if s.pass.result.Moves == nil {
		s.pass.result.Moves = map[string]controllercore.Move{}
	}
	s.pass.result.Moves[s.name] = m.Move
}

// groupedBy returns the field over which the set is to be evened out, if any.
func (r *Replicas) groupedBy() string {
	movable := r.MaxSurge > 0 && r.Task.Slave == "" && len(r.Task.Preferences) < offer.MaxPreferences
	countsOthers := r.Task.Set != ""
	// A spare copy with Preempt could displace other work at each attempt, only to be stopped.
	if !movable || countsOthers || r.Task.Preempt || usesSlaveData(&r.Task.Task) {
		return ""
	}
	for _, k := range r.Task.Constraints {
		if k.Op == launcher.GroupBy && k.Value == "" && k.Field != launcher.FieldCPUs {
			return k.Field
		}
	}
	return ""
}

// usesSlaveData reports whether a task has a volume that it would leave behind on its slave.
func usesSlaveData(t *offer.Task) bool {
	mounts := t.Volumes
	if t.Executor != nil {
		mounts = slices.Concat(mounts, t.Executor.Volumes)
	}
	onSlave := func(v offer.Volume) bool { return v.HostPath != "" || v.Shared != "" || v.Persistent != "" }
	isVolume := func(r resource.Resource) bool { return r.Volume != nil }
	return slices.ContainsFunc(mounts, onSlave) || slices.ContainsFunc(t.Resources, isVolume)
}

func (m *mover) spareIsStopping() bool {
	_, recorded := m.pass.index[m.Spare]
	live := slices.ContainsFunc(m.copies(), func(c *replica) bool { return c.Key == m.Spare })
	return recorded && !live
}

// isCalm reports whether the set has Count copies that are up, and nothing else to do.
func (m *mover) isCalm(copies []*replica) bool {
	busy := len(m.outdated)+len(m.draining)+m.stopping > 0
	return !busy && len(copies) == m.Count && countOf(copies, (*replica).up) == m.Count
}

func (m *mover) groupOf(c *replica) string {
	return m.groups.zoneOf(c.At.Hostname, c.At.Domain, c.At.Attributes)
}

// countByGroup also returns the size of the fullest group.
func (m *mover) countByGroup(copies []*replica) (sizes map[string]int, most int) {
	sizes = map[string]int{}
	for _, c := range copies {
		group := m.groupOf(c)
		sizes[group]++
		most = max(most, sizes[group])
	}
	return sizes, most
}

func (m *mover) beginMove() {
	if !m.isCalm(m.current) || !m.mayStart() || m.pass.in.SlavesRefused != "" {
		return
	}
	if i := slices.IndexFunc(m.current, (*replica).failedRecently); i >= 0 {
		m.wakeAt(calmAfterFailure, m.current[i].Up)
		return
	}
	targets := m.emptierGroups()
	if len(targets) == 0 {
		m.Move = controllercore.Move{}
		return
	}

	if digest := Revision(targets); digest != m.Targets { // a new slave need not wait for the pause
		m.Move = controllercore.Move{Targets: digest}
	}
	now := m.pass.Now()
	if wait := m.NotBefore.Sub(now); wait > 0 && wait <= maxMovePause { // longer if the clock was set back
		m.pass.Wake(m.NotBefore)
		return
	}

	t := m.Task
	t.Preferences = slices.Concat([]launcher.Constraint{m.preferAnyOf(targets)}, t.Preferences)
	m.start(m.Revision, t)
	spare := len(m.current) - 1
	m.Spare = m.current[spare].Key
	m.current = m.current[:spare]

	m.NotBefore = now.Add(min(firstMovePause<<min(m.Attempts, 10), maxMovePause))
	m.Attempts++
	m.wakeAt(placeAllowance, 0)
}

func (c *replica) failedRecently() bool { return c.Failures > 0 && c.Up < calmAfterFailure }

// emptierGroups returns, sorted, the groups that could take a copy and have two fewer than the fullest.
func (m *mover) emptierGroups() []string {
	sizes, most := m.countByGroup(m.current)
	if most < 2 {
		return nil
	}

	suits := suitsTask(&m.Task)
	groups := map[string]bool{}
	for _, slave := range m.pass.Slaves() {
		group := m.groups.zoneOf(slave.Hostname, slave.Domain, slave.Attributes)
		takesTasks := !slave.Unreachable && !slave.Draining
		if takesTasks && group != "" && sizes[group] <= most-2 && suits(&slave) {
			groups[group] = true
		}
	}
	return slices.Sorted(maps.Keys(groups))
}

// suitsTask returns a test of whether a slave, if it were empty, could run the task. It spares the
// attempts that are bound to fail; the launcher has the last word.
func suitsTask(t *launcher.Task) func(*Slave) bool {
	patterns := map[string]*regexp.Regexp{}
	matches := func(pattern, text string) bool {
		if _, known := patterns[pattern]; !known {
			patterns[pattern], _ = regexp.Compile("^(?:" + pattern + ")$") // Start reports a bad one
		}
		return patterns[pattern] != nil && patterns[pattern].MatchString(text)
	}

	need := t.Task.Resources.Quantities()
	return func(slave *Slave) bool {
		excludes := func(k launcher.Constraint) bool {
			text := (&spread{field: k.Field}).zoneOf(slave.Hostname, slave.Domain, slave.Attributes)
			switch {
			case k.Field == launcher.FieldCPUs:
				return false
			case text == "":
				return k.Op != launcher.Unlike
			case k.Op == launcher.Is:
				return text != slavefield.NormalizeNumber(k.Value)
			case k.Op == launcher.Cluster:
				return k.Value != "" && text != k.Value
			case k.Op == launcher.Like:
				return !matches(k.Value, text)
			}
			return k.Op == launcher.Unlike && matches(k.Value, text)
		}
		return need.Fits(slave.Resources) && !slices.ContainsFunc(t.Constraints, excludes)
	}
}

// preferAnyOf names as many of the groups as fit into a preference. Each attempt begins with another.
func (m *mover) preferAnyOf(groups []string) launcher.Constraint {
	first := m.Attempts % len(groups)
	var named []string
	size := 0
	for _, group := range slices.Concat(groups[first:], groups[:first]) {
		quoted := regexp.QuoteMeta(group)
		if size += len(quoted) + len("|"); size > offer.MaxConstraintBytes {
			break
		}
		named = append(named, quoted)
	}

	if len(named) < 2 {
		return launcher.Constraint{Field: m.groups.field, Op: launcher.Is, Value: groups[first]}
	}
	return launcher.Constraint{Field: m.groups.field, Op: launcher.Like, Value: strings.Join(named, "|")}
}

// continueMove judges the spare copy, which is current[i].
func (m *mover) continueMove(i int) {
	spare := m.current[i]
	others := slices.Concat(m.current[:i], m.current[i+1:])
	if !m.isCalm(others) { // the spare is an ordinary copy now, which the set may need
		m.Spare = ""
		return
	}

	m.current = others
	crowded := m.copyToReplace(spare)
	misplaced := spare.At.Slave != "" && crowded < 0
	overdue := !spare.Ready && spare.Age >= m.startAllowance()
	switch {
	case misplaced || spare.unplaced() || spare.Failures > 0 || overdue:
		m.stop(spare)
		m.stopping--
	case spare.up() && crowded >= 0 && m.mayEdit():
		m.stop(m.current[crowded])
		m.current[crowded] = spare
		m.Move = controllercore.Move{}
	case spare.Ready:
		m.pass.result.Replacing = true
		m.wakeAt(controllercore.Settled, spare.Up)
	case spare.At.Slave == "":
		m.wakeAt(placeAllowance, spare.Waiting)
	default:
		m.wakeAt(m.startAllowance(), spare.Age)
	}
}

// startAllowance is how long a spare copy may take to become ready.
func (m *mover) startAllowance() time.Duration {
	if health := m.Task.Task.Health; health != nil {
		return stalledAfter + max(health.Grace, 0)
	}
	return stalledAfter
}

// copyToReplace returns the index of the copy in whose place the spare evens the set out most, or -1.
// The spread by SpreadBy must not get worse.
func (m *mover) copyToReplace(spare *replica) int {
	sizes, _ := m.countByGroup(m.current)
	best, bestSize := -1, sizes[m.groupOf(spare)]+2
	for i, c := range m.current {
		size := sizes[m.groupOf(c)]
		if size < bestSize || c.zone.all < spare.zone.all {
			continue
		}
		if best < 0 || cmp.Or(bestSize-size, m.compareWorth(c, m.current[best])) <= 0 {
			best, bestSize = i, size
		}
	}
	return best
}
