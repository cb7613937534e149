package mesosv1

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// ReadExecutorCall is ReadCall for the executor API.
func ReadExecutorCall(m Media, b []byte) (*ExecutorCall, error) {
	c := &ExecutorCall{}
	if err := read(m, b, c); err != nil {
		return nil, fmt.Errorf("body: not a call of the executor API: %w", err)
	}
	return c, nil
}

// Caller returns the executor that the call claims to come from.
func (c *ExecutorCall) Caller() (offer.FrameworkID, offer.ExecutorID) {
	return offer.FrameworkID(c.GetFrameworkId().GetValue()), offer.ExecutorID(c.GetExecutorId().GetValue())
}

// Translate returns the call as a message of the native executor protocol, or nil for a heartbeat.
// A subscription lacks its token.
func (c *ExecutorCall) Translate() (message.Message, error) {
	framework, executor := c.Caller()
	switch c.GetType() {
	case ExecutorCall_SUBSCRIBE:
		m := &message.ExecutorSubscribe{Framework: framework, Executor: executor}
		for _, t := range c.GetSubscribe().GetUnacknowledgedTasks() { // the slave needs only the ids
			m.Tasks = append(m.Tasks, offer.Task{ID: offer.TaskID(t.GetTaskId().GetValue())})
		}
		for i, u := range c.GetSubscribe().GetUnacknowledgedUpdates() {
			st, err := readExecutorStatus(u.GetStatus(), executor)
			if err != nil {
				return nil, fmt.Errorf("subscribe.unacknowledged_updates[%d].status.%w", i, err)
			}
			m.Updates = append(m.Updates, st)
		}
		return m, nil
	case ExecutorCall_UPDATE:
		if c.GetUpdate() == nil {
			return nil, errors.New("update: is missing")
		}
		st, err := readExecutorStatus(c.GetUpdate().GetStatus(), executor)
		if err != nil {
			return nil, fmt.Errorf("update.status.%w", err)
		}
		return &message.ExecutorUpdate{Status: st}, nil
	case ExecutorCall_MESSAGE:
		data := c.GetMessage().GetData()
		switch {
		case c.GetMessage() == nil:
			return nil, errors.New("message: is missing")
		case len(data) > message.MaxDataBytes:
			return nil, fmt.Errorf("message.data: has %d bytes (allowed: at most %d)", len(data), message.MaxDataBytes)
		}
		return &message.ExecutorMessage{Data: data}, nil
	case ExecutorCall_HEARTBEAT:
		return nil, nil
	}
	return nil, errors.New("type: is missing or unknown (allowed: SUBSCRIBE, UPDATE, MESSAGE, HEARTBEAT)")
}

// readExecutorStatus refuses what would make the slave end the executor's subscription.
func readExecutorStatus(s *TaskStatus, from offer.ExecutorID) (st offer.Status, err error) {
	st = offer.Status{TaskID: offer.TaskID(s.GetTaskId().GetValue()), State: offer.State(s.GetState()), Message: s.GetMessage(), Data: s.GetData(),
		Healthy: s.Healthy, Labels: readLabels(s.GetLabels())}
	if st.UUID, err = readUUID("uuid", s.GetUuid()); err != nil {
		return st, err
	}
	switch size := message.PayloadSize(&st); {
	case st.UUID.IsZero():
		return st, errors.New("uuid: is zero (allowed: 16 random bytes)")
	case !st.State.Valid() || st.State == offer.Staging || st.State == offer.Unreachable || st.State == offer.Unknown || st.State == offer.GoneByOperator:
		return st, fmt.Errorf("state %s: an executor cannot report it", s.GetState())
	case s.GetExecutorId() != nil && s.GetExecutorId().GetValue() != string(from):
		return st, fmt.Errorf("executor_id %.60q: is not that of the call", s.GetExecutorId().GetValue())
	case size > message.MaxUpdateBytes:
		return st, fmt.Errorf("data: has %d bytes with message and labels (allowed: at most %d)", size, message.MaxUpdateBytes)
	}
	if s.Reason != nil {
		if r := offer.Reason(s.GetReason() + 1); isMesosReason(r) {
			st.Reason = r
		}
	}
	if at := s.GetTimestamp(); at > 0 && at < 1<<32 { // otherwise the slave's own time counts
		st.Time = time.UnixMicro(int64(at * 1e6))
	}
	if k := s.GetCheckStatus(); k != nil {
		command, http, tcp := cmp.Or(k.Command, &CheckStatusInfo_Command{}), cmp.Or(k.Http, &CheckStatusInfo_Http{}), cmp.Or(k.Tcp, &CheckStatusInfo_Tcp{})
		st.Check = &offer.CheckResult{Kind: offer.CheckKind(k.GetType()), Known: command.ExitCode != nil || http.StatusCode != nil || tcp.Succeeded != nil,
			ExitCode: int(command.GetExitCode()), Status: int(http.GetStatusCode()), Succeeded: tcp.GetSucceeded()}
	}
	if st.Limitation, err = readResources("limitation.resources", s.GetLimitation().GetResources()); err != nil {
		return st, err
	}
	return st, nil
}

