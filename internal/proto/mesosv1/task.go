package mesosv1

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// readTask takes a task. Of a group's member, group is the name of what its members share.
func readTask(t *TaskInfo, group string) (out offer.Task, err error) {
	out = offer.Task{ID: offer.TaskID(t.GetTaskId().GetValue()), Name: t.GetName(), SlaveID: offer.SlaveID(t.GetAgentId().GetValue()), Data: t.GetData(),
		Labels: readLabels(t.GetLabels()), Kill: killPolicy(t.GetKillPolicy()), MaxCompletion: time.Duration(t.GetMaxCompletionTime().GetNanoseconds())}
	if out.Resources, err = readResources("resources", t.GetResources()); err != nil {
		return out, err
	}
	for name, v := range t.GetLimits() {
		l := offer.Limit{Name: name, Amount: offer.NoLimit}
		if !math.IsInf(v.GetValue(), 1) {
			if l.Amount, err = readScalar(v.GetValue()); err != nil {
				return out, fmt.Errorf("limits[%.60q]: %w", name, err)
			}
		}
		out.Limits = append(out.Limits, l)
	}
	slices.SortFunc(out.Limits, func(a, b offer.Limit) int { return strings.Compare(a.Name, b.Name) })
	if out.Discovery, err = readDiscovery(t.GetDiscovery()); err != nil {
		return out, err
	}
	if out.Budget, err = readBudget(t.GetLabels()); err != nil {
		return out, err
	}
	if out.Command, err = readCommand("command", t.GetCommand()); err != nil {
		return out, err
	}
	if e := t.GetExecutor(); e != nil {
		if out.Executor, err = readExecutor(e); err != nil {
			return out, err
		}
	}
	c, err := readContainer(t.GetContainer(), group)
	if err != nil {
		return out, err
	}
	out.Image, out.Network, out.Ports, out.Volumes, out.Hostname, out.Streams = c.image, c.network, c.ports, c.volumes, c.hostname, c.streams
	out.ShareCgroups = group != "" && !c.apart && len(out.Limits) == 0
	if err = readChecks(t, &out); err != nil {
		return out, err
	}
	return out, offercheck.ValidateSize(&out)
}

// budgetLabel gives a task a disruption budget, for which Mesos has no field.
const budgetLabel = "MEROS_BUDGET"

func readBudget(labels *Labels) (b offer.Budget, err error) {
	for _, l := range labels.GetLabels() {
		if l.GetKey() != budgetLabel {
			continue
		}
		colon := strings.LastIndexByte(l.GetValue(), ':')
		n, err := strconv.ParseUint(l.GetValue()[colon+1:], 10, 31)
		if colon < 1 || err != nil {
			return b, fmt.Errorf("labels: %s is %.80q (allowed: NAME:MIN_RUNNING, such as web:2)", budgetLabel, l.GetValue())
		}
		b = offer.Budget{Name: l.GetValue()[:colon], MinRunning: int(n)}
	}
	return b, nil
}

// readDiscovery takes how a task is to be found. Its ports are as visible as it is.
func readDiscovery(d *DiscoveryInfo) (*offer.Discovery, error) {
	if d == nil {
		return nil, nil
	}
	out := &offer.Discovery{Visibility: offer.Visibility(d.GetVisibility()), Name: d.GetName(), Environment: d.GetEnvironment(), Location: d.GetLocation(),
		Version: d.GetVersion(), Labels: readLabels(d.GetLabels())}
	for i, p := range d.GetPorts().GetPorts() {
		if p.GetNumber() > math.MaxUint16 {
			return nil, fmt.Errorf("discovery.ports.ports[%d].number %d: is not a valid port (allowed: 0 to %d)", i, p.GetNumber(), math.MaxUint16)
		}
		out.Ports = append(out.Ports, offer.DiscoveryPort{Number: uint16(p.GetNumber()), Name: p.GetName(), Protocol: p.GetProtocol(), Labels: readLabels(p.GetLabels())})
	}
	return out, nil
}

func killPolicy(k *KillPolicy) offer.KillPolicy {
	if k.GetGracePeriod() == nil {
		return offer.KillPolicy{}
	}
	if grace := time.Duration(k.GetGracePeriod().GetNanoseconds()); grace > 0 {
		return offer.KillPolicy{Grace: grace}
	}
	return offer.KillPolicy{Grace: -1}
}

