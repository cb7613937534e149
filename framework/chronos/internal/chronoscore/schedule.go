package chronoscore

import "time"

// Forever, as Schedule.Count, is without end.
const Forever = -1

// A Calendar returns the next due time after a moment, or zero for never. It must be a pure
// function. Crontab expressions are Calendars.
type Calendar interface {
	Next(after time.Time) time.Time
}

// A Period is the time between two targets. Months and days are those of the calendar, in the zone
// of the schedule's start.
type Period struct {
	Months, Days int
	Time         time.Duration
}

// Zero reports whether it is no time at all.
func (p Period) Zero() bool { return p == Period{} }

// A Schedule says when a job is due: a repeating interval, or a Calendar. It does not change.
type Schedule struct {
	Start    time.Time // the first target; its location is the zone of the period
	Period   Period
	Count    int64 // of targets; Forever
	Calendar Calendar
	Text     string // of the calendar, with its zone: the same text is the same Calendar
	// Anew says that Start defaulted to the time of submission. Submitting the same job again then
	// asks for more runs.
	Anew bool

	skipped time.Duration // by which Start's clock time is later than asked, because that time does not exist
}

// MoveTo reads the clock time of Start as one in a zone.
func (s *Schedule) MoveTo(zone *time.Location) {
	asked := wallClock(s.Start)
	s.Start = s.Start.In(zone)
	if !wallClock(s.Start).Equal(asked) { // otherwise its own offset is the zone's
		s.Start = atWallClock(asked, zone)
	}
	s.skipped = wallClock(s.Start).Sub(asked)
}

// wallClock returns the date and time that t shows, as a time in UTC.
func wallClock(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// atWallClock returns the first moment at which a zone's clocks show wall. A time that they skip is
// moved forward by the length of the gap. time.Date leaves both cases open.
func atWallClock(wall time.Time, zone *time.Location) time.Time {
	withOffsetOf := func(t time.Time) time.Time {
		_, offset := t.In(zone).Zone()
		return wall.Add(-time.Duration(offset) * time.Second).In(zone)
	}
	before := withOffsetOf(wall.Add(-24 * time.Hour))
	if after := withOffsetOf(before); !wallClock(before).Equal(wall) && wallClock(after).Equal(wall) {
		return after
	}
	return before
}

// Equal reports whether both mean the same targets.
func (s *Schedule) Equal(o *Schedule) bool {
	if s == nil || o == nil {
		return s == o
	}
	if s.Calendar != nil || o.Calendar != nil {
		return s.Calendar != nil && o.Calendar != nil && s.Text == o.Text
	}
	return !s.Anew && !o.Anew && s.Start.Equal(o.Start) && s.Start.Location().String() == o.Start.Location().String() && s.skipped == o.skipped && s.Period == o.Period && s.Count == o.Count
}

// Target returns an interval's i-th target, counted from 0. Each is computed from the start, so
// that the 31st returns after February.
func (s *Schedule) Target(i int64) time.Time {
	p := s.Period
	t := s.Start
	if i > 0 && (p.Months != 0 || p.Days != 0) {
		t = wallClock(t).Add(-s.skipped)
		year, month, day := t.Date()
		first := time.Date(year, month+time.Month(int64(p.Months)*i), 1, 0, 0, 0, 0, time.UTC)
		last := first.AddDate(0, 1, -1).Day()
		hour, minute, second := t.Clock()
		t = time.Date(first.Year(), first.Month(), min(day, last)+int(int64(p.Days)*i), hour, minute, second, t.Nanosecond(), time.UTC)
		t = atWallClock(t, s.Start.Location())
	}
	return t.Add(p.Time * time.Duration(i))
}

// next returns the first target after a moment; zero if there is none.
func (s *Schedule) next(after time.Time) time.Time {
	if s.Calendar != nil {
		return s.Calendar.Next(after)
	}
	if i := s.after(after); s.Count == Forever || i < s.Count {
		return s.Target(i)
	}
	return time.Time{}
}

// has reports whether due, in milliseconds, is one of its targets.
func (s *Schedule) has(due int64) bool {
	if s == nil {
		return false
	}
	before := time.UnixMilli(due - 1)
	if s.Calendar != nil {
		return s.Calendar.Next(before).UnixMilli() == due
	}
	i := s.after(before)
	return (s.Count == Forever || i < s.Count) && s.Target(i).UnixMilli() == due
}

// after is the index of the first target that is later than a moment; Count if there is none.
func (s *Schedule) after(at time.Time) int64 {
	if s.Period.Zero() {
		if s.Start.After(at) || s.Count == 0 {
			return 0
		}
		return 1
	}
	low, high := int64(0), int64(1)
	for !s.Target(high).After(at) {
		low, high = high, high*2
	}
	for low < high {
		if mid := low + (high-low)/2; s.Target(mid).After(at) {
			high = mid
		} else {
			low = mid + 1
		}
	}
	if s.Count != Forever {
		return min(low, s.Count)
	}
	return low
}
