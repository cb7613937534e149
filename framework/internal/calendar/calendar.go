// Package calendar reads time zones and crontab expressions, for Chronos and for the launcher's
// periodic jobs.
package calendar

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // a bare machine has no zones

	cron "github.com/netresearch/go-cron"
)

// Zones loads each time zone once. The zero value is ready, and is safe for concurrent use.
type Zones struct {
	mu     sync.Mutex
	loaded map[string]*time.Location
}

// Load returns the zone of a name such as Europe/Berlin, or of an offset such as GMT+8.
func (z *Zones) Load(name string) (*time.Location, error) {
	z.mu.Lock()
	defer z.mu.Unlock()
	if l := z.loaded[name]; l != nil {
		return l, nil
	}
	if name == "" || name == "Local" {
		return nil, fmt.Errorf("zone %q", name)
	}
	full := name
	if short := shortZones[name]; short != "" {
		full = short
	}
	l, err := time.LoadLocation(full)
	if fixed := fixedZone(name); err != nil && fixed != nil {
		l, err = fixed, nil
	}
	if err == nil {
		if z.loaded == nil {
			z.loaded = map[string]*time.Location{}
		}
		z.loaded[name] = l
	}
	return l, err
}

var offsets = regexp.MustCompile(`^(?:GMT|UTC|UT)?([+-])(\d\d?)(?::?([0-5]\d))?$`)

// fixedZone reads an offset as Java does, so GMT+8 is eight hours ahead of UTC, unlike Etc/GMT+8.
// It returns nil for any other name.
func fixedZone(name string) *time.Location {
	parts := offsets.FindStringSubmatch(name)
	if parts == nil {
		return nil
	}
	hours, _ := strconv.Atoi(parts[2])
	minutes, _ := strconv.Atoi(parts[3]) // zero if absent
	seconds := hours*3600 + minutes*60
	if seconds > 18*3600 {
		return nil
	}
	if parts[1] == "-" {
		seconds = -seconds
	}
	return time.FixedZone(fmt.Sprintf("GMT%s%02d:%02d", parts[1], hours, minutes), seconds)
}

// shortZones are names that the original Chronos accepts besides those of the tz database. Its other
// ones, such as BST for Dhaka, mean something else to most people.
var shortZones = map[string]string{"PST": "America/Los_Angeles", "CST": "America/Chicago", "JST": "Asia/Tokyo"}

// A Crontab is a parsed crontab expression in a time zone.
type Crontab struct {
	spec *cron.SpecSchedule
	text string
}

// lastWeekday matches Quartz's spelling of a month's last Friday, 5L, which the library spells 5#L.
var lastWeekday = regexp.MustCompile(`(?i)\b([0-7]|sun|mon|tue|wed|thu|fri|sat)L\b`)

// ParseCrontab reads the five fields of crontab(5), with Quartz's L, W and #, or a name such as
// @daily. As in Vixie cron, a day matches if either the day of the month or the day of the week does.
// It accepts what may be stored; check a new expression with Validate too.
func ParseCrontab(text string, zone *time.Location) (Crontab, error) {
	if len(text) > 200 || strings.Contains(text, "TZ=") || strings.HasPrefix(text, "@every") {
		return Crontab{}, errors.New("at most 200 bytes, without TZ= and @every")
	}
	parser := cron.MustNewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor |
		cron.DowOrDom | cron.StepWildcard | cron.StrictDays | cron.LenientSteps | cron.Extended).WithMaxSearchYears(40)
	parsed, err := parser.Parse(lastWeekday.ReplaceAllString(text, "${1}#L"))
	if err != nil && strings.Contains(err.Error(), "DomW option") { // which is set: the W is misplaced
		return Crontab{}, errors.New("a W must end a day of the month, as in 15W or LW")
	}
	if number, is := errors.AsType[*strconv.NumError](err); is {
		return Crontab{}, fmt.Errorf("it has %q where a number must be", number.Num)
	}
	if err != nil {
		return Crontab{}, err
	}

	spec, is := parsed.(*cron.SpecSchedule)
	if !is {
		return Crontab{}, errors.New("it names no times")
	}
	spec.Location = zone
	crontab := Crontab{spec, text}
	// StrictDays refuses February 30, but not 30W or L-30 in February.
	if len(spec.DomConstraints) > 0 && crontab.Next(time.Unix(0, 0)).IsZero() {
		return Crontab{}, errors.New("its months have no such day")
	}
	return crontab, nil
}

// Validate refuses the mistakes that the parser passes over: it skips an empty item of a list, and
// reads *-5 as *.
func (c Crontab) Validate() error {
	for field := range strings.FieldsSeq(c.text) {
		for item := range strings.SplitSeq(field, ",") {
			if item == "" {
				return fmt.Errorf("the list %q has an empty item (allowed: a list such as 0,30)", field)
			}
			if strings.HasPrefix(item, "*-") || strings.HasPrefix(item, "?-") {
				return fmt.Errorf("the range %q has no first value (allowed: a range such as 0-5, or a step such as */5)", item)
			}
		}
	}
	return nil
}

// Next returns the first matching time after a moment, or zero if there is none. A fixed time that
// comes twice, because clocks are set back, matches once. An expression for every hour goes on.
func (c Crontab) Next(after time.Time) time.Time {
	const everyHour = 1<<24 - 1
	if c.spec.Minute == 0 || c.spec.Hour == 0 { // the library would try each minute of 40 years
		return time.Time{}
	}

	t := c.spec.Next(after)
	for !t.IsZero() && c.spec.Hour&everyHour != everyHour && repeated(t.In(c.spec.Location)) {
		t = c.spec.Next(t)
	}
	return t
}

// repeated reports whether clocks have shown this time before.
func repeated(t time.Time) bool {
	set, _ := t.ZoneBounds()
	if set.IsZero() {
		return false
	}
	_, now := t.Zone()
	_, before := set.Add(-time.Second).Zone()
	return t.Before(set.Add(time.Duration(before-now) * time.Second))
}
