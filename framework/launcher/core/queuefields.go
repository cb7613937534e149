package core

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

const (
	// MaxLimitKey is the longest Limit.Key, in bytes.
	MaxLimitKey = 255
	// MaxArray is how many members an Array may have.
	MaxArray = 500_000

	maxIndex = 1<<31 - 1
	// maxIndexSuffix is the length of the "_" and the index that the ID of a member adds.
	maxIndexSuffix = 11
	maxArrayID     = MaxTaskID - maxIndexSuffix
	maxArraySet    = offer.MaxID - maxIndexSuffix
)

// A Limit restricts the tasks that have the same Key. Tasks at their limit wait, and do not hold up
// other keys. If the tasks of a key disagree, the numbers of the newest one hold.
type Limit struct {
	// Key is any text of 1 to MaxLimitKey bytes, such as "customer:17". Tasks of all names share it.
	Key string
	// Running is how many of the tasks may run at once. Zero means any number.
	Running int
	// Starts is how many attempts may start in any span of time of the length Per. Zero means any
	// number. Resuming a suspended function is no start.
	Starts int
	Per    time.Duration
	// InProgress is how many of the tasks may have begun and not ended. Unlike Running, it counts those
	// that are suspended or back off. The descendants of one that counts do not. Zero means any number.
	InProgress int `json:",omitzero"`
}

// An Array makes a task stand for one member for each index from First to Last. The member of index
// 7 of the task "a" has the ID "a_7", and a command finds "a" in MEROS_ARRAY_ID and "7" in
// MEROS_ARRAY_INDEX. The task ends when all members have, and succeeds if all of them did.
type Array struct {
	First, Last int
	// Step is the distance between two indexes. Zero means 1.
	Step int
	// Parallel is how many members may run at once. Zero means any number.
	Parallel int
	// Indices lists the indexes instead of First, Last and Step, in ascending order and in at most
	// 8 KiB, as in "1,3,10-20:2".
	Indices string `json:",omitempty"`
}

// QueueField is as for a Task.
func (g *Group) QueueField() string { return g.queueFields().QueueField() }

func (g *Group) queueFields() *Task {
	return &Task{After: g.After, AfterAny: g.AfterAny, AfterFailure: g.AfterFailure, Held: g.Held, Start: g.Start,
		Limit: g.Limit, Array: g.Array}
}

func (g *Group) validateQueueFields() error {
	if err := g.queueFields().validateQueueFields("Group"); err != nil || g.Array == nil {
		return err
	}
	tooLong := func(field, value string, most int) error {
		return invalidField(field, quoteShort(value), fmt.Sprintf("must have at most %d bytes for an array", most))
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

// QueueField names the first field that is set and needs a launcher with a store, or returns "".
func (t *Task) QueueField() string {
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

func (t *Task) validateQueueFields(path string) error {
	switch {
	case t.Start.Year() > 2200:
		return invalidField(path+".Start", t.Start.Format(time.DateOnly), "must be in the year 2200 or earlier")
	case t.Heartbeat < 0 || t.Heartbeat > maxTime:
		return invalidField(path+".Heartbeat", t.Heartbeat, "must be from 0 to a year, 0 for none")
	case t.Deadline < 0 || t.Deadline > maxTime:
		return invalidField(path+".Deadline", t.Deadline, "must be from 0 to a year, 0 for none")
	case t.Heartbeat > 0 && t.function() == "":
		return invalidField(path+".Heartbeat", t.Heartbeat, "must be 0 for a task that is no function; use Task.Health")
	}
	if err := envelope.ValidateHeaders(t.Headers); err != nil {
		return invalidField(path+".Headers", "are too large", err.Error())
	}
	if t.Limit != nil {
		if err := t.Limit.validate(path + ".Limit"); err != nil {
			return err
		}
	}
	if t.Array != nil {
		return t.validateArray(path)
	}
	return nil
}

func (l *Limit) validate(path string) error {
	switch {
	case l.Key == "" || len(l.Key) > MaxLimitKey || l.Key[0] == 0:
		return invalidField(path+".Key", quoteShort(l.Key), fmt.Sprintf("must have 1 to %d bytes, of which the first is not zero", MaxLimitKey))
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

func (t *Task) validateArray(path string) error {
	if err := t.Array.validateIndices(path + ".Array"); err != nil {
		return err
	}
	switch a := t.Array; {
	case a.First < 0 || a.First > maxIndex:
		return invalidField(path+".Array.First", a.First, fmt.Sprintf("must be 0 to %d", maxIndex))
	case a.Last < a.First || a.Last > maxIndex:
		return invalidField(path+".Array.Last", a.Last, fmt.Sprintf("must be from First, which is %d, to %d", a.First, maxIndex))
	case a.Step < 0 || a.Step > maxIndex:
		return invalidField(path+".Array.Step", a.Step, fmt.Sprintf("must be 1 to %d, or 0 for 1", maxIndex))
	case a.Len() > MaxArray:
		return invalidField(path+".Array", fmt.Sprintf("of %d", a.Len()), fmt.Sprintf("must have at most %d members; submit several arrays", MaxArray))
	case a.Parallel < 0:
		return invalidField(path+".Array.Parallel", a.Parallel, "must be 1 or more, or 0 for no limit")
	case a.Parallel > 0 && t.Limit != nil:
		return invalidField(path+".Array.Parallel", a.Parallel, "must be 0 together with Limit; set Limit.Running")
	case len(t.Task.ID) > maxArrayID:
		return invalidField(path+".Task.ID", quoteShort(string(t.Task.ID)), fmt.Sprintf("must have at most %d bytes for an array", maxArrayID))
	}
	return nil
}
