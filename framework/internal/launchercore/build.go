package launchercore

import (
	"time"

	"github.com/meros-project/meros/internal/base/envelope"
)

// deployLasts is how long slaves are taken to run different programs after that was last seen.
const deployLasts = 10 * time.Minute

// builds notices a deploy by the builds of the slaves on which functions are launched.
type builds struct {
	last       string
	mixedUntil time.Time
}

func (c *Core) noteBuild(build string) {
	if b := &c.builds; build != "" && build != b.last {
		if b.last != "" {
			b.mixedUntil = c.now.Add(deployLasts)
		}
		b.last = build
	}
}

// undecodable reports whether a call has failed before its function began, because the slave's program
// could not decode its input.
func (m *member) undecodable() bool {
	r := m.report()
	return r != nil && r.Kind == envelope.BadInput && !m.unit.group
}

// tryAnotherBuild decides whether such a call moves on without using a retry. It does so once for each
// slave, since the builds of the others are not known, and during a deploy it also waits for them.
func (c *Core) tryAnotherBuild(m *member) (again bool, until time.Time) {
	u := m.unit
	if c.recordFailure(m, nil) {
		return true, c.backoffUntil(u)
	}
	u.history.refusals++
	if u.history.refusals > maxRefusals || !c.now.Before(c.builds.mixedUntil) {
		return false, until
	}
	return true, c.extendBackoff(u)
}
