package offercheck

import (
	"fmt"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// ValidateSize checks a task against MaxTaskBytes and MaxLabelBytes.
func ValidateSize(t *offer.Task) error {
	if n := SizeOfTask(t); n > offer.MaxTaskBytes {
		return fmt.Errorf("the task has %d bytes (allowed: at most %d)", n, offer.MaxTaskBytes)
	}
	return ValidateLabelSize(t)
}

// ValidateLabelSize checks name, labels and discovery against MaxLabelBytes.
func ValidateLabelSize(t *offer.Task) error {
	if n := len(t.Name) + sizeOfLabels(t.Labels) + sizeOfDiscovery(t.Discovery); n > offer.MaxLabelBytes {
		return fmt.Errorf("name, labels and discovery have %d bytes (allowed: at most %d)", n, offer.MaxLabelBytes)
	}
	return nil
}

// SizeOfResources estimates resources, see SizeOfTask.
func SizeOfResources(rs resource.Resources) int {
	n := 8
	for i := range rs {
		r := &rs[i]
		n += 96 + len(r.Name) + 24*len(r.Ranges)
		for _, s := range r.Set {
			n += 8 + len(s)
		}
		for _, v := range r.Reservations {
			n += 24 + len(v.Role) + len(v.Principal) + sizeOfLabels(v.Labels)
		}
		if v := r.Volume; v != nil {
			n += 32 + len(v.ID) + len(v.ContainerPath) + len(v.Principal)
		}
	}
	return n
}

func sizeOfLabels(ls []resource.Label) int {
	n := 8
	for _, l := range ls {
		n += 16 + len(l.Key) + len(l.Value)
	}
	return n
}

func sizeOfCommand(cmd *offer.Command) int {
	if cmd == nil {
		return 8
	}
	n := 64 + len(cmd.Value) + len(cmd.User)
	for _, a := range cmd.Arguments {
		n += 8 + len(a)
	}
	for _, v := range cmd.Environment {
		n += 24 + len(v.Name) + len(v.Value)
	}
	for _, name := range cmd.SecretVariables {
		n += 8 + len(name)
	}
	for _, u := range cmd.URIs {
		n += 48 + len(u.Value) + len(u.OutputFile) + len(u.HostRoot)
	}
	return n
}

func sizeOfVolumes(volumes []offer.Volume) int {
	n := 0
	for i := range volumes {
		v := &volumes[i]
		n += 96 + len(v.ContainerPath) + len(v.HostPath) + len(v.HostRoot) + len(v.SandboxPath) + len(v.Shared) + len(v.Persistent) + len(v.Secret) + len(v.Owner)
	}
	return n
}

func sizeOfResolver(r *offer.Resolver) (n int) {
	if r == nil {
		return 0
	}
	for _, h := range r.Hosts {
		n += 16 + len(h.Name) + len(h.Address)
	}
	for _, address := range r.Nameservers {
		n += 8 + len(address)
	}
	return n
}

// sizeOfSecrets counts each ticket before the master has set it.
func sizeOfSecrets(refs []offer.SecretRef) int {
	n := 0
	for i := range refs {
		s := &refs[i]
		n += 256 + len(s.Name) + len(s.Variable) + len(s.Path) + len(s.Owner)
	}
	return n
}

func sizeOfImage(i *offer.Image) int {
	if i == nil {
		return 0
	}
	return 24 + len(i.Reference)
}

// SizeOfExecutor estimates an executor, which may be nil, see SizeOfTask.
func SizeOfExecutor(e *offer.Executor) int {
	if e == nil {
		return 8
	}
	return 128 + len(e.ID) + len(e.Name) + len(e.Function) + len(e.Data) + sizeOfCommand(e.Command) + SizeOfResources(e.Resources) + sizeOfLabels(e.Labels) +
		sizeOfImage(e.Image) + sizeOfVolumes(e.Volumes)
}

// SizeOfOperation estimates an operation with its tasks, see SizeOfTask.
func SizeOfOperation(op *offer.Operation) int {
	n := 64 + len(op.ID) + SizeOfResources(op.Resources) + SizeOfExecutor(op.Executor)
	for _, l := range op.Labels {
		n += 16 + len(l.Key) + len(l.Value)
	}
	for i := range op.Tasks {
		n += SizeOfTask(&op.Tasks[i])
	}
	return n
}

// SizeOfTask returns a generous estimate of a task's encoded size, which MaxTaskBytes and
// MaxGroupBytes limit.
func SizeOfTask(t *offer.Task) int {
	return 256 + len(t.ID) + len(t.Name) + len(t.SlaveID) + len(t.Function) + len(t.Data) + 32*len(t.Limits) + 24*len(t.Ports) +
		SizeOfResources(t.Resources) + sizeOfCommand(t.Command) + SizeOfExecutor(t.Executor) + sizeOfLabels(t.Labels) + sizeOfImage(t.Image) +
		sizeOfChecks(t) + sizeOfVolumes(t.Volumes) + sizeOfDiscovery(t.Discovery) + len(t.Gang) + len(t.Budget.Name) +
		len(t.Runner) + len(t.WorkingDir) + 48*len(t.Rlimits) + sizeOfSecrets(t.Secrets) + sizeOfResolver(t.Resolver) + sizeOfFiles(t.Files) +
		len(t.Principal.Name) + len(t.Principal.Ticket)
}

func sizeOfChecks(t *offer.Task) int {
	n := 0
	if c := t.Check; c != nil {
		n += 96 + len(c.Path) + len(c.Scheme) + sizeOfCommand(c.Command)
	}
	if h := t.Health; h != nil {
		n += 128 + len(h.Path) + len(h.Scheme) + sizeOfCommand(h.Command)
	}
	return n
}

func sizeOfDiscovery(d *offer.Discovery) int {
	if d == nil {
		return 0
	}
	n := 64 + len(d.Name) + len(d.Environment) + len(d.Location) + len(d.Version) + sizeOfLabels(d.Labels)
	for i := range d.Ports {
		p := &d.Ports[i]
		n += 32 + len(p.Name) + len(p.Protocol) + sizeOfLabels(p.Labels)
	}
	return n
}
