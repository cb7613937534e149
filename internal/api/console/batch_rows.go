package console

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer"
)

func jobBadge(s job.State) badge {
	tones := map[job.State]string{job.BackingOff: warn, job.Running: busy, job.Suspended: busy,
		job.Succeeded: good, job.Failed: bad}
	return badge{cmp.Or(tones[s], idle), capital(stateWords(s))}
}

func stateWords(s job.State) string { return clip(20, strings.ReplaceAll(string(s), "_", " ")) }

// A tally counts jobs by state.
type tally map[job.State]int

// Total is the number of jobs in all states.
func (t tally) Total() (n int) {
	for _, each := range t {
		n += each
	}
	return n
}

func (t tally) open() int { return t.Total() - t[job.Succeeded] - t[job.Failed] - t[job.Cancelled] }

// barOrder puts what has ended first, so that a bar fills from the left.
var barOrder = []job.State{job.Succeeded, job.Failed, job.Cancelled, job.Running, job.Suspended, job.BackingOff,
	job.Waiting, job.Blocked, job.Scheduled}

// Caption says the counts in words.
func (t tally) Caption() string {
	var parts []string
	for _, s := range barOrder {
		if t[s] > 0 {
			parts = append(parts, count(t[s])+" "+stateWords(s))
		}
	}
	return strings.Join(parts, ", ")
}

// A segment is the part of a bar for one state. X and Width are percentages.
type segment struct {
	Tone     string
	X, Width float64
}

// Segments leaves the jobs that have not started as the empty end of the bar. Each state gets at
// least a sliver, so that one failure among a million jobs is seen.
func (t tally) Segments() (bar []segment) {
	const sliver = 1.0
	rest := 100.0
	for _, s := range barOrder {
		if t[s] > 0 {
			rest -= sliver
		}
	}
	x, total := 0.0, float64(t.Total())
	for _, s := range barOrder[:slices.Index(barOrder, job.Waiting)] {
		if t[s] > 0 {
			width := sliver + rest*float64(t[s])/total
			bar = append(bar, segment{jobBadge(s).Tone, math.Round(x*10) / 10, math.Ceil(width*10) / 10})
			x += width
		}
	}
	return bar
}

// A button asks for confirmation, and then sends Action.
type button struct {
	Label, Action, Verb, Title, Text string
	Danger                           bool
}

// A batchRow is a launcher's job as a list and the job's own page show it.
type batchRow struct {
	job.Job
	Link    string
	Badge   badge
	Buttons []button
}

func (a jobsAPI) row(j job.Job) batchRow {
	r := batchRow{Job: j, Link: a.jobLink(j.ID), Badge: jobBadge(j.State)}
	if j.Reason == job.ReasonParked {
		r.Badge.Text = "Parked"
	}
	if !a.q.changesJob(j.Name) {
		return r
	}
	id := clip(80, j.ID)
	retry := button{Label: "Retry", Verb: "Retry", Action: link("retry", "framework", a.ID, "id", j.ID), Title: "Retry " + id + "?"}
	switch {
	case j.State == job.Scheduled || j.State == job.BackingOff:
		retry.Label, retry.Verb, retry.Title, retry.Text = "Run now", "Run now", "Run "+id+" now?", "It stops waiting for its time."
	case j.State == job.Succeeded:
	case j.State.Ended() && j.Array == nil:
		retry.Text = "It runs again with its full count of retries, as do any children that failed or were cancelled."
	case j.State.Ended() || j.Array != nil && j.Children[job.Failed] > 0:
		retry.Text = "Its failed and cancelled members run again. Those that succeeded keep their results."
	}
	if retry.Label == "Retry" && !j.State.Ended() {
		retry.Label, retry.Title = "Retry failed", "Retry the failed members of "+id+"?"
	}
	if retry.Text != "" {
		r.Buttons = append(r.Buttons, retry)
	}
	if !j.State.Ended() {
		r.Buttons = append(r.Buttons, button{Label: "Cancel", Verb: "Cancel the job", Danger: true, Title: "Cancel " + id + "?",
			Action: link("cancel", "framework", a.ID, "id", j.ID),
			Text:   "Its tasks are killed, and its members or children are cancelled too. You can retry it later."})
	}
	return r
}

func (a jobsAPI) jobLink(id string) string { return link("batchjob", "framework", a.ID, "id", id) }

// Family counts the job's members or children.
func (r batchRow) Family() tally { return r.Children }

// Gauge is the progress that the job has reported.
func (r batchRow) Gauge() gauge {
	p := r.Progress
	g := gauge{Percent: percent(float64(p.Done), float64(p.Total)), Caption: count(int(p.Done))}
	if p.Total > 0 {
		g.Caption += " of " + count(int(p.Total))
	}
	if p.Note != "" {
		g.Caption += " · " + clip(120, p.Note)
	}
	return g
}

// Took is how long the last attempt of an ended job ran.
func (r batchRow) Took() string { return took(r.Started, r.Ended) }

// Range describes the indexes of an array.
func (r batchRow) Range() string {
	text := fmt.Sprintf("%d to %d", r.Array.First, r.Array.Last)
	if r.Array.Step > 1 {
		text += fmt.Sprintf(" in steps of %d", r.Array.Step)
	}
	if r.Array.Parallel > 0 {
		text += fmt.Sprintf(", %s at a time", count(r.Array.Parallel))
	}
	return text
}

func took(from, to time.Time) string {
	switch d := max(to.Sub(from), 0); {
	case from.IsZero() || to.IsZero():
		return ""
	case d < time.Second:
		return fmt.Sprint(d.Milliseconds(), " ms")
	default:
		return short(d)
	}
}

func attemptBadge(state string) badge {
	var s offer.State
	switch {
	case s.UnmarshalText([]byte(state)) != nil: // suspended or postponed
		return badge{idle, capital(clip(20, state))}
	case s == offer.Finished:
		return jobBadge(job.Succeeded)
	case s == offer.Running:
		return jobBadge(job.Running)
	}
	return stateBadge(s, false)
}
