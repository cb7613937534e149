package console

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/storage/history"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	// historyTimeout leaves a page half of buildTimeout for its other calls.
	historyTimeout = buildTimeout / 2
	// historyWork is how much of a query's time counts as the leader's own work, and so slows the
	// refreshes of live pages. The rest is waiting for a slave.
	historyWork = 100 * time.Millisecond
	// maxMissingNamed is how many missing slaves a page names.
	maxMissingNamed = 5
)

// askHistory asks the slaves for ended tasks that the reader may see.
func (q *request) askHistory(query history.Query) (history.Result, error) {
	ctx, cancel := context.WithTimeout(q.Context(), historyTimeout)
	defer cancel()
	began := time.Now()
	defer func() { q.waited += max(0, time.Since(began)-historyWork) }()
	return q.s.src.History(ctx, query)
}

// missingNote says which slaves have not contributed to a result. It is empty if all have.
func (q *request) missingNote(missing []history.Missing) string {
	if len(missing) == 0 {
		return ""
	}
	if !q.seesCluster() {
		return "Part of the history is missing, because not all slaves have answered."
	}
	var parts []string
	for _, s := range missing[:min(len(missing), maxMissingNamed)] {
		parts = append(parts, fmt.Sprintf("slave %s (%s) %s", clip(40, s.Hostname), s.Slave, clip(60, s.Why)))
	}
	if more := len(missing) - maxMissingNamed; more > 0 {
		parts = append(parts, "and "+count(more)+" more")
	}
	return "Part of the history is missing: " + strings.Join(parts, "; ") + "."
}

// taskOf returns a record in the form of the leader's own tasks, without the address of its slave.
func taskOf(r *history.Record) *mastercore.Task {
	t := &mastercore.Task{ID: r.ID, Name: r.Name, Framework: r.Framework, Slave: r.Slave, Executor: r.Executor, Role: r.Role, Labels: r.Labels,
		State: r.State, Latest: r.State, Ended: true,
		Status: offer.Status{TaskID: r.ID, SlaveID: r.Slave, State: r.State, Reason: r.Reason, Message: r.Message, Time: r.Ended, Exit: r.Exit}}
	for _, amount := range r.Resources {
		t.Resources = append(t.Resources, resource.Resource{Name: amount.Name, Type: resource.ScalarType, Scalar: amount.Amount})
	}
	return t
}

// recordRow is taskRow for a record, whose framework the leader may have forgotten.
func (q *request) recordRow(r *history.Record) taskRow {
	row := q.taskRow(taskOf(r))
	if r.FrameworkName != "" && row.FrameworkName == string(r.Framework) {
		row.FrameworkName = r.FrameworkName
	}
	return row
}

// A runFacts is what only a task's slave knows about it, as text. What is not known is empty.
type runFacts struct {
	Command, Function         string
	Started, Ended            time.Time
	Took, CPUTime, PeakMemory string
	Exit, Reason              string
}

func factsOf(r *history.Record) runFacts {
	f := runFacts{Command: jobclient.ShortCommand(r.Command), Function: r.Function, Started: r.Started, Ended: r.Ended}
	if !r.Started.IsZero() && !r.Ended.IsZero() {
		f.Took = span(max(0, r.Ended.Sub(r.Started)))
	}
	if r.CPUTime > 0 {
		f.CPUTime = span(r.CPUTime)
	}
	if r.PeakMemory > 0 {
		f.PeakMemory = byteSize(float64(r.PeakMemory))
	}
	if r.Exit != nil {
		f.Exit = capital(r.Exit.String())
	}
	if r.Reason != offer.ReasonNone {
		f.Reason = r.Reason.String()
	}
	return f
}

// span is short for durations that may be below a second.
func span(d time.Duration) string {
	if d < time.Minute {
		return decimal(d.Seconds()) + " s"
	}
	return short(d)
}
