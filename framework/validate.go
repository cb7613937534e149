package framework

import (
	"errors"
	"fmt"
	"strings"

	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/internal/core/taskcheck"
	"github.com/meros-project/meros/internal/host/unitcheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func validateID(what, id string) error {
	if err := offer.ValidateID(what, id); err != nil {
		return offer.Refuse(offer.ReasonInvalidField, err.Error())
	}
	return nil
}

func validateOffers(call string, offers []offer.OfferID) error {
	if len(offers) == 0 {
		return offer.Refuse(offer.ReasonInvalidOffers, call+": offers is empty (allowed: at least one)")
	}
	seen := make(map[offer.OfferID]bool, len(offers))
	for i, id := range offers {
		if err := validateID(fmt.Sprintf("%s: offers[%d]", call, i), string(id)); err != nil {
			return err
		}
		if seen[id] {
			return offer.Refuse(offer.ReasonInvalidOffers, fmt.Sprintf("%s: offers[%d] %q is named twice", call, i, id))
		}
		seen[id] = true
	}
	return nil
}

// validateOperation checks what can be seen without the offer; the master checks it again with it.
func validateOperation(path string, op *offer.Operation) error {
	bad := func(field, why string) error {
		return offer.Refuse(offer.ReasonInvalidField, path+"."+field+": "+why)
	}
	if op.ID != "" {
		if err := validateID(path+".id", string(op.ID)); err != nil {
			return err
		}
	}
	switch op.Kind {
	case offer.OperationLaunch, offer.OperationLaunchGroup:
		if len(op.Tasks) == 0 {
			return bad("tasks", "is empty (allowed: at least one)")
		}
		seen := make(map[offer.TaskID]bool, len(op.Tasks))
		var checker taskcheck.Checker
		for i := range op.Tasks {
			t := &op.Tasks[i]
			if fault := checker.Task(t, taskcheck.GroupOf(op)); fault != nil {
				return refuseTask(fmt.Sprintf("%s.tasks[%d]", path, i), fault)
			}
			if seen[t.ID] {
				return offer.Refuse(offer.ReasonDuplicateID, fmt.Sprintf("%s.tasks[%d].id %q is named twice", path, i, t.ID))
			}
			seen[t.ID] = true
			if err := offercheck.ValidateSize(t); err != nil {
				return offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("%s.tasks[%d] %q: %v", path, i, t.ID, err))
			}
		}
		if op.Kind == offer.OperationLaunchGroup {
			if err := taskcheck.Executor(op.Executor); err != nil {
				return offer.Refuse(offer.ReasonInvalidField, path+"."+err.Error())
			}
			if n := offercheck.SizeOfOperation(op); n > offer.MaxGroupBytes {
				return offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("%s: the group has %d bytes (allowed: at most %d)", path, n, offer.MaxGroupBytes))
			}
		}
	case offer.OperationReserve, offer.OperationUnreserve, offer.OperationCreate, offer.OperationDestroy,
		offer.OperationGrowVolume, offer.OperationShrinkVolume, offer.OperationDestroyEmpty, offer.OperationRelabel:
		if op.Resources.Empty() {
			return bad("resources", "is empty")
		}
		if err := op.Resources.Validate(resource.Limits{}); err != nil {
			return bad("resources", err.Error())
		}
	default:
		return bad("kind", fmt.Sprintf("%d is not an operation (allowed: LAUNCH, LAUNCH_GROUP, RESERVE, UNRESERVE, CREATE, DESTROY, GROW_VOLUME, SHRINK_VOLUME, DESTROY_EMPTY, RELABEL)", op.Kind))
	}
	return nil
}

// refuseTask returns the refusal for a fault of the task at a path.
func refuseTask(path string, f *taskcheck.Fault) error {
	if f.Reason == offer.ReasonTooLarge {
		return offer.Refuse(f.Reason, path+": "+f.Err.Error())
	}
	field, text := taskcheck.LowerCase(f.Field), f.Err.Error()
	if e, ok := errors.AsType[*fielderr.Error](f.Err); ok {
		text = e.Field + ": " + e.Why.Error()
	} else if !strings.HasPrefix(text, field) {
		text = field + ": " + text
	}
	return offer.Refuse(offer.ReasonInvalidField, path+"."+text)
}

// checkUnits warns of the session's first task with a forgotten unit.
func (s *Session) checkUnits(tasks []offer.Task) {
	for i := 0; i < len(tasks) && !s.warnedUnit.Load(); i++ {
		t := &tasks[i]
		warned := unitcheck.Duration(s.log, "Task.MaxCompletion", t.MaxCompletion) ||
			unitcheck.Duration(s.log, "Task.Kill.Grace", t.Kill.Grace) ||
			unitcheck.Amount(s.log, "mem of Task.Resources", t.Resources.Scalar(resource.Mem), leastMem(t))
		if warned {
			s.warnedUnit.Store(true)
		}
	}
}

// leastMem is the smallest plausible memory of a task. Warm calls that share resources each have a fraction.
func leastMem(t *offer.Task) resource.Scalar {
	if t.Executor == nil {
		return resource.Units(1)
	}
	return resource.Units(1) / resource.Scalar(message.Concurrency(t.Executor.Labels))
}
