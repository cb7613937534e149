// Package runclock counts a service's running time across restarts, so that a wrong wall clock or a
// long absence deletes nothing by age.
//
// Records keep their plain dates. A Clock remembers which dates the wall clock has shown at which
// running time, and so can tell which records must have existed for a given time.
package runclock

import (
	"encoding/json"
	"math"
	"slices"
	"time"
)

// Tolerance is the largest difference between two clocks, or step of one, that is no problem.
const Tolerance = 30 * time.Second

// Speedup makes records age so many times faster. Only a test changes it, before it starts a node:
// even in virtual time, weeks of a real node's timers take minutes.
var Speedup time.Duration = 1

const (
	maxSegments = 16
	// jitter is how far the wall and monotonic readings may move apart within one segment.
	jitter = time.Second
	// A Clock is saved soon at first, so that short runs count too, and then ever more rarely.
	firstSave, saveEvery = time.Minute, time.Hour
)

// A Clock is not safe for concurrent use. The zero value has not run yet. Its exported fields are a
// stored format.
type Clock struct {
	Running  time.Duration `json:"running_ns"`
	Segments []Segment     `json:"segments"` // oldest first

	last          time.Time     // of the latest Observe; zero before the first
	loaded, saved time.Duration // Running at Load, and at the latest Saved
	setBack       bool          // the wall clock has stepped back since then
}

// A Segment is a stretch of running time in which the wall clock made no step.
type Segment struct {
	From   time.Duration `json:"from_ns"`
	Offset time.Duration `json:"offset_ns"` // the Unix time, less the running time
}

// Load resumes what Encode has written. Anything else gives a Clock that has not run yet, which can
// only delay deletions.
func Load(stored []byte) Clock {
	var c Clock
	if json.Unmarshal(stored, &c) != nil || len(c.Segments) == 0 || len(c.Segments) > maxSegments {
		return Clock{}
	}
	c.loaded = c.Running
	c.saved = c.Running
	return c
}

// Encode returns the stored form.
func (c *Clock) Encode() []byte {
	stored, _ := json.Marshal(c) // numbers only
	return stored
}

// SaveDue reports whether the Clock should be stored now. A step back cannot wait: the next run would
// take the records that are dated meanwhile for old ones.
func (c *Clock) SaveDue() bool {
	interval := min(max(c.saved-c.loaded, firstSave), saveEvery)
	return c.Running-c.saved >= interval || c.setBack && c.saved > 0
}

// Saved records that the Clock was stored.
func (c *Clock) Saved() {
	c.saved = c.Running
	c.setBack = false
}

// Observe advances the running time by the monotonic reading of now. It returns how far the wall
// clock has stepped since the last call or, after Load, since the Clock was stored.
func (c *Clock) Observe(now time.Time) (step time.Duration) {
	if !c.last.IsZero() {
		c.Running += max(now.Sub(c.last), 0)
	}
	c.last = now
	offset := time.Duration(now.UnixNano()) - c.Running
	if n := len(c.Segments); n > 0 {
		step = offset - c.Segments[n-1].Offset
		if step.Abs() <= jitter {
			return 0
		}
	}
	c.setBack = c.setBack || step < 0
	if len(c.Segments) == maxSegments {
		c.mergeClosest()
	}
	c.Segments = append(c.Segments, Segment{c.Running, offset})
	return step
}

// mergeClosest joins the two neighbors that differ least. The lower offset stands for both, so that
// Cutoff errs towards keeping.
func (c *Clock) mergeClosest() {
	s := c.Segments
	best, least := 0, time.Duration(math.MaxInt64)
	for i := range len(s) - 1 {
		if d := (s[i+1].Offset - s[i].Offset).Abs(); d < least {
			best, least = i, d
		}
	}
	s[best].Offset = min(s[best].Offset, s[best+1].Offset)
	c.Segments = slices.Delete(s, best+1, best+2)
}

// Cutoff returns the date before which a record has reached an age, both by the wall clock and in
// running time, as of the latest Observe. It is the start of 1970 if no record can be that old.
func (c *Clock) Cutoff(age time.Duration) time.Time {
	age /= Speedup
	since := c.Running - age
	if since < 0 || c.last.IsZero() {
		return time.Unix(0, 0)
	}
	// A younger record bears a date that the wall clock has shown since then.
	earliest := time.Duration(c.last.UnixNano()) - age
	for _, s := range slices.Backward(c.Segments) {
		earliest = min(earliest, max(s.From, since)+s.Offset)
		if s.From <= since {
			break
		}
	}
	return time.Unix(0, int64(earliest))
}

// RanAfter returns the running time during which the wall clock showed a later date than t.
func (c *Clock) RanAfter(t time.Time) (total time.Duration) {
	end := c.Running
	for _, s := range slices.Backward(c.Segments) {
		begin := max(s.From, time.Duration(t.UnixNano())-s.Offset)
		total += max(end-begin, 0)
		end = s.From
	}
	return total
}

// Describe puts a difference between clocks into words, such as "2h0m0s ahead".
func Describe(ahead time.Duration) string {
	if ahead < 0 {
		return ahead.Abs().Round(time.Second).String() + " behind"
	}
	return ahead.Round(time.Second).String() + " ahead"
}
