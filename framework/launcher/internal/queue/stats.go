package queue

import (
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
)

const (
	// MaxStatsNames is how many names have statistics of their own. The others share OtherNames.
	MaxStatsNames = 100
	// OtherNames is no valid name of a function.
	OtherNames = "(other)"
	// statsIdle is how long a name without open jobs keeps its place when all places are taken.
	statsIdle = time.Hour
	// maxAgeScan bounds the jobs that are looked at to find the one that is longest in its state.
	maxAgeScan = 2000
)

// HistogramBounds are the upper bounds of a Histogram's buckets. Prometheus interpolates a quantile
// within its bucket, so from a second to four hours each bound is at most 2.5 times the last.
var HistogramBounds = [...]time.Duration{5 * time.Millisecond, 25 * time.Millisecond, 100 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 15 * time.Second, 30 * time.Second,
	time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 15 * time.Minute, 30 * time.Minute,
	time.Hour, 2 * time.Hour, 4 * time.Hour, 12 * time.Hour}

// A Histogram counts durations. The last bucket has those beyond HistogramBounds.
type Histogram struct {
	Buckets [len(HistogramBounds) + 1]uint64
	Seconds float64 // their sum
}

func (h *Histogram) observe(nanoseconds int64) {
	d := time.Duration(max(nanoseconds, 0))
	i, _ := slices.BinarySearch(HistogramBounds[:], d)
	h.Buckets[i]++
	h.Seconds += d.Seconds()
}

// Totals count what has happened to the jobs of a name under this leader.
type Totals struct {
	Submitted, Succeeded, Failed, Cancelled uint64
	// Retries counts the attempts that failed or were lost, and are followed by another.
	Retries uint64
	// Wait has the time from being ready to each launch, and Run that from each launch to its end.
	Wait, Run Histogram
}

// NameStats describe the jobs of one name, or those of OtherNames.
type NameStats struct {
	Name string
	Totals
	// Open counts the jobs in each state that is not final.
	Open []StateCount
	// OldestWaiting and OldestRunning are the longest times for which a job has been in that state.
	// Held jobs and arrays themselves do not count.
	OldestWaiting, OldestRunning time.Duration
	// Parked and NoWorker count stalled calls. Versions is as in job.Count, and nil for OtherNames.
	Parked, NoWorker int
	Versions         map[int]int
}

// A StateCount is a number of jobs in one state.
type StateCount struct {
	State job.State
	Count int
}

// Stats is what a launcher's metrics show.
type Stats struct {
	Names     []NameStats
	Periodics []job.Periodic
	// OpenBytes and EndedBytes are the memory that jobs take. Submissions stop at SubmitBytes.
	OpenBytes, EndedBytes, SubmitBytes int64
}

type stats struct {
	*step
	byName map[string]*nameStats // looked up
	named  []*nameStats          // the same, oldest first
	other  nameStats
}

type nameStats struct {
	Totals
	name string
	used int64
}

// of returns the totals of a job's name, and gives it a place if one is free.
func (s *stats) of(j *record) *Totals {
	name := j.name()
	own := s.byName[name]
	switch {
	case own != nil:
	case len(s.named) >= MaxStatsNames || name == OtherNames:
		own = &s.other
	default:
		own = &nameStats{name: name}
		s.byName[name] = own
		s.named = append(s.named, own)
	}
	own.used = s.now
	return &own.Totals
}

// forgetIdleNames frees places for new names.
func (s *stats) forgetIdleNames(x *index) {
	if len(s.named) < MaxStatsNames {
		return
	}
	s.named = slices.DeleteFunc(s.named, func(n *nameStats) bool {
		jobs, _ := x.names.Get(n.name)
		idle := s.now-n.used > int64(statsIdle) && jobs.count(openStates) == 0
		if idle {
			delete(s.byName, n.name)
		}
		return idle
	})
}

