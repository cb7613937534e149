package chronos

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/sosodev/duration"

	"github.com/meros-project/meros/framework/chronos/internal/chronoscore"
	"github.com/meros-project/meros/framework/internal/calendar"
	"github.com/meros-project/meros/internal/base/lazy"
)

// zones are the time zones that jobs have asked for.
type zones struct{ calendar.Zones }

var repeating = lazy.Regexp(`^R([^/]*)/([^/]*)/([^/]*)$`)

// times are the forms of ISO-8601 that a start may have. Without a zone it is UTC.
var times = []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02",
	"20060102T150405Z0700", "20060102T150405", "2006-01-02T15:04:05Z07", "2006-01-02T15:04Z0700", "2006-01-02T15:04Z07",
	"2006-01-02T15Z07:00", "2006-01-02T15"}

// parseSchedule reads a schedule. The text that it returns means the same whenever it is read: an interval without a start begins now.
// A schedule that can be followed but is not allowed is returned together with the error.
func (z *zones) parseSchedule(text, zone string, now time.Time) (*chronoscore.Schedule, string, *Error) {
	location := time.UTC
	if zone != "" {
		l, err := z.Load(zone)
		if err != nil {
			return nil, "", wrong("scheduleTimeZone", zone, "must be the name of a time zone, such as Europe/Berlin, or an offset such as GMT+8")
		}
		location = l
	}
	parts := repeating().FindStringSubmatch(text)
	if parts == nil {
		return parseCrontab(text, location, now)
	}
	if parts[3] == "P" { // the original's period of a job that runs once
		parts[3] = "PT0S"
		text += "T0S"
	}
	s := &chronoscore.Schedule{Count: chronoscore.Forever}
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
	if s.Count > 1 || s.Count == chronoscore.Forever {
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
func parsePeriod(text string) (chronoscore.Period, error) {
	d, err := duration.Parse(text)
	if err != nil || len(text) < 3 || strings.HasSuffix(text, "T") {
		return chronoscore.Period{}, fmt.Errorf("must be an ISO-8601 period such as PT10M or P1D")
	}
	months, days := d.Years*12+d.Months, d.Weeks*7+d.Days
	seconds := d.Hours*3600 + d.Minutes*60 + d.Seconds
	switch {
	case d.Negative || months < 0 || days < 0 || seconds < 0:
		return chronoscore.Period{}, fmt.Errorf("must not be negative")
	case months != math.Trunc(months) || days != math.Trunc(days):
		return chronoscore.Period{}, fmt.Errorf("must have whole years, months, weeks and days")
	case !(months <= 1200 && days <= 36600 && seconds <= 36600*24*3600):
		return chronoscore.Period{}, fmt.Errorf("must be at most a hundred years")
	}
	return chronoscore.Period{Months: int(months), Days: int(days), Time: time.Duration(seconds * float64(time.Second))}, nil
}

// wellFormedPeriod matches a period in which each number has a unit, and the units come once and in
// order. The library checks neither, and reads P1T12H as 112 hours.
var wellFormedPeriod = lazy.Regexp(`^P([\d.]+Y)?([\d.]+M)?([\d.]+W)?([\d.]+D)?(T([\d.]+H)?([\d.]+M)?([\d.]+S)?)?$`)

// checkSyntax refuses the mistakes that the parsers have passed over in a job's schedule and periods.
func checkSyntax(j *Job, schedule *chronoscore.Schedule) *Error {
	const rule = "must have a unit after each number, in the order of P1Y2M3W4DT5H6M7S"
	for _, f := range []struct{ field, value string }{{"epsilon", j.Epsilon}, {"lease", j.Lease}} {
		if f.value != "" && !wellFormedPeriod().MatchString(f.value) {
			return wrong(f.field, f.value, rule)
		}
	}

	parts := repeating().FindStringSubmatch(strings.TrimSpace(j.Schedule))
	if parts != nil && !wellFormedPeriod().MatchString(parts[3]) {
		return wrong("schedule", j.Schedule, fmt.Sprintf("the period %q %s", parts[3], rule))
	}

	if schedule == nil {
		return nil
	}
	if crontab, ok := schedule.Calendar.(calendar.Crontab); ok {
		if err := crontab.Validate(); err != nil {
			return wrong("schedule", j.Schedule, err.Error())
		}
	}
	return nil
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

// parseCrontab reads a schedule that is a crontab expression.
func parseCrontab(text string, location *time.Location, now time.Time) (*chronoscore.Schedule, string, *Error) {
	const allowed = "must be a repeating interval such as R/2026-03-01T09:00:00Z/P1D, or a crontab expression of five fields such as */5 * * * *"
	crontab, err := calendar.ParseCrontab(text, location)
	if err != nil {
		return nil, "", wrong("schedule", text, fmt.Sprintf("%s (%v)", allowed, err))
	}
	if crontab.Next(now).IsZero() {
		return nil, "", wrong("schedule", text, "must match at least one future time")
	}
	return &chronoscore.Schedule{Calendar: crontab, Text: text + " " + location.String(), Count: chronoscore.Forever}, text, nil
}
