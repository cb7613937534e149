package controller

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/internal/calendar"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/jsonvalue"
	"github.com/meros-project/meros/offer"
)

// Revision returns ten hexadecimal digits that change when the JSON of the values does. Pass it the
// parts of a spec whose change should replace a task. A new field of a struct changes it too, unless
// the field has the tag omitzero. It panics if a value has no JSON, or has data in a struct
// without exported fields.
func Revision(values ...any) string {
	text, err := jsonvalue.Marshal(values)
	if err != nil {
		panic("controller: Revision: " + err.Error())
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:5])
}

// CheckTask returns the error with which [Pass.Start] would refuse a task. Call it in Kind.Validate,
// so that a bad spec is refused instead of making every pass fail. It does not check access rights.
func CheckTask(t launcher.Task) error {
	_, err := controllercore.Template{Task: &t}.Checked()
	if _, refused := errors.AsType[*offer.Refusal](err); err != nil && !refused {
		return offer.Refuse(offer.ReasonInvalidField, err.Error())
	}
	return err
}

// A Crontab is a schedule. The zero value has no times.
type Crontab struct{ parsed calendar.Crontab }

// ParseCrontab reads the five fields of crontab(5), or a name such as @daily, in a time zone such as
// Europe/Berlin. An empty zone means UTC.
func ParseCrontab(text, zone string) (Crontab, error) {
	location, err := new(calendar.Zones).Load(cmp.Or(zone, "UTC"))
	if err != nil {
		return Crontab{}, fmt.Errorf("zone %.40q: is not known (allowed: a name such as Europe/Berlin)", zone)
	}
	parsed, err := calendar.ParseCrontab(text, location)
	if err != nil {
		return Crontab{}, fmt.Errorf("crontab %.80q: %v (allowed: five fields such as \"*/5 * * * *\", or a name such as @daily)", text, err)
	}
	return Crontab{parsed}, nil
}

// Validate refuses the mistakes that ParseCrontab passes over, such as *-5 or an empty item of a list.
// Call it in Kind.Validate for a schedule that has changed, so that stored objects keep running.
func (c Crontab) Validate() error { return c.parsed.Validate() }

// Next returns the schedule's first time after a moment, in UTC, or zero if there is none.
func (c Crontab) Next(after time.Time) time.Time {
	if c == (Crontab{}) {
		return time.Time{}
	}
	return c.parsed.Next(after).UTC()
}
