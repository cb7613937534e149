package mesosv1

import (
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/meros-project/meros/offer"
)

func durationInfo(d time.Duration) *DurationInfo {
	return &DurationInfo{Nanoseconds: proto.Int64(int64(d))}
}

// writeTask is the inverse of readTask, for a task of a custom executor. Such a task has no network
// and no volumes of its own.
func (s *ExecutorStream) writeTask(t *offer.Task) *TaskInfo {
	out := &TaskInfo{Name: &t.Name, TaskId: &TaskID{Value: proto.String(string(t.ID))}, AgentId: &AgentID{Value: proto.String(string(s.slave))},
		Resources: ResourcesOf(t.Resources, s.Role), Data: t.Data, Command: commandInfo(t.Command), Container: imageContainer(t.Image),
		Labels: writeLabels(t.Labels), Discovery: discoveryInfo(t.Discovery), Check: checkInfo(t.Check), HealthCheck: healthCheckInfo(t.Health)}
	if t.Executor != nil {
		out.Executor = ExecutorInfoOf(t.Executor, s.framework, s.Role)
	}
	if t.Kill.Grace != 0 {
		out.KillPolicy = &KillPolicy{GracePeriod: durationInfo(t.Kill.Duration())}
	}
	if t.MaxCompletion > 0 {
		out.MaxCompletionTime = durationInfo(t.MaxCompletion)
	}
	if len(t.Limits) > 0 {
		out.Limits = map[string]*Value_Scalar{}
	}
	for _, l := range t.Limits {
		out.Limits[l.Name] = writeScalar(l.Amount)
		if l.Amount == offer.NoLimit {
			out.Limits[l.Name].Value = proto.Float64(math.Inf(1))
		}
	}
	return out
}

// ExecutorInfoOf describes an executor of a framework, with its resources in role.
func ExecutorInfoOf(e *offer.Executor, framework offer.FrameworkID, role string) *ExecutorInfo {
	out := &ExecutorInfo{Type: ExecutorInfo_CUSTOM.Enum(), ExecutorId: &ExecutorID{Value: proto.String(string(e.ID))},
		FrameworkId: &FrameworkID{Value: proto.String(string(framework))}, Name: text(e.Name), Data: e.Data, Resources: ResourcesOf(e.Resources, role),
		Command: commandInfo(e.Command), Container: imageContainer(e.Image), Labels: writeLabels(e.Labels)}
	if e.Default {
		out.Type = ExecutorInfo_DEFAULT.Enum()
	}
	if e.ShutdownGrace > 0 {
		out.ShutdownGracePeriod = durationInfo(e.ShutdownGrace)
	}
	return out
}

func commandInfo(c *offer.Command) *CommandInfo {
	if c == nil {
		return nil
	}
	out := &CommandInfo{Value: text(c.Value), Shell: &c.Shell, User: text(c.User), Arguments: c.Arguments}
	if len(c.Environment) > 0 {
		out.Environment = &Environment{}
	}
	for _, v := range c.Environment {
		out.Environment.Variables = append(out.Environment.Variables, &Environment_Variable{Name: &v.Name, Value: &v.Value})
	}
	for _, u := range c.URIs {
		out.Uris = append(out.Uris, &CommandInfo_URI{Value: &u.Value, Executable: &u.Executable, Extract: &u.Extract, Cache: &u.Cache,
			OutputFile: text(u.OutputFile)})
	}
	return out
}

func imageContainer(i *offer.Image) *ContainerInfo {
	if i == nil {
		return nil
	}
	image := &Image{Type: Image_DOCKER.Enum(), Docker: &Image_Docker{Name: &i.Reference}}
	return &ContainerInfo{Type: ContainerInfo_MESOS.Enum(), Mesos: &ContainerInfo_MesosInfo{Image: image}}
}

func discoveryInfo(d *offer.Discovery) *DiscoveryInfo {
	if d == nil {
		return nil
	}
	out := &DiscoveryInfo{Visibility: DiscoveryInfo_Visibility(d.Visibility).Enum(), Name: text(d.Name), Environment: text(d.Environment),
		Location: text(d.Location), Version: text(d.Version), Labels: writeLabels(d.Labels)}
	if len(d.Ports) > 0 {
		out.Ports = &Ports{}
	}
	for _, p := range d.Ports {
		out.Ports.Ports = append(out.Ports.Ports, &Port{Number: proto.Uint32(uint32(p.Number)), Name: text(p.Name), Protocol: text(p.Protocol),
			Labels: writeLabels(p.Labels)})
	}
	return out
}

func inSeconds(d time.Duration) *float64 { return proto.Float64(d.Seconds()) }

func checkInfo(k *offer.Check) *CheckInfo {
	if k == nil {
		return nil
	}
	out := &CheckInfo{Type: CheckInfo_Type(k.Kind).Enum(), DelaySeconds: inSeconds(k.EffectiveDelay()), IntervalSeconds: inSeconds(k.EffectiveInterval()),
		TimeoutSeconds: inSeconds(k.EffectiveTimeout())}
	switch port := proto.Uint32(uint32(k.Port)); k.Kind {
	case offer.CheckCommand:
		out.Command = &CheckInfo_Command{Command: commandInfo(k.Command)}
	case offer.CheckHTTP:
		out.Http = &CheckInfo_Http{Port: port, Path: text(k.Path)}
	case offer.CheckTCP:
		out.Tcp = &CheckInfo_Tcp{Port: port}
	}
	return out
}

func healthCheckInfo(h *offer.HealthCheck) *HealthCheck {
	if h == nil {
		return nil
	}
	out := &HealthCheck{Type: HealthCheck_Type(h.Kind).Enum(), DelaySeconds: inSeconds(h.EffectiveDelay()), IntervalSeconds: inSeconds(h.EffectiveInterval()),
		TimeoutSeconds: inSeconds(h.EffectiveTimeout()), GracePeriodSeconds: inSeconds(h.EffectiveGrace()),
		ConsecutiveFailures: proto.Uint32(uint32(h.EffectiveFailures())), Command: commandInfo(h.Command)}
	switch port := proto.Uint32(uint32(h.Port)); h.Kind {
	case offer.CheckHTTP:
		out.Http = &HealthCheck_HTTPCheckInfo{Port: port, Path: text(h.Path), Scheme: text(h.Scheme)}
	case offer.CheckTCP:
		out.Tcp = &HealthCheck_TCPCheckInfo{Port: port}
	}
	return out
}
