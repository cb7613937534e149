package taskend

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/offer"
)

// killsNoTask has the reasons of refusals, and of statuses whose state says enough.
var killsNoTask = []offer.Reason{
	offer.ReasonCommandExecutorFailed, offer.ReasonGCError, offer.ReasonInvalidFrameworkID,
	offer.ReasonInvalidOffers, offer.ReasonTaskInvalid, offer.ReasonTaskUnauthorized,
	offer.ReasonTaskUnknown, offer.ReasonResourcesUnknown, offer.ReasonContainerLaunchFailed,
	offer.ReasonContainerUpdateFailed, offer.ReasonTaskGroupInvalid, offer.ReasonTaskGroupUnauthorized,
	offer.ReasonIOSwitchboardExited, offer.ReasonTaskCheckStatusUpdated, offer.ReasonOldReign,
	offer.ReasonNotLeader, offer.ReasonFrameworkUnknown, offer.ReasonFrameworkConflict,
	offer.ReasonFrameworkCompleted, offer.ReasonPrincipalChanged, offer.ReasonInvalidField,
	offer.ReasonMalformed, offer.ReasonTooLarge, offer.ReasonLimitReached, offer.ReasonInsufficient,
	offer.ReasonInUse, offer.ReasonUnknownID, offer.ReasonRegistryUnavailable, offer.ReasonUnauthenticated,
	offer.ReasonForbidden, offer.ReasonOfferTimeout, offer.ReasonSlowConsumer, offer.ReasonInternal,
	offer.ReasonFunctionUnknown, offer.ReasonUnsupported, offer.ReasonConditionFailed, offer.ReasonOnHold,
}

func TestOf_KnowsEveryReason(t *testing.T) {
	for r := range offer.Reason(math.MaxUint16) {
		if !strings.HasPrefix(r.String(), "REASON(") {
			_, known := ofKill(r)
			assert.NotEqual(t, known, slices.Contains(killsNoTask, r), "%v must be either in ofKill or in killsNoTask", r)
		}
	}
}

func TestOf(t *testing.T) {
	for want, statuses := range map[Kind][]offer.Status{
		Succeeded: {{State: offer.Finished, Reason: offer.ReasonContainerPreempted}},
		Invalid:   {{State: offer.Error}},
		Killed:    {{State: offer.Killed}},
		Preempted: {{State: offer.Dropped, Reason: offer.ReasonContainerPreempted}},
		Failed: {
			{State: offer.Failed, Reason: offer.ReasonSlaveRemoved},
			{State: offer.Killed, Reason: offer.ReasonContainerLimitationDisk},
			{State: offer.Killed, Healthy: new(false)},
		},
		Drained: {
			{State: offer.Killed, Reason: offer.ReasonSlaveRemoved},
			{State: offer.Killed, Reason: offer.ReasonShuttingDown},
			{State: offer.GoneByOperator, Reason: offer.ReasonSlaveDraining},
		},
		Lost: {
			{State: offer.Gone, Reason: offer.ReasonReconciliation},
			{State: offer.Gone, Reason: offer.ReasonSlaveRemoved},
			{State: offer.Killed, Reason: math.MaxUint16},
			{State: offer.Failed, Reason: offer.ReasonExecutorTerminated, Source: offer.SourceSlave},
			{State: offer.Unreachable},
		},
	} {
		for _, st := range statuses {
			assert.Equal(t, want, Of(&st), "%v %v", st.State, st.Reason)
		}
	}
}
