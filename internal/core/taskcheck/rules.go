package taskcheck

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// MaxLabels is how many labels a task may have.
const MaxLabels = 256

func invalid(field string, err error) *Fault {
	if err == nil {
		return nil
	}
	return &Fault{Field: field, Reason: offer.ReasonTaskInvalid, Err: err}
}

// checkPlacement has the rules that hold in every scope. A new rule belongs in checkRun.
func (c *Checker) checkPlacement(t *offer.Task, g Group) *Fault {
	return cmp.Or(
		invalid("ID", offer.ValidateID("id", string(t.ID))),
		invalid("Command", checkKind(t, g)),
		invalid("Resources", c.checkResources(t.Resources)),
		invalid("MaxCompletion", checkMaxCompletion(t)),
		invalid("Lease", offercheck.ValidateLease(t.Lease)),
		invalid("Budget", t.Budget.Validate()),
		invalid("Gang", offercheck.ValidateScheduling(&offer.Task{Gang: t.Gang})),
	)
}

// checkRun has the other rules, for a task that has passed checkPlacement. They are calls, not a table
// of functions, which would move each caller's task to the heap. A validator of several fields gets
// one at a time, so that the fault has the right name.
func checkRun(t *offer.Task, g Group) *Fault {
	return cmp.Or(
		needsProcess(processField(t, g)),
		invalid("Priority", offercheck.ValidateScheduling(&offer.Task{Priority: t.Priority})),
		invalid("Resources", checkRevocable(t.Resources)),
		invalid("Resources", checkGPUShare(t.Resources)),
		invalid("Limits", checkLimits(t)),
		invalid("Command.Value", checkProgram(t)),
		invalid("Command.URIs", checkURIs(t.Command)),
		invalid("Executor", checkOwnExecutor(t.Executor)),
		invalid("ShareCgroups", checkShareCgroups(t, g)),
		invalid("Image", offercheck.ValidateImage(t.Image)),
		invalid("Network", offercheck.ValidateContainer(nil, t.Network, nil)),
		invalid("Volumes", offercheck.ValidateContainer(nil, t.Network, t.Volumes)),
		invalid("Hostname", offercheck.ValidateHostname(t.Hostname)),
		invalid("Ports", offercheck.ValidatePorts(t)),
		invalid("Discovery", offercheck.ValidateDiscovery(t)),
		invalid("Streams", offercheck.ValidateStreams(t.Streams)),
		invalid("Secrets", offercheck.ValidateSecrets(t)),
		invalid("Files", offercheck.ValidateFiles(t)),
		invalid("Runner", checkRunner(t)),
		invalid("Principal", t.Principal.Validate()),
		checkProcess(t),
	)
}

func checkRunner(t *offer.Task) error {
	switch {
	case t.Runner == "":
		return nil
	case t.Command == nil:
		return fielderr.New("runner", "is set without a command (allowed: in a command; functions and executors use the slave's own)")
	}
	return offercheck.ValidateRunner(t.Runner)
}

// checkProcess adds one field at a time to a single copy. A copy for each field would make the frame
// so large that every caller's stack had to grow.
func checkProcess(t *offer.Task) *Fault {
	var part offer.Task
	part.Check = t.Check
	check := invalid("Check", offercheck.ValidateChecks(&part))
	part.Health = t.Health
	health := invalid("Health", offercheck.ValidateChecks(&part))
	warning := invalid("Warning", t.Warning.Validate())
	diskIO := invalid("DiskIO", t.DiskIO.Validate())
	part.StopSignal = t.StopSignal
	stopSignal := invalid("StopSignal", offercheck.ValidateProcess(&part))
	part.WorkingDir = t.WorkingDir
	workingDir := invalid("WorkingDir", offercheck.ValidateProcess(&part))
	part.Rlimits = t.Rlimits
	rlimits := invalid("Rlimits", offercheck.ValidateProcess(&part))
	part.Resolver, part.Image = t.Resolver, t.Image
	resolver := invalid("Resolver", offercheck.ValidateProcess(&part))
	return cmp.Or(check, health, warning, diskIO, stopSignal, workingDir, rlimits, resolver)
}