func isMesosReason(r offer.Reason) bool {
	_, known := r.Number()
	return known
}

// An ExecutorStream translates what a slave sends to one executor.
type ExecutorStream struct {
	// Container is the id of the executor's container, and Role the role of its resources.
	Container, Role string

	slave     offer.SlaveID
	framework offer.FrameworkID
}

// Events returns the events for a message, of which the first must be the ExecutorSubscribed.
func (s *ExecutorStream) Events(m message.Message) []*ExecutorEvent {
	switch m := m.(type) {
	case *message.ExecutorSubscribed:
		s.slave, s.framework = m.Slave.ID, m.Framework.ID
		return []*ExecutorEvent{{Type: ExecutorEvent_SUBSCRIBED.Enum(), Subscribed: &ExecutorEvent_Subscribed{
			ExecutorInfo: ExecutorInfoOf(&m.Executor, s.framework, s.Role), FrameworkInfo: FrameworkOf(&m.Framework), AgentInfo: AgentOf(&m.Slave),
			ContainerId: &ContainerID{Value: &s.Container}}}}
	case *message.ExecutorLaunch:
		var tasks []*TaskInfo
		var each []*ExecutorEvent
		for i := range m.Tasks {
			t := s.writeTask(&m.Tasks[i])
			tasks = append(tasks, t)
			each = append(each, &ExecutorEvent{Type: ExecutorEvent_LAUNCH.Enum(), Launch: &ExecutorEvent_Launch{Task: t}})
		}
		if !m.Group {
			return each
		}
		return []*ExecutorEvent{{Type: ExecutorEvent_LAUNCH_GROUP.Enum(), LaunchGroup: &ExecutorEvent_LaunchGroup{TaskGroup: &TaskGroupInfo{Tasks: tasks}}}}
	case *message.ExecutorKill:
		kill := &ExecutorEvent_Kill{TaskId: &TaskID{Value: proto.String(string(m.Task))}}
		if m.Policy != nil {
			kill.KillPolicy = &KillPolicy{GracePeriod: durationInfo(m.Policy.Duration())}
		}
		return []*ExecutorEvent{{Type: ExecutorEvent_KILL.Enum(), Kill: kill}}
	case *message.ExecutorAck:
		return []*ExecutorEvent{{Type: ExecutorEvent_ACKNOWLEDGED.Enum(),
			Acknowledged: &ExecutorEvent_Acknowledged{TaskId: &TaskID{Value: proto.String(string(m.Task))}, Uuid: m.UUID[:]}}}
	case *message.ExecutorMessage:
		return []*ExecutorEvent{{Type: ExecutorEvent_MESSAGE.Enum(), Message: &ExecutorEvent_Message{Data: append([]byte{}, m.Data...)}}}
	case *message.ExecutorStop:
		return []*ExecutorEvent{{Type: ExecutorEvent_SHUTDOWN.Enum()}}
	}
	return nil
}

// ExecutorError is the event that ends a subscription for a reason.
func ExecutorError(text string) *ExecutorEvent {
	return &ExecutorEvent{Type: ExecutorEvent_ERROR.Enum(), Error: &ExecutorEvent_Error{Message: &text}}
}
