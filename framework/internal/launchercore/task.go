package launchercore

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/internal/core/taskcheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// invalidField returns the refusal for a field whose value is not allowed.
func invalidField(field string, value any, allowed string) *offer.Refusal {
	return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("launcher: %s %v: %s", field, value, allowed))
}

// ValidateGroup checks a group and its members; the error names the field, the value and what is allowed.
func ValidateGroup(g *core.Group, cfg core.Config) error {
	return validateGroup(g, cfg, nil, taskcheck.New)
}

func validateGroup(g *core.Group, cfg core.Config, known map[core.Constraint]*rule, scope taskcheck.Scope) error {
	cfg = configWithDefaults(cfg)
	if err := offer.ValidateID("id", g.ID); err != nil || len(g.ID) > core.MaxTaskID {
		return invalidField("Group.ID", fielderr.Quote(g.ID), fmt.Sprintf("must have 1 to %d bytes without '/', '\\' and control characters, and not be . or ..", core.MaxTaskID))
	}
	if len(g.Tasks) == 0 || len(g.Tasks) > cfg.MaxGroup {
		return invalidField("Group.Tasks", fmt.Sprintf("of %d", len(g.Tasks)), fmt.Sprintf("must have 1 to %d members", cfg.MaxGroup))
	}
	if err := validateOrder("Group", g.Priority, g.Backoff, g.Retry); err != nil {
		return err
	}
	if err := validateGroupQueueFields(g); err != nil {
		return err
	}
	seen := map[offer.TaskID]bool{}
	for i := range g.Tasks {
		t := &g.Tasks[i]
		field := fmt.Sprintf("Group.Tasks[%d]", i)
		switch {
		case t.Priority != 0:
			return invalidField(field+".Priority", t.Priority, "must be 0; set it on the group")
		case t.Preempt:
			return invalidField(field+".Preempt", true, "must be false; set it on the group")
		case t.Borrow:
			return invalidField(field+".Borrow", true, "must be false in a group, whose members would all be lost with one")
		case t.Backoff != "":
			return invalidField(field+".Backoff", fielderr.Quote(t.Backoff), "must be empty; set it on the group")
		case t.Retry != nil:
			return invalidField(field+".Retry", "", "must be nil; set it on the group")
		case len(t.After) > 0:
			return invalidField(field+".After", fmt.Sprintf("of %d", len(t.After)), "must be empty; set Group.After instead")
		case QueueFieldOfTask(t) != "":
			return invalidField(field+"."+QueueFieldOfTask(t), "is set", "must not be set for a member of a group")
		case isResident(t):
			return invalidField(field+".Volumes", fmt.Sprintf("of %d", len(t.Volumes)), "must be empty in a group")
		case seen[t.Task.ID]:
			return invalidField(field+".Task.ID", fielderr.Quote(string(t.Task.ID)), "must not repeat")
		case t.Role != g.Tasks[0].Role:
			return invalidField(field+".Role", fielderr.Quote(t.Role), "must be that of the first member")
		}
		seen[t.Task.ID] = true
		if err := cmp.Or(validateTask(t, field, cfg, known, scope), validateSize(t, field), validateGrowth(t, "Group", g.Retry)); err != nil {
			return err
		}
	}
	return nil
}

// ValidateTask checks a task; the error names the field, the value and what is allowed.
func ValidateTask(t *core.Task, cfg core.Config) error {
	if err := validateTask(t, "Task", configWithDefaults(cfg), nil, taskcheck.New); err != nil {
		return err
	}
	return validateSize(t, "Task")
}

// validateSize checks the size of a task, leaving room for what its placement adds.
func validateSize(t *core.Task, path string) error {
	if n := offercheck.SizeOfTask(&t.Task); n > core.MaxTaskBytes {
		return offer.Refuse(offer.ReasonInvalidField,
			fmt.Sprintf("launcher: %s.Task.Data: the task has %d bytes with all that describes it (allowed: at most %d)", path, n, core.MaxTaskBytes))
	}
	return nil
}

// ValidatePrepared checks a task after Config.Prepare has changed it. It ignores the ID, which for
// a later attempt may be longer than MaxTaskID.
func ValidatePrepared(t offer.Task) error {
	t.ID = "prepared"
	return cmp.Or(validateRun("Task", &t, 0, taskcheck.New), offercheck.ValidateSize(&t))
}