func readCommand(field string, c *CommandInfo) (*offer.Command, error) {
	if c == nil {
		return nil, nil
	}
	out := &offer.Command{Value: c.GetValue(), Shell: c.GetShell(), User: c.GetUser()}
	if out.Shell && out.Value == "" {
		return nil, fmt.Errorf("%s.value: is empty, with shell (allowed: a line for the shell, or shell false for what an image says)", field)
	}
	if !out.Shell {
		out.Arguments = c.GetArguments()
	}
	for i, v := range c.GetEnvironment().GetVariables() {
		if v.GetType() == Environment_Variable_SECRET {
			return nil, fmt.Errorf("%s.environment.variables[%d].type SECRET: secrets in environment variables are not supported (allowed: VALUE, or a volume of type SECRET)", field, i)
		}
		out.Environment = append(out.Environment, offer.Variable{Name: v.GetName(), Value: v.GetValue()})
	}
	for _, u := range c.GetUris() {
		out.URIs = append(out.URIs, offer.URI{Value: u.GetValue(), Executable: u.GetExecutable(), Extract: u.GetExtract() && !u.GetExecutable(), Cache: u.GetCache(),
			OutputFile: u.GetOutputFile()})
	}
	return out, nil
}

// readExecutor takes an executor: DEFAULT is the built-in one, which runs groups.
func readExecutor(e *ExecutorInfo) (*offer.Executor, error) {
	out := &offer.Executor{ID: offer.ExecutorID(e.GetExecutorId().GetValue()), Name: e.GetName(), Data: e.GetData(), Labels: readLabels(e.GetLabels()),
		ShutdownGrace: time.Duration(e.GetShutdownGracePeriod().GetNanoseconds()), Default: e.GetType() == ExecutorInfo_DEFAULT}
	var err error
	if out.Resources, err = readResources("executor.resources", e.GetResources()); err != nil {
		return nil, err
	}
	if out.Command, err = readCommand("executor.command", e.GetCommand()); err != nil {
		return nil, err
	}
	c, err := readContainer(e.GetContainer(), "")
	switch {
	case err != nil:
		return nil, fmt.Errorf("executor.%w", err)
	case out.Default && (c.image != nil || c.network != offer.NetworkHost || len(c.volumes) > 0 || c.hostname != ""):
		return nil, errors.New("executor.container: is set for the built-in executor (allowed: containers of its tasks)")
	case len(c.ports) > 0 || c.streams != nil:
		return nil, errors.New("executor.container: an executor has no port mappings and no terminal")
	}
	out.Image, out.Network, out.Volumes, out.Hostname = c.image, c.network, c.volumes, c.hostname
	return out, nil
}

// readChecks takes check and health check. A time of 0 means 0 there, and the default here.
func readChecks(t *TaskInfo, out *offer.Task) error {
	if c := t.GetCheck(); c != nil {
		k := offer.Check{Kind: offer.CheckKind(c.GetType())}
		command, err := readCommand("check.command.command", c.GetCommand().GetCommand())
		if err != nil {
			return err
		}
		k.Command, k.Port, k.Path = command, port(c.GetHttp().GetPort()+c.GetTcp().GetPort()), c.GetHttp().GetPath()
		if err := times(&k, "check", c.GetDelaySeconds(), c.GetIntervalSeconds(), c.GetTimeoutSeconds()); err != nil {
			return err
		}
		out.Check = &k
	}
	h := t.GetHealthCheck()
	if h == nil {
		return nil
	}
	k := &offer.HealthCheck{Check: offer.Check{Kind: offer.CheckKind(h.GetType())}, Failures: int(min(h.GetConsecutiveFailures(), offer.MaxFailures))}
	if k.Failures == 0 {
		k.Failures = offer.MaxFailures // never
	}
	if k.Kind == 0 { // clients from before the types
		k.Kind = offer.CheckCommand
		if h.GetHttp() != nil {
			k.Kind = offer.CheckHTTP
		}
	}
	var err error
	if k.Command, err = readCommand("health_check.command", h.GetCommand()); err != nil {
		return err
	}
	k.Port, k.Path, k.Scheme = port(h.GetHttp().GetPort()+h.GetTcp().GetPort()), h.GetHttp().GetPath(), h.GetHttp().GetScheme()
	if k.Grace, err = orNone("health_check.grace_period_seconds", h.GetGracePeriodSeconds()); err != nil {
		return err
	}
	out.Health = k
	return times(&k.Check, "health_check", h.GetDelaySeconds(), h.GetIntervalSeconds(), h.GetTimeoutSeconds())
}

// port is a port, or 0 for what is none, which a check refuses.
func port(n uint32) uint16 {
	if n > 65535 {
		return 0
	}
	return uint16(n)
}

func times(k *offer.Check, field string, delay, interval, timeout float64) (err error) {
	if k.Delay, err = orNone(field+".delay_seconds", delay); err != nil {
		return err
	}
	if k.Interval, err = seconds(field+".interval_seconds", interval); err != nil {
		return err
	}
	if k.Timeout, err = seconds(field+".timeout_seconds", timeout); err != nil {
		return err
	}
	k.Interval = max(k.Interval, offer.MinCheckInterval)
	if k.Timeout == 0 { // as long as it takes
		k.Timeout = offer.MaxCheckTimeout
	}
	return nil
}

func orNone(field string, s float64) (time.Duration, error) {
	d, err := seconds(field, s)
	if d == 0 {
		d = -1
	}
	return d, err
}
