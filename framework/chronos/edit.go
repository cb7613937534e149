package chronos

import (
	"time"

	"github.com/meros-project/meros/framework/chronos/internal/chronoscore"
	"github.com/meros-project/meros/internal/base/lazy"
)

// filledStart matches a start as parseSchedule writes it into a schedule that has none.
var filledStart = lazy.Regexp(`^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}(Z|[+-]\d\d:\d\d)$`)

// checkNew is check for a definition that is about to be stored. It also refuses malformed schedules
// and periods. A stored job that has one keeps its meaning, and can still be resumed and run.
func (c *Chronos) checkNew(j Job, now time.Time) (*chronoscore.Job, *Error) {
	def, bad := c.check(j, now)
	if bad != nil {
		return nil, bad
	}
	if bad := checkSyntax(&j, def.Schedule); bad != nil {
		return nil, bad
	}
	return def, nil
}

// checkEdit is checkNew for a job that may replace a stored one. A schedule without a start keeps the
// stored start if the edit is about something else. Sending the same job again asks for new runs, and
// so does enabling it.
func (c *Chronos) checkEdit(j Job, now time.Time) (*chronoscore.Job, *Error) {
	def, bad := c.checkNew(j, now)
	if bad != nil || len(j.Parents) > 0 || !startsNow(&j) {
		return def, bad
	}
	c.mu.Lock()
	v, known := c.core.Job(j.Name)
	c.mu.Unlock()
	if !known || v.Job.Schedule == nil || v.Job.Schedule.Start.After(now) {
		return def, nil
	}
	old, errOld := decodeSpec(v.Job.Spec)
	edited, errEdited := decodeSpec(def.Spec)
	if errOld != nil || errEdited != nil {
		return def, nil
	}
	enables := old.Disabled && !edited.Disabled
	if enables || !sameStartless(&old, &edited) || sameButForStart(old, edited) {
		return def, nil
	}
	j.Schedule = old.Schedule
	return c.check(j, now)
}

// sameStartless reports whether two completed jobs have one schedule, apart from starts that were
// filled in.
func sameStartless(a, b *Job) bool {
	x, y := repeating().FindStringSubmatch(a.Schedule), repeating().FindStringSubmatch(b.Schedule)
	if x == nil || y == nil || !filledStart().MatchString(x[2]) {
		return false
	}
	return x[1] == y[1] && x[3] == y[3] && a.ScheduleTimeZone == b.ScheduleTimeZone
}