// processField returns a field that is set in a task of a custom executor although it needs a process
// of the task's own, or "". In a group the last three are ignored, as Mesos' frameworks expect.
func processField(t *offer.Task, g Group) string {
	switch {
	case t.Executor == nil && !g.custom():
		return ""
	case t.Lease > 0:
		return "Lease"
	case t.Streams != nil:
		return "Streams"
	case len(t.Ports) > 0:
		return "Ports"
	case t.Network != offer.NetworkHost:
		return "Network"
	case len(t.Volumes) > 0:
		return "Volumes"
	case t.Hostname != "":
		return "Hostname"
	case t.Runner != "":
		return "Runner"
	case t.Principal.Name != "":
		return "Principal"
	case t.Private():
		return "Discovery.Access"
	case t.Files.Transfers() && (g.custom() || len(t.Files.Inputs) > 0): // no function has outputs, warm or not
		return "Files"
	case len(t.Secrets) > 0 && g.custom(): // ValidateSecrets decides for a task's own executor
		return "Secrets"
	case t.Executor == nil:
		return ""
	case t.Image != nil:
		return "Image"
	case t.Resolver != nil:
		return "Resolver"
	case t.DiskIO != offer.DiskIO{}:
		return "DiskIO"
	}
	return ""
}

func needsProcess(field string) *Fault {
	if field == "" {
		return nil
	}
	err := fielderr.New(LowerCase(field), "is set in a task of a custom executor, which uses the executor's (allowed: in a command or a function)")
	return &Fault{Field: field, Reason: offer.ReasonTaskInvalid, Err: err, NeedsProcess: true}
}

