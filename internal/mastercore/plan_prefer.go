package mastercore

import (
	"math"
	"slices"

	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/internal/registry"
	"github.com/meros-project/meros/offer"
)

// A preference is the exclusions of a unit that give way rather than make its demand infeasible:
// offer.Unit.Avoid and Function. Declaring the demand again restores them.
type preference struct {
	avoid    []uint32
	avoiding int // so many of avoid are in force
	function string
	anywhere bool // no slave has the function, so it excludes none
}

func compilePreference(from *offer.Unit) preference {
	p := preference{function: from.Function}
	for _, id := range from.Avoid {
		if n, ok := registry.SlaveNumber(id); ok && n < math.MaxUint32 {
			p.avoid = append(p.avoid, uint32(n))
		}
	}
	p.avoiding = len(p.avoid)
	return p
}

// same reports whether both were declared alike.
func (p *preference) same(o *preference) bool {
	return p.function == o.function && slices.Equal(p.avoid, o.avoid)
}

func (p *preference) allows(n uint32, s *slave) bool {
	return !slices.Contains(p.avoid[:p.avoiding], n) && (p.function == "" || p.anywhere || s.mayRun(p.function))
}

// relaxPreferences gives up some exclusions of an infeasible demand, and reports whether it had any.
func (c *Core) relaxPreferences(d *demand) (relaxed bool) {
	for i := range d.units {
		switch p := &d.units[i].prefer; {
		case p.function != "" && !p.anywhere && !c.anySlaveMayRun(p.function):
			p.anywhere, relaxed = true, true
		case p.avoiding > 0:
			// A long list shrinks by a quarter, which bounds the searches.
			p.avoiding, relaxed = p.avoiding-max(1, p.avoiding/4), true
		}
	}
	if relaxed {
		d.failed = 0
		c.planner.changed()
	}
	return relaxed
}

// anySlaveMayRun counts slaves that are restarting, too: calls wait for them.
func (c *Core) anySlaveMayRun(function string) bool {
	for n := uint32(1); n <= c.maxSlave; n++ {
		c.planner.work += int(n & 1)
		if s := c.slaves.get(n); s != nil && (s.state == slaveRegistered || s.state == slaveRecovering) && s.mayRun(function) {
			return true
		}
	}
	return false
}

// mayRun reports whether the slave has a function, or has not said which it has.
func (s *slave) mayRun(function string) bool {
	if s.program == nil || s.program.Unlisted {
		return true
	}
	_, found := slices.BinarySearch(s.program.Functions, function)
	return found
}

func (s *slave) build() string {
	if s.program == nil {
		return ""
	}
	return s.program.Build
}

// boundedProgram returns p, or nil if it breaks the limits.
func boundedProgram(p *message.Program) *message.Program {
	const maxBuild = 32
	if p == nil || len(p.Build) > maxBuild || p.Build != "" && offer.ValidateID("build", p.Build) != nil ||
		len(p.Functions) > message.MaxFunctions || !slices.IsSorted(p.Functions) ||
		slices.ContainsFunc(p.Functions, func(name string) bool { return len(name) > message.MaxFunctionBytes }) {
		return nil
	}
	return p
}
