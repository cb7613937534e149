package launchercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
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

// maxCopiedInput is the size above which a label costs less than a copy of a warm call's Data.
const maxCopiedInput = 4 << 10

// markChecked asks for envelope.Attempt.ChecksFields in a call that has no envelope. A slave of an
// unknown build may give the task to a runtime that knows no envelopes.
func markChecked(t *offer.Task, build string) {
	if build == "" {
		return
	}
	if warmcall.Is(t) && len(t.Data) > maxCopiedInput {
		own := t.Labels
		t.Labels = append(slices.Clip(own), warmcall.ChecksFields)
		if offercheck.ValidateLabelSize(t) == nil {
			return
		}
		t.Labels = own
	}
	t.Data = envelope.MarkChecked(t.Data)
}

// undecodable reports whether a call has failed before its function began, because the slave's program
// could not decode its input, or has declined it for a field.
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