// LowerCase returns the path of a field as errors spell it, such as command.value.
func LowerCase(field string) string {
	names := strings.Split(field, ".")
	for i, name := range names {
		rest := strings.TrimLeft(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ")
		names[i] = strings.ToLower(name[:len(name)-len(rest)]) + rest
	}
	return strings.Join(names, ".")
}

// checkKind checks that a task is exactly one of a command, a function and work for an executor.
func checkKind(t *offer.Task, g Group) error {
	kinds := 0
	for _, set := range [...]bool{t.Command != nil, t.Function != "", t.Executor != nil} {
		if set {
			kinds++
		}
	}
	switch {
	case !g.member && kinds != 1:
		return fielderr.New("command", "%d of command, function and executor are set (allowed: exactly one)", kinds)
	case !g.member:
		return nil
	case t.Executor != nil:
		return fielderr.New("executor", "a member of a group cannot have one of its own")
	case !g.custom() && kinds != 1:
		return fielderr.New("command", "%d of command and function are set (allowed: exactly one)", kinds)
	case kinds > 1:
		return fielderr.New("command", "both command and function are set (allowed: at most one)")
	}
	return nil
}

func (c *Checker) checkResources(rs resource.Resources) error {
	if rs.Empty() && c.Scope != Admitted {
		return fielderr.New("resources", "must not be empty (allowed: at least one resource)")
	}
	if rs.Same(c.validResources) {
		return nil
	}
	return rs.Validate(resource.Limits{})
}

func checkRevocable(rs resource.Resources) error {
	for i := 1; i < len(rs); i++ {
		if rs[i].Revocable != rs[i-1].Revocable && rs[i].Name == rs[i-1].Name {
			return fielderr.New("resources", "%s is both revocable and not", rs[i].Name)
		}
	}
	return nil
}

// checkGPUShare keeps a task on one device, so that a sum of shares says whether it fits a slave.
func checkGPUShare(rs resource.Resources) error {
	switch shares := rs.Scalar(resource.GPUShares); {
	case shares == 0:
	case shares != resource.Units(1):
		return fielderr.New("resources", "%s is %v (allowed: 1; for more, ask for gpus)", resource.GPUShares, shares)
	case rs.GPUs() > 0:
		return fielderr.New("resources", "has both gpus and %s (allowed: one of them)", resource.GPUShares)
	}
	return nil
}

func checkLimits(t *offer.Task) error {
	for i, l := range t.Limits {
		var err error
		switch request := t.Resources.Scalar(l.Name); {
		case l.Name != resource.CPUs && l.Name != resource.Mem:
			err = fielderr.Value("name", "%.40q: cannot have a limit (allowed: cpus, mem)", l.Name)
		case l.Amount != offer.NoLimit && l.Amount < request:
			err = fielderr.Value("amount", "%v: is below the request of %s (allowed: at least %v)", l.Amount, l.Name, request)
		case slices.ContainsFunc(t.Limits[:i], func(before offer.Limit) bool { return before.Name == l.Name }):
			err = fielderr.Value("name", "%q: is named twice (allowed: once)", l.Name)
		}
		if err != nil {
			return fielderr.In("limits", i, err)
		}
	}
	return nil
}

func checkMaxCompletion(t *offer.Task) error {
	if t.MaxCompletion < 0 {
		return fielderr.Value("maxCompletion", "%v: must not be negative", t.MaxCompletion)
	}
	return nil
}

func checkProgram(t *offer.Task) error {
	c := t.Command
	if c == nil || t.Image != nil { // an image says what it runs
		return nil
	}
	if c.Value == "" && len(c.Arguments) == 0 {
		return fielderr.New("command.value", "must not be empty (allowed: only with an image or with arguments)")
	}
	return nil
}

func checkURIs(c *offer.Command) error {
	if c == nil {
		return nil
	}
	if err := offer.ValidateURIs(c.URIs); err != nil {
		return fmt.Errorf("command.%w", err)
	}
	return nil
}

func checkShareCgroups(t *offer.Task, g Group) error {
	if t.ShareCgroups && (!g.member || g.custom()) {
		return fielderr.New("shareCgroups", "is set, but the task cannot share (allowed: for members of a group under the built-in executor)")
	}
	return nil
}

func checkLabels(t *offer.Task) *Fault {
	err := offercheck.ValidateLabelSize(t)
	if len(t.Labels) > MaxLabels {
		err = fielderr.New("labels", "%d of them (allowed: at most %d)", len(t.Labels), MaxLabels)
	}
	if err == nil {
		return nil
	}
	return &Fault{Field: "Labels", Reason: offer.ReasonTooLarge, Err: err}
}

func checkOwnExecutor(e *offer.Executor) error {
	if e != nil && e.Default {
		return fielderr.New("executor", "the built-in one runs groups only")
	}
	return Executor(e)
}

// Executor checks the executor of a group, which may be nil.
func Executor(e *offer.Executor) error {
	if e == nil {
		return nil
	}
	if err := offer.ValidateID("executor.id", string(e.ID)); err != nil {
		return err
	}
	err := cmp.Or(
		e.Resources.Validate(resource.Limits{}),
		checkExecutorSettings(e),
		offercheck.ValidateHostname(e.Hostname),
		checkURIs(e.Command),
		offercheck.ValidateContainer(e.Image, e.Network, e.Volumes),
	)
	if err != nil {
		return fielderr.New("executor", "%w", err)
	}
	return nil
}

func checkExecutorSettings(e *offer.Executor) error {
	switch {
	case e.Default && e.Command != nil:
		return errors.New("the built-in one has no command")
	case e.Default && (e.Function != "" || e.IdleTimeout != 0):
		return errors.New("the built-in one has no function and no idle timeout")
	case e.Default && e.EndWithLateTask:
		return errors.New("end with late task: the built-in one ends each task by itself")
	case !e.Default && e.Command == nil && e.Function == "":
		return errors.New("command: must be set")
	case e.Command != nil && e.Function != "":
		return errors.New("both command and function are set (allowed: exactly one)")
	case e.IdleTimeout < 0:
		return fmt.Errorf("idle timeout %v: must not be negative", e.IdleTimeout)
	case e.ShutdownGrace < 0:
		return fmt.Errorf("shutdown grace %v: must not be negative", e.ShutdownGrace)
	}
	return nil
}
