package queue

import (
	"cmp"
	"fmt"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/core/taskend"
	"github.com/meros-project/meros/offer"
)

// A call of a task.Workflow ends only by a cancellation, its deadline, or what its own code returns.
// Whatever would fail another call parks it. Its request or a report marks it, so its task is that
// of any call.

const (
	// faultCrashed is the fault of an attempt that has crashed or run out of time, or could not start.
	faultCrashed = "crashed"
	// faultNewInput and faultLostResult stand for envelope.ParkedForInput and ParkedForResult.
	faultNewInput   = "new_input"
	faultLostResult = "lost_result"
	// maxHinted bounds the functions that one leader advises to become workflows.
	maxHinted = 100
)

// PlainCleanup is the effect that names, once, a function which stores clean-ups and is no workflow.
type PlainCleanup struct{ Name string }

func (PlainCleanup) effect() {}

// isWorkflow accepts nil.
func (j *record) isWorkflow() bool {
	return j != nil && j.options != nil && j.options.extra != nil && j.options.extra.Workflow
}

// markWorkflow returns an error if the job's attempts would never learn of the mark.
func (j *record) markWorkflow() error {
	j.editExtra().Workflow = true
	if j.data.len() > maxWrapped {
		return fmt.Errorf("its input has %d bytes (allowed for a workflow: at most %d)", j.data.len(), maxWrapped)
	}
	return nil
}

// workflowFault returns the report that parks a workflow or its step after an attempt, or nil.
func (q *Queue) workflowFault(j *record, o *core.Outcome, report *envelope.Report) *envelope.Report {
	st := &o.Status
	if report.LostResult() && j.isStep() && q.isEndlessStep(j) {
		return &envelope.Report{Fault: faultLostResult, Text: report.Text, Program: report.Program}
	}
	if st.State == offer.Finished && j.isReplay() && q.index.openChildren(j) > 0 {
		return &envelope.Report{Fault: envelope.FaultChanged, Text: "the code no longer reaches a step that keeps failing; cancel that step"}
	}

	crashedAgain := j.isParked() && taskend.Of(st) == taskend.Failed && (report == nil || report.Kind == envelope.Running)
	counted := o.Kind == core.Ended || o.Failures > j.run.failures // the crash of a shared worker is not
	failed := st.State != offer.Finished && counted || crashedAgain
	ownError := report != nil && report.Kind == envelope.Error
	refusedStep := st.State == offer.Error && q.jobs.parentOf(j).isWorkflow() // no Retry covers an invalid task
	neverRan := st.Reason == offer.ReasonFunctionUnknown && !j.hasParent() && !q.index.hasProgressed(j)
	mayPark := j.isWorkflow() || refusedStep
	if !mayPark || !failed || ownError || neverRan {
		return nil
	}

	fault := &envelope.Report{Fault: faultCrashed, Text: cmp.Or(st.Message, o.Why, st.State.String())}
	if report != nil && report.Text != "" {
		fault.Text, fault.Stack, fault.Program = report.Text, report.Stack, report.Program
		if report.Kind != envelope.Timeout && report.Kind != envelope.Hung {
			fault.Fault = envelope.FaultChanged
		}
	}
	if st.State == offer.Error { // nothing has run, so another try is cheap
		fault.Fault = envelope.FaultChanged
	}
	return fault
}

// isEndlessStep reports whether a job is a workflow's step or clean-up that is retried without end.
func (q *Queue) isEndlessStep(j *record) bool {
	return q.jobs.parentOf(j).isWorkflow() && !j.isWorkflow() && q.retriesWithoutEnd(j)
}

// retryWithoutEnd gives a new step or clean-up of a workflow its default policy. A Retry that sets only
// delays leaves the number of retries as it would be.
func (q *Queue) retryWithoutEnd(parent *record, c envelope.Child, t *core.Task) {
	if !parent.isWorkflow() || c.Workflow {
		return
	}
	policy := q.cfg.Core.Retry
	endless := hasOnlyDelays(policy)
	if endless {
		policy.Failures = core.Forever
	}

	switch {
	case t.Retry == nil && endless:
		t.Retry = &policy
	case t.Retry != nil && *t.Retry != (core.Retry{}) && hasOnlyDelays(*t.Retry):
		t.Retry.Failures = policy.Failures
	}
}

func hasOnlyDelays(r core.Retry) bool {
	return r == core.Retry{First: r.First, Factor: r.Factor, Max: r.Max}
}

// hintAtWorkflow follows the storing of a clean-up.
func (q *Queue) hintAtWorkflow(j *record) {
	if !j.isWorkflow() && !q.hinted[j.name()] && len(q.hinted) < maxHinted {
		q.hinted[j.name()] = true
		q.effect(PlainCleanup{j.name()})
	}
}
