package queue

import (
	"fmt"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/offer"
)

// reason returns the code for a job's wait or end. Only the placement core knows whether a job that
// waits for resources is infeasible.
func (j *record) reason() job.Reason {
	switch {
	case j.state == failed:
		return j.failureReason()
	case j.state == succeeded:
		return ""
	case j.finalizing() && !j.flow().WasCancelled:
		return job.ReasonChildren
	case j.run != nil && j.run.cancelled:
		return job.ReasonCancelled
	case j.requeued():
		return job.ReasonRequeued
	}
	return waits[j.shownWait()].reason
}

func (j *record) failureReason() job.Reason {
	st := j.run.decisive().status()
	switch st.Reason {
	case offer.ReasonMaxCompletionTimeReached:
		return job.ReasonTimeLimit
	case offer.ReasonContainerLimitationMemory:
		return job.ReasonOutOfMemory
	case offer.ReasonContainerLimitationDisk:
		return job.ReasonDiskLimit
	case offer.ReasonTaskHealthCheckStatusUpdated:
		return job.ReasonUnhealthy
	}
	switch {
	case st.State == offer.Dropped && phrase.DependencyFailed.Begins(st.Message):
		return job.ReasonDependency
	case j.isArray():
		return job.ReasonChildren
	case st.State == offer.Failed && st.Reason == offer.ReasonCommandExecutorFailed && (j.template == nil || !j.template.function):
		return job.ReasonOutput // the slave could not store it
	case st.State == offer.Error, st.State == offer.Failed && st.Exit == nil && len(st.Data) == 0:
		return job.ReasonStartFailed
	case st.State != offer.Failed:
		return job.ReasonLost
	case st.Exit == nil:
	case st.Exit.Signal != 0:
		return job.ReasonSignal
	case st.Exit.Code == jobvars.ExitDirectory && j.process().Directory != "":
		return job.ReasonDirectory
	case st.Exit.Code == jobvars.ExitOutput && j.process().Stdout+j.process().Stderr != "":
		return job.ReasonOutput
	}
	return job.ReasonExit
}

// advice explains a failure that only an exit status has reported.
func (j *record) advice(r job.Reason) string {
	switch r {
	case job.ReasonDirectory:
		return fmt.Sprintf(": the job needs a shared file system, since it could not enter its working directory on %s: %q",
			j.run.decisive().Hostname, j.process().Directory)
	case job.ReasonOutput:
		if j.run.decisive().status().Reason == offer.ReasonCommandExecutorFailed { // the slave's message says why
			return ""
		}
		return fmt.Sprintf(": the job's user could not open an output file on %s; its directory must exist there, be writable, "+
			"and not be the task's private /tmp, /var/tmp or /dev/shm", j.run.decisive().Hostname)
	}
	return ""
}

// loadSummary decodes a stored template once, for what lists and filters need of it.
func (t *template) loadSummary() {
	if t.summarized {
		return
	}
	t.summarized = true
	if s, err := t.shared(); err == nil {
		t.summarize(s)
	}
}

func (t *template) summarize(s Spec) {
	first := s.member(0)
	t.summarized, t.role, t.timeout, t.process = true, first.Role, first.Task.MaxCompletion, first.Process
	t.secrets = s.StoredSecrets()
}

// process returns that of the job's first task, or the zero value.
func (j *record) process() core.Process {
	if t := j.template; t != nil {
		if t.loadSummary(); t.process != nil {
			return *t.process
		}
	}
	return core.Process{}
}