// validateTask checks a task. Constraints that are known are valid.
func validateTask(t *core.Task, path string, cfg core.Config, known map[core.Constraint]*rule, scope taskcheck.Scope) error {
	submitted := &t.Task
	if cfg.Prepared {
		submitted = withoutAdjustable(submitted)
	}
	if err := validateRun(path, submitted, t.Ports, scope); err != nil {
		return err
	}
	switch {
	case t.Role != "" && !hasRole(&cfg, t.Role):
		return invalidField(path+".Role", fielderr.Quote(t.Role), roleRule(&cfg, t.Role))
	case t.Slave != "" && (offer.ValidateID("id", string(t.Slave)) != nil || t.Home != "" && t.Home != t.Slave):
		return invalidField(path+".Slave", fielderr.Quote(string(t.Slave)), "must be the id of a slave, and that of the task's volumes if it has some")
	case t.Policy > core.Pack:
		return invalidField(path+".Policy", uint8(t.Policy), "must be Spread, BestFit or Pack (1 to 3), or 0 for the configured one")
	case t.Attempts < 0 || t.Attempts > 1<<30:
		return invalidField(path+".Attempts", t.Attempts, "must be a number of attempts")
	case t.Ports < 0 || t.Ports > core.MaxPorts:
		return invalidField(path+".Ports", t.Ports, fmt.Sprintf("must be 0 to %d", core.MaxPorts))
	case len(t.Set) > offer.MaxID || strings.HasPrefix(t.Set, "\x00"):
		return invalidField(path+".Set", fielderr.Quote(t.Set), fmt.Sprintf("must have at most %d bytes, of which the first is not zero", offer.MaxID))
	case len(t.Lineage) > core.MaxLineage:
		return invalidField(path+".Lineage", fielderr.Quote(t.Lineage), fmt.Sprintf("must have at most %d bytes", core.MaxLineage))
	case len(t.Constraints) > core.MaxConstraints:
		return invalidField(path+".Constraints", fmt.Sprintf("of %d", len(t.Constraints)), fmt.Sprintf("must be at most %d", core.MaxConstraints))
	}
	if len(t.AcceptedRoles) > core.MaxAcceptedRoles {
		return invalidField(path+".AcceptedRoles", fmt.Sprintf("of %d", len(t.AcceptedRoles)), fmt.Sprintf("must be at most %d", core.MaxAcceptedRoles))
	}
	for i, r := range t.AcceptedRoles {
		if err := resource.ValidateRole(r); err != nil {
			return invalidField(fmt.Sprintf("%s.AcceptedRoles[%d]", path, i), fielderr.Quote(r), "must be a role, or *")
		}
	}
	for i := range t.Constraints {
		if known[t.Constraints[i]] != nil {
			continue
		}
		if err := t.Constraints[i].Validate(); err != nil {
			return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("launcher: %s.Constraints[%d].%s", path, i, err))
		}
	}
	if t.Unreachable != nil {
		if err := validateUnreachable(t.Unreachable, path+".Unreachable"); err != nil {
			return err
		}
	}
	if err := cmp.Or(validatePreferences(t, path, known), validateQueueFields(t, path), validateProcess(t, path),
		validateGrowth(t, path, t.Retry), validateBorrow(t, path, cfg, scope), validateWarm(t, path, scope)); err != nil {
		return err
	}
	if err := validateVolumes(t, path, cfg); err != nil {
		return err
	}
	return validateOrder(path, t.Priority, t.Backoff, t.Retry)
}

// withoutAdjustable returns a copy without the fields that a program may leave incomplete until Prepare
// knows the place. Inlined, the copy would enlarge the stack of every submission.
//
//go:noinline
func withoutAdjustable(task *offer.Task) *offer.Task {
	var zero offer.Task
	t := new(*task)
	t.WorkingDir = zero.WorkingDir
	t.Discovery = zero.Discovery
	t.Labels = zero.Labels
	t.Limits = zero.Limits
	t.Rlimits = zero.Rlimits
	t.DiskIO = zero.DiskIO
	t.StopSignal = zero.StopSignal
	t.Resolver = zero.Resolver
	return t
}

func validateOrder(path string, priority int, backoff string, r *core.Retry) error {
	switch {
	case priority > core.MaxPriority || priority < -core.MaxPriority:
		return invalidField(path+".Priority", priority, fmt.Sprintf("must be %d to %d", -core.MaxPriority, core.MaxPriority))
	case len(backoff) > offer.MaxID || strings.HasPrefix(backoff, "\x00"):
		return invalidField(path+".Backoff", fielderr.Quote(backoff), fmt.Sprintf("must have at most %d bytes, of which the first is not zero", offer.MaxID))
	case r != nil:
		return validateRetry(r, path+".Retry")
	}
	return nil
}

// validateRun checks a task as a session will see it, once it has so many more ports.
func validateRun(path string, t *offer.Task, ports int, scope taskcheck.Scope) error {
	if len(t.ID) > core.MaxTaskID {
		return invalidField(path+".Task.ID", fielderr.Quote(string(t.ID)), fmt.Sprintf("must have 1 to %d bytes", core.MaxTaskID))
	}
	if warmcall.IsSlot(t.ID) && scope == taskcheck.New {
		return invalidField(path+".Task.ID", fielderr.Quote(string(t.ID)), fmt.Sprintf("must not begin with %q", warmcall.SlotPrefix))
	}
	launched := *t
	launched.Priority = 0 // Task.Priority replaces it
	if ports > 0 && scope != taskcheck.Stored {
		addSamplePorts(&launched, ports)
	}
	checker := taskcheck.Checker{Scope: scope}
	fault := checker.Task(&launched, taskcheck.Group{})
	if fault == nil {
		return nil
	}
	return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("launcher: %s.Task.%s%s", path, fault.Field, describeFault(t, fault)))
}

// notInWarmCall follows the name of a field that needs a process of its own.
const notInWarmCall = ": is set in a warm call, which shares its worker's process (allowed: without Options.Warm)"

// validateWarm refuses a new warm call with a field that its worker would ignore.
func validateWarm(t *core.Task, path string, scope taskcheck.Scope) error {
	fields := warmcall.IgnoredFields(&t.Task)
	if len(fields) == 0 || scope == taskcheck.Stored {
		return nil
	}
	return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("launcher: %s.Task.%s%s", path, fields[0], notInWarmCall))
}

// describeFault returns what follows the field's name in a refusal.
func describeFault(t *offer.Task, f *taskcheck.Fault) string {
	if f.NeedsProcess && warmcall.Is(t) { // the submitter has not written its executor
		text := notInWarmCall
		if f.Field == "Volumes" {
			text += "; for a secret, use Secrets"
		}
		return text
	}
	name := taskcheck.LowerCase(f.Field)
	if e, ok := errors.AsType[*fielderr.Error](f.Err); ok && e.Field == name {
		return strings.TrimPrefix(e.Error(), name)
	}
	return ": " + strings.TrimPrefix(f.Err.Error(), name+": ")
}