// enteredAt returns the time at which a job enters a state. A job that was loaded from the store
// has entered its first one under an earlier leader.
func (q *Queue) enteredAt(j *record, s state) int64 {
	r, o := j.run, j.opts()
	switch {
	case j.since != 0:
		return q.now
	case s == running && j.launched():
		return min(r.started, q.now)
	case len(o.after) > 0, r != nil && (r.suspended || j.flow() != nil): // the store does not say when it was woken
		return q.now
	}
	at := max(j.submitted, o.start)
	if r != nil && len(r.past) > 0 {
		at = max(at, r.notBefore, r.past[len(r.past)-1].ended)
	}
	return min(at, q.now)
}

func (s *stats) countLaunch(j *record, o *core.Outcome) {
	if o.Kind == core.Launching && j.state == waiting {
		s.of(j).Wait.observe(s.now - j.since)
	}
}

// countAttempt follows the end of the job's attempt, if it has one.
func (s *stats) countAttempt(j *record, retried bool) {
	if !j.launched() || j.run.started == 0 {
		return
	}
	totals := s.of(j)
	totals.Run.observe(s.now - j.run.started)
	if retried {
		totals.Retries++
	}
}

func (s *stats) countEnd(j *record) {
	switch totals := s.of(j); j.state {
	case succeeded:
		totals.Succeeded++
	case failed:
		totals.Failed++
	default:
		totals.Cancelled++
	}
}

// Stats returns the statistics of at most MaxStatsNames names and OtherNames. It changes nothing.
func (q *Queue) Stats(now time.Time) Stats {
	out := Stats{Periodics: q.schedules.list(), OpenBytes: q.ledger.account.open(), EndedBytes: q.ledger.account.ended(), SubmitBytes: q.ledger.bytesAt(submitMark)}
	rest := q.index.all.counts
	for _, n := range q.stats.named {
		jobs, exists := q.index.names.Get(n.name)
		if !exists {
			jobs = new(term)
		}
		for s, count := range jobs.counts {
			rest[s] -= count
		}
		out.Names = append(out.Names, describeName(n.name, &n.Totals, jobs.counts, jobs, now, func(*record) bool { return true }))
	}
	if q.stats.other.used != 0 {
		isOther := func(j *record) bool { return q.stats.byName[j.name()] == nil }
		out.Names = append(out.Names, describeName(OtherNames, &q.stats.other.Totals, rest, &q.index.all, now, isOther))
	}
	stalled := q.stalls.list(&q.schedules)
	for i := range out.Names {
		n := &out.Names[i]
		n.Parked = q.stats.callsUnder(n.Name, stalled.Parked)
		n.NoWorker = q.stats.callsUnder(n.Name, stalled.NoWorker)
		n.Versions = maps.Clone(q.versions[n.Name])
	}
	return out
}

// callsUnder sums the calls that are shown under a name, which may be OtherNames.
func (s *stats) callsUnder(name string, functions []StalledFunction) (n int) {
	for _, f := range functions {
		if f.Name == name || name == OtherNames && s.byName[f.Name] == nil {
			n += f.Calls
		}
	}
	return n
}

func describeName(name string, totals *Totals, counts [stateCount]int, jobs *term, now time.Time, belongs func(*record) bool) NameStats {
	out := NameStats{Name: name, Totals: *totals,
		OldestWaiting: jobs.longestIn(waiting, now, belongs), OldestRunning: jobs.longestIn(running, now, belongs)}
	for s := range succeeded {
		out.Open = append(out.Open, StateCount{s.public(), counts[s]})
	}
	return out
}

// longestIn returns the longest time for which one of the term's jobs has been in a state. No job
// enters a state before its submission, so in a plain backlog the search ends at the second job.
func (t *term) longestIn(s state, now time.Time, belongs func(*record) bool) time.Duration {
	earliest, visited := now.UnixNano(), 0
	for j := range t.in(1 << s) {
		held := s == waiting && j.isHeld()
		if belongs(j) && !held && !j.isArray() {
			earliest = min(earliest, j.since)
		}
		visited++
		if j.submitted >= earliest || visited >= maxAgeScan {
			break
		}
	}
	return time.Duration(now.UnixNano() - earliest)
}
