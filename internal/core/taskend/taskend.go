// Package taskend says what the end of a task means. Every framework decides from that answer whether
// to repeat the work, and whether to count a failure.
package taskend

import "github.com/meros-project/meros/offer"

// A Kind says who or what ended a task.
type Kind uint8

// The kinds. With the last three, the cluster has taken the task away.
const (
	Succeeded Kind = iota
	Invalid        // it was refused, and would be again
	Failed         // by its own fault: an exit status, a limit or a health check
	Killed         // on request of its framework or an operator
	Lost           // it never started, or its slave, supervisor or lease is gone
	Preempted      // to make room for other work
	Drained        // its slave is being emptied, for a drain or a reclaim notice, or because it leaves
)

// Displaced reports whether the cluster ended the task on purpose, and in good order.
func (k Kind) Displaced() bool { return k == Preempted || k == Drained }

// Of classifies the last status of a task. One that is not terminal, as of a task that was given up,
// is Lost.
func Of(st *offer.Status) Kind {
	byReason, _ := ofKill(st.Reason)
	unhealthy := st.Healthy != nil && !*st.Healthy

	switch {
	case st.State == offer.Finished:
		return Succeeded
	case !st.State.Terminal(), SupervisorLost(st):
		return Lost
	case byReason == Preempted:
		return Preempted
	case st.State == offer.Error:
		return Invalid
	case st.State == offer.Failed:
		return Failed
	case byReason == Drained:
		return Drained
	case st.State != offer.Killed:
		return Lost
	case st.Reason == offer.ReasonSlaveRemoved: // its slave left before the status with the reason was due
		return Drained
	case unhealthy:
		return Failed
	}
	return byReason
}

// ofKill returns what a reason means for a killed task. An unknown one, as of a later release, is a
// loss, so that the work is not dropped.
func ofKill(r offer.Reason) (_ Kind, known bool) {
	switch r {
	case offer.ReasonNone, offer.ReasonTaskKilledDuringLaunch, offer.ReasonFrameworkRemoved,
		offer.ReasonExecutorUnregistered, offer.ReasonGroupMemberEnded, offer.ReasonReconciliation:
		return Killed, true
	case offer.ReasonMaxCompletionTimeReached, offer.ReasonTaskHealthCheckStatusUpdated,
		offer.ReasonContainerLimitation, offer.ReasonContainerLimitationMemory,
		offer.ReasonContainerLimitationDisk:
		return Failed, true
	case offer.ReasonContainerPreempted:
		return Preempted, true
	case offer.ReasonSlaveDraining, offer.ReasonShuttingDown:
		return Drained, true
	case offer.ReasonSlaveDisconnected, offer.ReasonSlaveRemoved, offer.ReasonSlaveRemovedByOperator,
		offer.ReasonSlaveRestarted, offer.ReasonSlaveReregistered, offer.ReasonSlaveUnknown,
		offer.ReasonSlaveGone, offer.ReasonSlaveConflict, offer.ReasonWrongCluster,
		offer.ReasonMasterDisconnected, offer.ReasonLeaseExpired, offer.ReasonDiskFailed,
		offer.ReasonExecutorTerminated, offer.ReasonExecutorRegistrationTimeout,
		offer.ReasonExecutorReregistrationTimeout, offer.ReasonDuplicateID:
		return Lost, true
	}
	return Lost, false
}

// SupervisorLost reports a task whose supervisor ended without a result. Early records call that
// TASK_FAILED.
func SupervisorLost(st *offer.Status) bool {
	unexplained := st.Reason == offer.ReasonExecutorTerminated && st.Exit == nil && st.Source == offer.SourceSlave
	return unexplained && (st.State == offer.Gone || st.State == offer.Failed)
}

// Announced reports whether a status says that its task has exited, ahead of the terminal status.
func Announced(st *offer.Status) bool {
	return st.Reason == offer.ReasonExecutorTerminated && st.Source == offer.SourceMaster && !st.State.Terminal()
}

// Unheard reports whether a status says that its task may end unnoticed, because the slave is
// disconnected. That holds until the task's next status.
func Unheard(st *offer.Status) bool {
	return st.Reason == offer.ReasonSlaveDisconnected && st.Source == offer.SourceMaster && st.State == offer.Running
}

// RepeatsState reports whether a status only says what was known, as an answer to reconciliation does.
func RepeatsState(st *offer.Status) bool {
	return st.Reason == offer.ReasonReconciliation || Announced(st) || Unheard(st)
}
