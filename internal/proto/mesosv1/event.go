package mesosv1

import (
	"net"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// A Dialect is how a framework wants to be told of resources.
type Dialect struct {
	MultiRole bool // with the role that they are allotted to
	Refined   bool // with a stack of reservations
}

// Dialect is what the description of a framework in a SUBSCRIBE or an UPDATE_FRAMEWORK asks for.
func (c *Call) Dialect() (d Dialect) {
	info := c.GetSubscribe().GetFrameworkInfo()
	if c.GetType() == Call_UPDATE_FRAMEWORK {
		info = c.GetUpdateFramework().GetFrameworkInfo()
	}
	for _, x := range info.GetCapabilities() {
		d.MultiRole = d.MultiRole || x.GetType() == FrameworkInfo_Capability_MULTI_ROLE
		d.Refined = d.Refined || x.GetType() == FrameworkInfo_Capability_RESERVATION_REFINEMENT
	}
	return d
}

// Events are what a message of a master says to a framework; none where the API has no word for it. Master says who the master is, of SUBSCRIBED only.
func Events(m message.Message, d Dialect, master func() *MasterInfo) []*Event {
	switch m := m.(type) {
	case *message.Subscribed:
		return []*Event{{Type: Event_SUBSCRIBED.Enum(), Subscribed: &Event_Subscribed{FrameworkId: &FrameworkID{Value: proto.String(string(m.ID))},
			HeartbeatIntervalSeconds: proto.Float64(m.Heartbeat.Seconds()), MasterInfo: master()}}}
	case *message.Offers:
		e := &Event{Type: Event_OFFERS.Enum(), Offers: &Event_Offers{}}
		for i := range m.Offers {
			e.Offers.Offers = append(e.Offers.Offers, writeOffer(&m.Offers[i], d))
		}
		return []*Event{e}
	case *message.Rescind:
		var out []*Event
		for _, id := range m.Offers {
			out = append(out, &Event{Type: Event_RESCIND.Enum(), Rescind: &Event_Rescind{OfferId: &OfferID{Value: proto.String(string(id))}}})
		}
		return out
	case *message.InverseOffers:
		return inverseEvents(m)
	case *message.Update:
		return []*Event{{Type: Event_UPDATE.Enum(), Update: &Event_Update{Status: writeStatus(m.Status)}}}
	case *message.OperationUpdate:
		return []*Event{{Type: Event_UPDATE_OPERATION_STATUS.Enum(), UpdateOperationStatus: &Event_UpdateOperationStatus{Status: writeOperationStatus(&m.Status)}}}
	case *message.FromExecutor:
		return []*Event{{Type: Event_MESSAGE.Enum(), Message: &Event_Message{AgentId: agent(m.Slave), ExecutorId: &ExecutorID{Value: proto.String(string(m.Executor))},
			Data: append([]byte{}, m.Data...)}}}
	case *message.Failure:
		e := &Event{Type: Event_FAILURE.Enum(), Failure: &Event_Failure{AgentId: agent(m.Slave)}}
		if m.Executor != "" {
			e.Failure.ExecutorId = &ExecutorID{Value: proto.String(string(m.Executor))}
		}
		if x := m.Exit; x != nil { // as wait(2) has it
			e.Failure.Status = proto.Int32(int32(x.Code<<8 | x.Signal))
		}
		return []*Event{e}
	case *message.Error:
		if m.Final { // with Mesos each ERROR is
			return []*Event{{Type: Event_ERROR.Enum(), Error: &Event_Error{Message: &m.Message}}}
		}
	case *message.Heartbeat:
		return []*Event{{Type: Event_HEARTBEAT.Enum()}}
	}
	return nil
}

func agent(id offer.SlaveID) *AgentID {
	if id == "" {
		return nil
	}
	return &AgentID{Value: proto.String(string(id))}
}

func writeOffer(o *offer.Offer, d Dialect) *Offer {
	role := ""
	if d.MultiRole {
		role = o.Role
	}
	out := &Offer{Id: &OfferID{Value: proto.String(string(o.ID))}, FrameworkId: &FrameworkID{Value: proto.String(string(o.FrameworkID))}, AgentId: agent(o.SlaveID),
		Hostname: &o.Hostname, Resources: writeResources(o.Resources, role, d.Refined), Attributes: writeAttributes(o.Attributes),
		Domain: domain(o.Domain), Url: slaveURL(o.Address), Unavailability: writeUnavailability(o.Unavailability)}
	if d.MultiRole {
		out.AllocationInfo = &Resource_AllocationInfo{Role: &o.Role}
	}
	for _, id := range o.Executors {
		out.ExecutorIds = append(out.ExecutorIds, &ExecutorID{Value: proto.String(string(id))})
	}
	return out
}

func slaveURL(hostport string) *URL {
	a := address(hostport)
	if a == nil {
		return nil
	}
	return &URL{Scheme: proto.String("http"), Address: a, Path: proto.String("/slave(1)")} // the path is a process name, which clients cut off
}

func domain(d offer.Domain) *DomainInfo {
	if d == (offer.Domain{}) {
		return nil
	}
	return &DomainInfo{FaultDomain: &DomainInfo_FaultDomain{Region: &DomainInfo_FaultDomain_RegionInfo{Name: &d.Region},
		Zone: &DomainInfo_FaultDomain_ZoneInfo{Name: &d.Zone}}}
}

// address is host:port in parts; nil if it is no such thing.
func address(hostport string) *Address {
	host, port, err := net.SplitHostPort(hostport)
	n, bad := strconv.ParseUint(port, 10, 16)
	if err != nil || bad != nil {
		return nil
	}
	out := &Address{Hostname: &host, Port: proto.Int32(int32(n))}
	if net.ParseIP(host) != nil {
		out.Ip = &host
	}
	return out
}

// Master describes the master that others reach at address, host:port.
func Master(id, at, version string) *MasterInfo {
	out := &MasterInfo{Id: &id, Ip: proto.Uint32(0), Port: proto.Uint32(0), Pid: proto.String("master@" + at), Version: text(version), Address: address(at),
		Capabilities: MasterCapabilities}
	if a := out.Address; a != nil {
		out.Hostname, out.Port = a.Hostname, proto.Uint32(uint32(a.GetPort()))
		if ip := net.ParseIP(a.GetIp()).To4(); ip != nil { // the first byte is the lowest
			out.Ip = proto.Uint32(uint32(ip[0]) | uint32(ip[1])<<8 | uint32(ip[2])<<16 | uint32(ip[3])<<24)
		}
	}
	return out
}

func writeStatus(s *offer.Status) *TaskStatus {
	out := &TaskStatus{TaskId: &TaskID{Value: proto.String(string(s.TaskID))}, State: TaskState(s.State).Enum(), Source: TaskStatus_Source(s.Source).Enum(),
		AgentId: agent(s.SlaveID), Message: text(s.Message), Data: s.Data, Healthy: s.Healthy, Labels: writeLabels(s.Labels)}
	if n, known := s.Reason.Number(); known {
		out.Reason = TaskStatus_Reason(n).Enum()
	} else if s.Reason != offer.ReasonNone { // one that Mesos has no number for
		out.Message = proto.String((&offer.Refusal{Reason: s.Reason, Message: s.Message}).Error())
	}
	switch { // clients of Mesos decide by these
	case out.Reason != nil:
	case s.State == offer.Error:
		out.Reason = TaskStatus_REASON_TASK_INVALID.Enum()
	case s.State == offer.Failed && s.Exit != nil:
		out.Reason = TaskStatus_REASON_COMMAND_EXECUTOR_FAILED.Enum()
	}
	if out.Message == nil && s.Exit != nil {
		out.Message = proto.String("Command " + s.Exit.String())
	}
	if s.ExecutorID != "" {
		out.ExecutorId = &ExecutorID{Value: proto.String(string(s.ExecutorID))}
	}
	if !s.Time.IsZero() {
		out.Timestamp = proto.Float64(float64(s.Time.UnixMicro()) / 1e6)
	}
	if !s.UUID.IsZero() {
		out.Uuid = s.UUID[:]
	}
	if !s.UnreachableTime.IsZero() {
		out.UnreachableTime = &TimeInfo{Nanoseconds: proto.Int64(s.UnreachableTime.UnixNano())}
	}
	if c := s.Container; c != nil {
		out.ContainerStatus = &ContainerStatus{ContainerId: &ContainerID{Value: &c.ID}}
		if c.PID > 0 {
			out.ContainerStatus.ExecutorPid = proto.Uint32(uint32(c.PID))
		}
	}
	if len(s.Limitation) > 0 {
		out.Limitation = &TaskResourceLimitation{Resources: writeResources(s.Limitation, "", true)}
	}
	if k := s.Check; k != nil {
		out.CheckStatus = writeCheck(k)
	}
	return out
}

// writeCheck tells a result; before there is one, what kind it will be of.
func writeCheck(k *offer.CheckResult) *CheckStatusInfo {
	out := &CheckStatusInfo{Type: CheckInfo_Type(k.Kind).Enum()}
	switch k.Kind {
	case offer.CheckCommand:
		if out.Command = (&CheckStatusInfo_Command{}); k.Known {
			out.Command.ExitCode = proto.Int32(int32(k.ExitCode))
		}
	case offer.CheckHTTP:
		if out.Http = (&CheckStatusInfo_Http{}); k.Known {
			out.Http.StatusCode = proto.Uint32(uint32(k.Status))
		}
	case offer.CheckTCP:
		if out.Tcp = (&CheckStatusInfo_Tcp{}); k.Known {
			out.Tcp.Succeeded = &k.Succeeded
		}
	}
	return out
}

func writeOperationStatus(s *offer.OperationStatus) *OperationStatus {
	out := &OperationStatus{State: OperationState(s.State).Enum(), Message: text(s.Message), AgentId: agent(s.SlaveID)}
	if s.ID != "" {
		out.OperationId = &OperationID{Value: proto.String(string(s.ID))}
	}
	if !s.UUID.IsZero() {
		out.Uuid = &UUID{Value: s.UUID[:]}
	}
	return out
}

// SetAddress adds the IP address of the slave at host:port to the status of a container. A slave
// that advertises a name has none.
func (s *TaskStatus) SetAddress(slave string) {
	ip := address(slave).GetIp()
	if ip == "" || s.GetContainerStatus() == nil {
		return
	}
	protocol := NetworkInfo_IPv4
	if strings.Contains(ip, ":") {
		protocol = NetworkInfo_IPv6
	}
	s.ContainerStatus.NetworkInfos = []*NetworkInfo{{IpAddresses: []*NetworkInfo_IPAddress{{Protocol: &protocol, IpAddress: &ip}}}}
}
