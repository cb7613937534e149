package task

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/internal/savedcall"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/envelope"
)

// An inlineFinal is a final call that an inlineJob has stored.
type inlineFinal struct {
	id   string
	task launcher.Task
}

// addFinal stores the final call of a report, in place of an earlier round's. It accepts nil.
func (j *inlineJob) addFinal(c *envelope.Child) error {
	if c == nil {
		return nil
	}
	final := inlineFinal{id: c.Key}
	if err := json.Unmarshal(c.Task, &final.task); err != nil {
		return err
	}

	j.given.Finals = append(j.given.Finals, c.Key)
	if i := slices.IndexFunc(j.finals, func(old inlineFinal) bool { return old.id == c.Key }); i >= 0 {
		j.finals[i] = final
		return nil
	}
	if len(j.finals) >= envelope.MaxCleanups {
		return fmt.Errorf("final call %q: the job has too many final calls (allowed: at most %d)", c.Key, envelope.MaxCleanups)
	}
	j.finals = append(j.finals, final)
	return nil
}

func (j *inlineJob) restoreFinals(c *savedcall.Call) {
	for _, final := range c.Finals {
		j.finals = append(j.finals, inlineFinal{id: final.ID, task: savedTask(&final)})
		if final.Round == c.Round {
			j.given.Finals = append(j.given.Finals, final.ID)
		}
	}
}

// runFinals follows the job's end and its clean-ups. It passes over a saved final call whose function the
// code has not named, since it cannot run that.
func (j *inlineJob) runFinals(ctx context.Context, yield yielder) {
	j.ending = new(j.record.outcome(j.given.Job))
	j.ending.Function = j.record.Function
	for _, final := range slices.Backward(j.finals) {
		d := j.inline.defined(final.task.Task.Name)
		if d == nil || j.inline.stopped != nil {
			continue
		}

		id := envelope.ChildID(j.given.Job, j.given.Round, envelope.FinalKey(final.id, 1))
		given := envelope.Attempt{ChecksFields: j.given.ChecksFields, Waived: j.given.Waived}
		if field := d.lackedField(&given, inputOf(&final.task)); field != "" && j.saved != nil {
			_ = j.mismatch(describeLack(fmt.Sprintf("the input of the final call %q", id), field))
			return
		}
		j.inline.call(context.WithoutCancel(ctx), id, final.task, j, yield, nil)
	}
}
