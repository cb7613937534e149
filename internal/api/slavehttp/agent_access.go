package slavehttp

import (
	"cmp"
	"net/http"

	"github.com/meros-project/meros/internal/proto/mesosv1"
	"github.com/meros-project/meros/offer/access"
)

// allow authorizes a call. When it returns false, it has answered the request.
func (a *agentAPI) allow(w http.ResponseWriter, r *http.Request, call *mesosv1.AgentCall) bool {
	var id *mesosv1.ContainerID
	switch call.GetType() {
	case mesosv1.AgentCall_GET_HEALTH:
		return true
	case mesosv1.AgentCall_GET_METRICS:
		return access.Allow(w, r, access.ViewMetrics, access.Object{})
	case mesosv1.AgentCall_LIST_FILES:
		return access.Allow(w, r, access.ReadTask, a.ObjectOfPath(r.Context(), call.GetListFiles().GetPath()))
	case mesosv1.AgentCall_READ_FILE:
		return access.Allow(w, r, access.ReadTask, a.ObjectOfPath(r.Context(), call.GetReadFile().GetPath()))
	case mesosv1.AgentCall_LAUNCH_NESTED_CONTAINER_SESSION:
		id = call.GetLaunchNestedContainerSession().GetContainerId()
	case mesosv1.AgentCall_ATTACH_CONTAINER_OUTPUT:
		id = call.GetAttachContainerOutput().GetContainerId()
	case mesosv1.AgentCall_ATTACH_CONTAINER_INPUT:
		id = call.GetAttachContainerInput().GetContainerId()
	case mesosv1.AgentCall_KILL_CONTAINER:
		id = call.GetKillContainer().GetContainerId()
	case mesosv1.AgentCall_KILL_NESTED_CONTAINER:
		id = call.GetKillNestedContainer().GetContainerId()
	case mesosv1.AgentCall_REMOVE_CONTAINER:
		id = call.GetRemoveContainer().GetContainerId()
	case mesosv1.AgentCall_REMOVE_NESTED_CONTAINER:
		id = call.GetRemoveNestedContainer().GetContainerId()
	case mesosv1.AgentCall_WAIT_CONTAINER:
		id = call.GetWaitContainer().GetContainerId()
	case mesosv1.AgentCall_WAIT_NESTED_CONTAINER:
		id = call.GetWaitNestedContainer().GetContainerId()
	default: // the state, which the slave filters
		return access.Allow(w, r, access.ViewCluster, access.Object{})
	}
	if n, err := a.nested.find(id); err == nil {
		return access.Allow(w, r, access.ExecTask, n.owner)
	}
	return access.Allow(w, r, access.ExecTask, a.ObjectOfContainer(r.Context(), cmp.Or(id.GetParent(), id).GetValue()))
}
