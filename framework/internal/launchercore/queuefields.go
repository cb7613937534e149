package launchercore

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/offer"
)

const (
	maxIndex = 1<<31 - 1
	// maxIndexSuffix is the length of the "_" and the index that the ID of a member adds.
	maxIndexSuffix = 11
	maxArrayID     = core.MaxTaskID - maxIndexSuffix
	maxArraySet    = offer.MaxID - maxIndexSuffix
)

// QueueFieldOfGroup is as for a Task.
func QueueFieldOfGroup(g *core.Group) string { return QueueFieldOfTask(queueFieldsOf(g)) }

func queueFieldsOf(g *core.Group) *core.Task {
	return &core.Task{After: g.After, AfterAny: g.AfterAny, AfterFailure: g.AfterFailure, Held: g.Held, Start: g.Start,
		Limit: g.Limit, Array: g.Array}
}

func validateGroupQueueFields(g *core.Group) error {
	if err := validateQueueFields(queueFieldsOf(g), "Group"); err != nil || g.Array == nil {
		return err
	}
	tooLong := func(field, value string, most int) error {
		return invalidField(field, fielderr.Quote(value), fmt.Sprintf("must have at most %d bytes for an array", most))
	}
	if len(g.ID) > maxArrayID {
		return tooLong("Group.ID", g.ID, maxArrayID)
	}
	for i := range g.Tasks {
		switch t := &g.Tasks[i]; {
		case len(t.Task.ID) > maxArrayID:
			return tooLong(fmt.Sprintf("Group.Tasks[%d].Task.ID", i), string(t.Task.ID), maxArrayID)
		case len(t.Set) > maxArraySet:
			return tooLong(fmt.Sprintf("Group.Tasks[%d].Set", i), t.Set, maxArraySet)
		}
	}
	return nil
}

// QueueFieldOfTask names the first field that is set and needs a launcher with a store, or returns "".
func QueueFieldOfTask(t *core.Task) string {
	switch {
	case len(t.After) > 0:
		return "After"
	case len(t.AfterAny) > 0:
		return "AfterAny"
	case len(t.AfterFailure) > 0:
		return "AfterFailure"
	case t.Held:
		return "Held"
	case !t.Start.IsZero():
		return "Start"
	case len(t.Headers) > 0:
		return "Headers"
	case t.Limit != nil:
		return "Limit"
	case t.Heartbeat != 0:
		return "Heartbeat"
	case t.Array != nil:
		return "Array"
	case t.Deadline != 0:
		return "Deadline"
	}
	return ""
}

// NeedsFunction says why a command cannot have a heartbeat.
const NeedsFunction = "must be 0 for a task that is no function"

func validateQueueFields(t *core.Task, path string) error {
	switch {
	case t.Start.Year() > 2200:
		return invalidField(path+".Start", t.Start.Format(time.DateOnly), "must be in the year 2200 or earlier")
	case t.Heartbeat < 0 || t.Heartbeat > maxTime:
		return invalidField(path+".Heartbeat", t.Heartbeat, "must be from 0 to a year, 0 for none")
	case t.Deadline < 0 || t.Deadline > maxTime:
		return invalidField(path+".Deadline", t.Deadline, "must be from 0 to a year, 0 for none")
	case t.Heartbeat > 0 && functionOf(t) == "":
		return invalidField(path+".Heartbeat", t.Heartbeat, NeedsFunction+"; use Task.Health")
	}
	if err := envelope.ValidateHeaders(t.Headers); err != nil {
		return invalidField(path+".Headers", "are too large", err.Error())
	}
	if t.Limit != nil {
		if err := validateLimit(t.Limit, path+".Limit"); err != nil {
			return err
		}
	}
	if t.Array != nil {
		return validateArray(t, path)
	}
	return nil
}

func validateLimit(l *core.Limit, path string) error {
	switch {
	case l.Key == "" || len(l.Key) > core.MaxLimitKey || l.Key[0] == 0:
		return invalidField(path+".Key", fielderr.Quote(l.Key), fmt.Sprintf("must have 1 to %d bytes, of which the first is not zero", core.MaxLimitKey))
	case l.Running < 0:
		return invalidField(path+".Running", l.Running, "must be 1 or more, or 0 for no limit")
	case l.InProgress < 0:
		return invalidField(path+".InProgress", l.InProgress, "must be 1 or more, or 0 for no limit")
	case l.Starts < 0:
		return invalidField(path+".Starts", l.Starts, "must be 1 or more, or 0 for no limit")
	case l.Starts > 0 && (l.Per < time.Millisecond || l.Per > maxTime):
		return invalidField(path+".Per", l.Per, "must be from 1ms to a year when Starts is set")
	case l.Starts == 0 && l.Per != 0:
		return invalidField(path+".Per", l.Per, "must be 0 without Starts")
	case l.Running == 0 && l.Starts == 0 && l.InProgress == 0:
		return invalidField(path+".Running", 0, "must be 1 or more, unless InProgress, or Starts and Per, are set")
	}
	return nil
}

func validateArray(t *core.Task, path string) error {
	if err := validateIndices(t.Array, path+".Array"); err != nil {
		return err
	}
	switch a := t.Array; {
	case a.First < 0 || a.First > maxIndex:
		return invalidField(path+".Array.First", a.First, fmt.Sprintf("must be 0 to %d", maxIndex))
	case a.Last < a.First || a.Last > maxIndex:
		return invalidField(path+".Array.Last", a.Last, fmt.Sprintf("must be from First, which is %d, to %d", a.First, maxIndex))
	case a.Step < 0 || a.Step > maxIndex:
		return invalidField(path+".Array.Step", a.Step, fmt.Sprintf("must be 1 to %d, or 0 for 1", maxIndex))
	case a.Len() > core.MaxArray:
		return invalidField(path+".Array", fmt.Sprintf("of %d", a.Len()), fmt.Sprintf("must have at most %d members; submit several arrays", core.MaxArray))
	case a.Parallel < 0:
		return invalidField(path+".Array.Parallel", a.Parallel, "must be 1 or more, or 0 for no limit")
	case a.Parallel > 0 && t.Limit != nil:
		return invalidField(path+".Array.Parallel", a.Parallel, "must be 0 together with Limit; set Limit.Running")
	case len(t.Task.ID) > maxArrayID:
		return invalidField(path+".Task.ID", fielderr.Quote(string(t.Task.ID)), fmt.Sprintf("must have at most %d bytes for an array", maxArrayID))
	}
	return nil
}
