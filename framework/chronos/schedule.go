package chronos

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // a bare machine has no zones

	cron "github.com/netresearch/go-cron"
	"github.com/sosodev/duration"

	"github.com/meros-project/meros/framework/chronos/core"
)

// zones are those that jobs have asked for, each loaded once.
type zones struct {
	mu     sync.Mutex
	loaded map[string]*time.Location
}

func (z *zones) load(name string) (*time.Location, error) {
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

// shortZones are names that the original takes, beside those of the tz database. Its other ones, such as BST for Dhaka, mean something else to most people.
var shortZones = map[string]string{"PST": "America/Los_Angeles", "CST": "America/Chicago", "JST": "Asia/Tokyo"}

var repeating = regexp.MustCompile(`^R([^/]*)/([^/]*)/([^/]*)$`)

// times are the forms of ISO-8601 that a start may have. Without a zone it is UTC.
var times = []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02",
	"20060102T150405Z0700", "20060102T150405"}

// parseSchedule reads a schedule. The text that it returns means the same whenever it is read: an interval without a start begins now.
// A schedule that can be followed but is not allowed is returned together with the error.
func (z *zones) parseSchedule(text, zone string, now time.Time) (*core.Schedule, string, *Error) {
	location := time.UTC
	if zone != "" {
		l, err := z.load(zone)
		if err != nil {
			return nil, "", wrong("scheduleTimeZone", zone, "must be the name of a time zone, such as Europe/Berlin, or an offset such as GMT+8")
		}
		location = l
	}
	parts := repeating.FindStringSubmatch(text)
	if parts == nil {
		return parseCrontab(text, location, now)
	}
	s := &core.Schedule{Count: core.Forever}
	if parts[1] != "" {
		n, err := strconv.ParseUint(parts[1], 10, 31)
		if err != nil {
			return nil, "", wrong("schedule", text, fmt.Sprintf("the repeats %q must be a number from 0 to %d, or nothing for ever", parts[1], math.MaxInt32))
		}
		s.Count = int64(n)
	}
	period, err := parsePeriod(parts[3])
	if err != nil {
		return nil, "", wrong("schedule", text, fmt.Sprintf("the period %q %v", parts[3], err))
	}
	s.Period = period
	if parts[2] == "" {
		s.Start, s.Anew = now.UTC().Truncate(time.Millisecond).In(location), true
		text = fmt.Sprintf("R%s/%s/%s", parts[1], s.Start.UTC().Format("2006-01-02T15:04:05.000Z"), parts[3])
		if zone != "" { // which is read as the time in the zone
			text = fmt.Sprintf("R%s/%s/%s", parts[1], s.Start.Format("2006-01-02T15:04:05.000Z07:00"), parts[3])
		}
	} else {
		if s.Start, err = parseStart(parts[2]); err != nil {
			return nil, "", wrong("schedule", text, fmt.Sprintf("the start %q %v", parts[2], err))
		}
		if s.Start = s.Start.Truncate(time.Millisecond); zone != "" {
			s.MoveTo(location)
		}
	}
	if s.Count > 1 || s.Count == core.Forever {
		if next := s.Target(1).Sub(s.Start); next < time.Second {
			if next <= 0 {
				s = nil
			}
			return s, text, wrong("schedule", text, fmt.Sprintf("the period %q must be at least a second for a job that repeats", parts[3]))
		}
	}
	return s, text, nil
}

func parseStart(text string) (t time.Time, err error) {
	for _, form := range times {
		if t, err = time.Parse(form, text); err == nil {
			break
		}
	}
	switch {
	case err != nil:
		return t, fmt.Errorf("must be a time that exists, such as 2026-03-01T09:00:00Z")
	case t.Year() < 1970 || t.Year() > 9999:
		return t, fmt.Errorf("must be from 1970 to 9999")
	}
	_, offset := t.Zone()
	if offset == 0 {
		return t.UTC(), nil
	}
	return t.In(time.FixedZone("", offset)), nil // Parse gives the machine's own zone if that has the offset then
}

// parsePeriod keeps what the calendar counts apart from what the clock does.
func parsePeriod(text string) (core.Period, error) {
	d, err := duration.Parse(text)
	if err != nil || len(text) < 3 || strings.HasSuffix(text, "T") {
		return core.Period{}, fmt.Errorf("must be an ISO-8601 period such as PT10M or P1D")
	}
	months, days := d.Years*12+d.Months, d.Weeks*7+d.Days
	seconds := d.Hours*3600 + d.Minutes*60 + d.Seconds
	switch {
	case d.Negative || months < 0 || days < 0 || seconds < 0:
		return core.Period{}, fmt.Errorf("must not be negative")
	case months != math.Trunc(months) || days != math.Trunc(days):
		return core.Period{}, fmt.Errorf("must have whole years, months, weeks and days")
	case !(months <= 1200 && days <= 36600 && seconds <= 36600*24*3600):
		return core.Period{}, fmt.Errorf("must be at most a hundred years")
	}
	return core.Period{Months: int(months), Days: int(days), Time: time.Duration(seconds * float64(time.Second))}, nil
}

// parseSpan reads a period that is a length of time.
func parseSpan(field, text string, least, most time.Duration) (time.Duration, *Error) {
	p, err := parsePeriod(text)
	if err != nil {
		return 0, wrong(field, text, err.Error())
	}
	d := time.Duration(p.Days)*24*time.Hour + p.Time
	if p.Months != 0 || d < least || d > most {
		return d, wrong(field, text, fmt.Sprintf("must be from %v to %v", least, most))
	}
	return d, nil
}

// parseCrontab reads what crontab(5) has, with Vixie's rule for days: one of both is enough when both are given.
func parseCrontab(text string, location *time.Location, now time.Time) (*core.Schedule, string, *Error) {
	const allowed = "must be a repeating interval such as R/2026-03-01T09:00:00Z/P1D, or a crontab expression of five fields such as */5 * * * *"
	if len(text) > 200 || strings.Contains(text, "TZ=") || strings.HasPrefix(text, "@every") {
		return nil, "", wrong("schedule", text, allowed)
	}
	parser := cron.MustNewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor | cron.DowOrDom | cron.StepWildcard |
		cron.StrictDays | cron.LenientSteps).WithMaxSearchYears(40)
	parsed, err := parser.Parse(text)
	if err != nil {
		return nil, "", wrong("schedule", text, fmt.Sprintf("%s (%v)", allowed, err))
	}
	spec, is := parsed.(*cron.SpecSchedule)
	if !is {
		return nil, "", wrong("schedule", text, allowed)
	}
	spec.Location = location
	if spec.Next(now).IsZero() {
		return nil, "", wrong("schedule", text, "must match at least one future time")
	}
	return &core.Schedule{Calendar: crontab{spec}, Text: text + " " + location.String(), Count: core.Forever}, text, nil
}

// A crontab is due once at a fixed time that comes twice because clocks are set back. What is due every hour goes on.
type crontab struct{ *cron.SpecSchedule }

// Next implements core.Calendar.
func (c crontab) Next(after time.Time) time.Time {
	const everyHour = 1<<24 - 1
	t := c.SpecSchedule.Next(after)
	for !t.IsZero() && c.Hour&everyHour != everyHour && second(t.In(c.Location)) {
		t = c.SpecSchedule.Next(t)
	}
	return t
}

// second reports whether clocks have shown this time before.
func second(t time.Time) bool {
	set, _ := t.ZoneBounds()
	if set.IsZero() {
		return false
	}
	_, now := t.Zone()
	_, before := set.Add(-time.Second).Zone()
	return t.Before(set.Add(time.Duration(before-now) * time.Second))
}
