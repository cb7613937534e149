package console

import (
	"cmp"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
)

const (
	timelineTasks, timelineDemands = 10, 6
	// maxDeadlines bounds the recent launches with a time limit that are looked at.
	maxDeadlines = 1000
	// nowAt is where the present is on the axis, in percent. The template has it too.
	nowAt = 20
)

// A timeline shows the running work that matters most to the queue, and the first demands.
type timeline struct {
	Past, Future string
	Rows         []timelineRow
	More         int // running tasks that are left out
}

// A timelineRow is a task or a demand. From and To are percentages of the axis.
type timelineRow struct {
	Name, Link, Note string
	Demand           bool
	From, To         float64
	Open             bool // the task's end, or the demand's start, is not known

	start, end time.Time
	blocks     bool // a plan waits for this task
	ref        uint32
}

// Past and Ahead are the widths of the bar before and after the present.
func (r timelineRow) Past() float64  { return percent(nowAt-r.From, 100) }
func (r timelineRow) Ahead() float64 { return percent(r.To-nowAt, 100) }

type taskKey struct {
	framework offer.FrameworkID
	id        offer.TaskID
}

func (q *request) timeline(demands []*mastercore.QueuedDemand) *timeline {
	var planned []timelineRow
	blockers := map[taskKey]bool{}
	for _, d := range demands {
		if d.Position == 0 || len(planned) == timelineDemands {
			break
		}
		planned = append(planned, timelineRow{Name: d.FrameworkName + " · " + demandName(d.ID), Link: link("queue", "q", d.ID), Demand: true,
			start: d.Since, end: d.Start})
		for _, v := range d.Victims {
			blockers[taskKey{v.Framework, v.Task}] = true
		}
	}
	running, more := q.runningRows(blockers)
	t := &timeline{Rows: append(running, planned...), More: more}
	if len(t.Rows) == 0 {
		return nil
	}
	// The axis ends well after the last known time, so that its note fits.
	future := time.Minute
	for _, span := range []time.Duration{5 * time.Minute, 15 * time.Minute, time.Hour, 4 * time.Hour, 24 * time.Hour} {
		if slices.ContainsFunc(t.Rows, func(r timelineRow) bool { return r.end.Sub(q.now) > future*3/4 }) {
			future = span
		}
	}
	past := future * nowAt / (100 - nowAt)
	t.Past, t.Future = short(past), short(future)
	at := func(when time.Time) float64 {
		return percent((when.Sub(q.now) + past).Seconds(), (past + future).Seconds())
	}
	for i := range t.Rows {
		r := &t.Rows[i]
		r.From, r.To, r.Open = min(at(r.start), nowAt), max(at(r.end), nowAt), r.end.IsZero()
		left := short(max(r.end.Sub(q.now), 0))
		switch {
		case r.Open && r.Demand:
			r.Note = "no planned start"
		case r.Open:
			r.Note = "no known end"
		case r.Demand:
			r.Note = "starts in " + left
		default:
			r.Note = "ends in " + left
		}
	}
	return t
}

// runningRows picks the tasks that plans wait for, then those that end soonest, then the newest.
func (q *request) runningRows(blockers map[taskKey]bool) (rows []timelineRow, more int) {
	limits := map[taskKey]*statusEntry{}
	for e := range q.s.statuses.newestFirst {
		if e.limit > 0 && e.at.Add(e.limit).After(q.now) {
			key := taskKey{e.framework, e.task}
			if limits[key] = cmp.Or(limits[key], e); len(limits) == maxDeadlines {
				break
			}
		}
	}
	total := 0
	q.scanTasks("", func(t *mastercore.TaskBrief) bool { return t.State == offer.Running }, func(t *mastercore.TaskBrief) {
		total++
		key := taskKey{t.Framework, t.ID}
		if launch, blocks := limits[key], blockers[key]; launch != nil {
			rows = append(rows, timelineRow{ref: t.Ref, start: launch.at, end: launch.at.Add(launch.limit), blocks: blocks})
		} else if blocks || total <= timelineTasks {
			rows = append(rows, timelineRow{ref: t.Ref, start: t.Time, blocks: blocks})
		}
	})
	rank := func(r timelineRow) int {
		switch {
		case r.blocks:
			return 0
		case !r.end.IsZero():
			return 1
		}
		return 2
	}
	slices.SortStableFunc(rows, func(a, b timelineRow) int { return cmp.Or(rank(a)-rank(b), a.end.Compare(b.end)) })
	rows = rows[:min(len(rows), timelineTasks)]
	for i := range rows {
		t := q.snap.view.TaskAt(rows[i].ref)
		rows[i].Name, rows[i].Link = cmp.Or(t.Name, string(t.ID)), link("task", "framework", t.Framework, "id", t.ID)
	}
	return rows, total - len(rows)
}
