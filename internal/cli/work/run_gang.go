package work

import (
	"slices"
	"strconv"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/host/mpi"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
)

// checkGang refuses the flags that cannot work with --mpi and the other flags for gangs.
func (f *runFlags) checkGang(task *offer.Task) error {
	switch {
	case f.separate && (f.headPort || f.headEnds):
		return cmdutil.BadFlag("independent", "true", "must be false with --head-port and --end-with-head, which are for copies that start together")
	case f.headPort && task.Network != offer.NetworkHost:
		return cmdutil.BadFlag("network", f.network, "must be host with --head-port, so that the ranks reach each other")
	case f.headPort && f.mpi:
		return cmdutil.BadFlag("head-port", "true", "must be false with --mpi, which uses that port itself")
	case !f.mpi:
	case f.separate:
		return cmdutil.BadFlag("independent", "true", "must be false with --mpi, whose ranks start and end together")
	case task.Network != offer.NetworkHost:
		return cmdutil.BadFlag("network", f.network, "must be host with --mpi, so that the ranks reach each other")
	case task.Command.Value == "":
		return cmdutil.BadFlag("mpi", "true", "needs the program after --; the entry point of --image is not used")
	}
	return nil
}

// isGang reports whether the copies start and end together.
func (f *runFlags) isGang() bool { return f.count > 1 && !f.separate }

// single returns spec as the only copy.
func (f *runFlags) single(spec launcher.Task) launcher.Task { return f.copyOf(spec, 0) }

// gang returns the copies of spec as a group, whose members are ID-RANK.
func (f *runFlags) gang(id string, spec launcher.Task) launcher.Group {
	group := launcher.Group{ID: id, Priority: spec.Priority, Preempt: spec.Preempt, EndWithFirst: f.headEnds}
	for rank := range f.count {
		t := f.copyOf(spec, rank)
		t.Task.ID, t.Set, t.Priority, t.Preempt = offer.TaskID(id+"-"+strconv.Itoa(rank)), id, 0, false
		group.Tasks = append(group.Tasks, t)
	}
	return group
}

// copyOf returns the copy of spec that has a rank. The launcher fills in the variables that are left
// empty. Those given with --env take precedence.
func (f *runFlags) copyOf(spec launcher.Task, rank int) launcher.Task {
	command := *spec.Task.Command
	variables := []offer.Variable{{Name: "MEROS_RANK", Value: strconv.Itoa(rank)}, {Name: "MEROS_COUNT", Value: strconv.Itoa(f.count)}}
	if f.count == 1 || f.isGang() {
		variables = append(variables, offer.Variable{Name: core.HostsVariable})
	}
	if f.mpi {
		_, argv := process.Arguments(&command)
		command.Value, command.Shell, command.Arguments = mpi.Program, false, slices.Concat([]string{mpi.Program}, argv)
	}
	if f.mpi && f.isGang() {
		variables = append(variables, offer.Variable{Name: core.LeaderVariable}, offer.Variable{Name: core.KeyVariable})
	}
	if rank == 0 && (f.headPort || f.mpi && f.isGang()) {
		spec.Ports = max(spec.Ports, 1)
	}
	command.Environment = slices.Concat(variables, command.Environment)
	spec.Task.Command = &command
	return spec
}
