package launchercore

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/offer"
)

// firstHasSucceeded reports whether a group with EndWithFirst has done its work.
func (u *unit) firstHasSucceeded() bool {
	first := u.members[0]
	return u.endWithFirst && first.ended && first.state == offer.Finished
}

// forgiveOthers makes the ends of all members successes once the first has succeeded, in whichever
// order they have come: a member may fail because the first is gone, and be reported before it.
// A member that has written an output which is not stored fails instead.
func (u *unit) forgiveOthers() {
	if !u.firstHasSucceeded() {
		return
	}
	u.cause = nil
	for _, m := range u.members {
		if !m.ended || m.state == offer.Finished || m.deferredOOM() {
			continue
		}
		if message, unstored := jobvars.UnstoredMessage(m.status.Data); unstored {
			m.state = offer.Failed
			m.status.State, m.status.Reason, m.status.Exit = offer.Failed, offer.ReasonCommandExecutorFailed, nil
			m.status.Message = message
			u.cause = m
			continue
		}
		m.state = offer.Finished
		m.status.State, m.status.Reason, m.status.Exit = offer.Finished, offer.ReasonNone, nil
		m.status.Message = "ended with the first member"
	}
}

// failOOMSurvivors fails the members that have outlived an OOM kill, once the first has exited by
// itself. They never exit by themselves, so their slaves report them as killed.
func (u *unit) failOOMSurvivors() {
	first := u.members[0]
	if !u.endWithFirst || !first.ended {
		return
	}
	exitedWithError := first.state == offer.Failed && first.status.Reason == offer.ReasonNone
	ranOutOfMemory := first.status.Reason == offer.ReasonContainerLimitationMemory
	if !exitedWithError && !ranOutOfMemory && !u.firstHasSucceeded() {
		return
	}
	for _, m := range u.members[1:] {
		if !m.ended || !m.deferredOOM() {
			continue
		}
		m.state = offer.Failed
		m.status.State, m.status.Reason = offer.Failed, offer.ReasonContainerLimitationMemory
		if u.cause == nil {
			u.cause = m
		}
		if exitedWithError { // its end stands for the group, and has the exit status that matters
			first.status.Reason = m.status.Reason
			first.status.Message = fmt.Sprintf("member %q ran out of memory: %s", m.task.Task.ID, m.status.Message)
		}
	}
}

// deferredOOM reports whether an ended member has had an OOM kill under jobvars.OneProcess.
func (m *member) deferredOOM() bool {
	st := m.status
	killedLater := st.State == offer.Killed && st.Reason == offer.ReasonNone && len(st.Limitation) > 0
	if !killedLater && st.Reason != offer.ReasonContainerLimitationMemory {
		return false
	}
	command := m.task.Task.Command
	request := offer.Variable{Name: jobvars.OOMKill, Value: jobvars.OneProcess}
	return command != nil && slices.Contains(command.Environment, request)
}
