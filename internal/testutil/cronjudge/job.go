package cronjudge

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// A job is all that a history says of one.
type job struct {
	name   string
	ops    []*Op // that may have changed it, or read it
	runs   []*Run
	missed []*Missed
	rows   []*Row
	strays []Stray
}

// jobs sorts a history by jobs, in the order of their names, and each one's runs by their beginnings.
func (h *History) jobs() []*job {
	byName := map[string]*job{}
	var order []*job
	of := func(name string) *job {
		j := byName[name]
		if j == nil {
			j = &job{name: name}
			byName[name] = j
			order = append(order, j)
		}
		return j
	}
	for i := range h.Ops {
		j := of(h.Ops[i].Job)
		j.ops = append(j.ops, &h.Ops[i])
	}
	for i := range h.Runs {
		j := of(h.Runs[i].Job)
		j.runs = append(j.runs, &h.Runs[i])
	}
	for i := range h.Missed {
		j := of(h.Missed[i].Job)
		j.missed = append(j.missed, &h.Missed[i])
	}
	for _, s := range h.Strays {
		j := of(s.Job)
		j.strays = append(j.strays, s)
	}
	for i := range h.Rows {
		j := of(h.Rows[i].Job)
		j.rows = append(j.rows, &h.Rows[i])
	}
	slices.SortFunc(order, func(a, b *job) int { return cmp.Compare(a.name, b.name) })
	for _, j := range order {
		slices.SortStableFunc(j.runs, func(a, b *Run) int { return cmp.Compare(a.Began, b.Began) })
	}
	return order
}

// writes are the operations that may have been the latest to change a job at some moment between two; unmade is whether it may not have been
// there yet. What nobody has answered may have been done at any time since.
func (j *job) writes(from, to time.Duration) (latest []*Op, unmade bool) {
	overwritten := func(end time.Duration) bool {
		return slices.ContainsFunc(j.ops, func(o *Op) bool { return o.changes() && o.Call > end && o.Return < from })
	}
	for _, o := range j.ops {
		if o.changes() && o.Call <= to && !overwritten(o.Return) {
			latest = append(latest, o)
		}
	}
	return latest, !overwritten(-1)
}

func (o *Op) changes() bool { return (o.Kind == Put || o.Kind == Delete) && !o.Refused }

// killed reports whether a client may have ended what ran between two moments, by a kill or by
// deleting the job.
func (j *job) killed(from, to time.Duration) bool {
	return slices.ContainsFunc(j.ops, func(o *Op) bool {
		return (o.Kind == Kill || o.Kind == Delete && !o.Refused) && o.Call <= to && o.Return >= from
	})
}

// forgotten reports whether the job may have been deleted, and its history with it.
func (j *job) forgotten() bool {
	return slices.ContainsFunc(j.ops, func(o *Op) bool { return o.Kind == Delete && !o.Refused })
}

// certain is the job's schedule, if it had the same one for sure all the time between two moments.
func (j *job) certain(from, to time.Duration) *Schedule {
	latest, unmade := j.writes(from, to)
	if unmade || len(latest) == 0 {
		return nil
	}
	for _, o := range latest {
		if o.Kind == Delete || !o.Schedule.equal(&latest[0].Schedule) {
			return nil
		}
	}
	return &latest[0].Schedule
}

// schedules are those that the job may have had at some moment between two.
func (j *job) schedules(from, to time.Duration) (all []*Schedule) {
	latest, _ := j.writes(from, to)
	for _, o := range latest {
		if o.Kind == Put {
			all = append(all, &o.Schedule)
		}
	}
	return all
}

// before is the latest run that began before a moment, for another target.
func (j *job) before(at, target time.Duration) (last *Run) {
	for _, r := range j.runs {
		if r.Began < at && r.Target != target {
			last = r
		}
	}
	return last
}

// of are the runs for one target.
func (j *job) of(target time.Duration) (all []*Run) {
	for _, r := range j.runs {
		if r.Target == target {
			all = append(all, r)
		}
	}
	return all
}

// story tells what clients asked of the job, and what they were answered.
func (j *job) story() string {
	var parts []string
	for _, o := range j.ops {
		text := string(o.Kind)
		if o.Kind == Put || o.Kind == Get {
			text += " " + cmp.Or(o.Value, "nothing")
		}
		text += " asked at " + sec(o.Call) + "s, "
		switch {
		case o.Refused:
			text += "refused at " + sec(o.Return) + "s"
		case o.Return == Never:
			text += "never answered"
		default:
			text += "answered at " + sec(o.Return) + "s"
		}
		parts = append(parts, text)
	}
	return "no order of these explains the answers: " + strings.Join(parts, "; ")
}
