package task

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

// MaxMapInputs is how many inputs one call of [Function.Map] takes.
const MaxMapInputs = 100_000

const (
	// groupInfix keeps the IDs of groups apart from those that a loop gives its steps.
	groupInfix = "-map-"
	// maxMapID leaves room for the number of a group.
	maxMapID = envelope.MaxKey - len(groupInfix+"199")
	// groupInputBytes is what the inputs of all groups may take of a report. Larger ones go to the file
	// store. Otherwise the caller would submit a few groups in each attempt, and encode all inputs each time.
	groupInputBytes = 32 << 10
)

// Map calls f for each input, in parallel, and returns the results in the order of the inputs. Like
// [Child.Wait], it returns ErrSuspended until all children of the calling function have ended. If calls of
// f have failed, the error is the *Error of the first. They are retried as children from Start would be,
// and job.Job.Children of the caller counts them by state.
//
// The id has up to 40 of the characters of a child's. Each 500 inputs form a group, which is a child
// with the ID id-map-0, id-map-1 and so on. So the call for in[612] is "CALLER:id-map-1:612", two levels
// below the caller. A group has the caller's cpus and memory while it starts its calls and collects their
// results. Middleware sees it as a call of "meros.map".
//
// The inputs of a group, and likewise its results, may have [MaxStored] bytes of JSON together. Without a
// file store, the limits are [MaxChildInput] and [MaxResult]. The options of f count towards [MaxHeaders].
func (f *Function[In, Out]) Map(ctx context.Context, id string, in []In) ([]Out, error) {
	a := attemptOf(ctx)
	if a == nil {
		return nil, f.wrap(id, errors.New("only a running function can call Map; use Submit or Call elsewhere"))
	}

	groups, err := f.startGroups(ctx, a, id, in)
	if err != nil {
		err = f.wrap(a.childID(id), err)
		a.refuse(err)
		return nil, err
	}

	// An early failure must not end a fan-out whose last children are not submitted yet.
	for _, group := range groups {
		if !a.awaitChild(group.outcome) {
			return nil, ErrSuspended
		}
	}

	results := make([]Out, 0, len(in))
	for _, group := range groups {
		encoded, err := group.wait()
		if err != nil {
			return nil, a.errorOfMember(f.def.name, err)
		}
		for _, data := range encoded {
			out, err := f.decodeMember(a, group, len(results), data)
			if err != nil {
				return nil, err
			}
			results = append(results, out)
		}
	}
	return results, nil
}

// A startedGroup stands for a Child[groupResult]. If the methods of Function named that type, every
// user's package would compile it again.
type startedGroup struct {
	id      string
	outcome *envelope.Outcome
	wait    func() (groupResult, error)
}

func (a *attempt) startGroup(ctx context.Context, key string, input groupInput, start groupStart) (startedGroup, error) {
	starter := mapGroup.redefine()
	starter.def.workflow = a.isWorkflow() // so that the members get the same retries
	starter.group = &start

	child := starter.Start(ctx, key, input)
	if child.err != nil {
		return startedGroup{}, errors.Unwrap(child.err) // without the name of the group's function
	}
	return startedGroup{id: child.id, outcome: child.outcome, wait: child.Wait}, nil
}

func (f *Function[In, Out]) validateMap(a *attempt, id string, inputs int) error {
	switch {
	case len(id) > maxMapID:
		return fmt.Errorf("the ID of Map has %d characters (allowed: at most %d)", len(id), maxMapID)
	case inputs > MaxMapInputs:
		return fmt.Errorf("Map has %d inputs (allowed: at most %d); give each call several items", inputs, MaxMapInputs)
	case len(f.after) > 0:
		return fmt.Errorf("it is to run after %q (allowed: no After for Map); wait in the parent, and then call Map", f.after[0])
	case a.given.Depth+2 > MaxDepth:
		return fmt.Errorf("the caller of Map has %d ancestors (allowed: at most %d); call it nearer the top", a.given.Depth, MaxDepth-2)
	case f.optionsErr != nil:
		return f.optionsErr
	}
	return envelope.ValidateName("the ID of Map", id)
}

func (f *Function[In, Out]) startGroups(ctx context.Context, a *attempt, id string, in []In) ([]startedGroup, error) {
	if err := f.validateMap(a, id, len(in)); err != nil {
		return nil, Permanent(err)
	}
	if run, ok := a.host.(*inlineJob); ok {
		run.inline.define(f.def)
	}
	options, err := json.Marshal(memberOptions{Options: f.options, Start: f.start, Limit: f.limit, Workflow: f.def.workflow})
	if err != nil {
		return nil, Permanent(err)
	}

	count := (len(in) + envelope.MapGroupSize - 1) / envelope.MapGroupSize
	start := groupStart{options: string(options), inlineBytes: groupInputBytes / max(count, 1)}

	var groups []startedGroup
	for inputs := range slices.Chunk(in, envelope.MapGroupSize) {
		key := id + groupInfix + strconv.Itoa(len(groups))
		input, err := f.encodeGroup(len(groups)*envelope.MapGroupSize, inputs, a.checkOfStep(key))
		if err != nil {
			return nil, Permanent(err)
		}
		start.size = len(inputs)
		group, err := a.startGroup(ctx, key, input, start)
		if err != nil {
			return nil, err
		}
		groups = append(groups, group)
	}
	return groups, nil
}

func (f *Function[In, Out]) encodeGroup(first int, inputs []In, check inputCheck) (groupInput, error) {
	g := groupInput{Function: f.def.name, First: first}
	for i := range inputs {
		data, err := f.encodeInput(&inputs[i], check)
		if err != nil {
			return g, fmt.Errorf("input %d: %w", first+i, err)
		}
		g.Inputs = append(g.Inputs, data.input())
		if f.key != nil {
			g.LimitKeys = append(g.LimitKeys, f.key(inputs[i]))
		}
	}
	return g, nil
}

func (f *Function[In, Out]) decodeMember(a *attempt, group startedGroup, index int, data []byte) (Out, error) {
	r := launcher.Result{ID: envelope.ChildID(group.id, 0, strconv.Itoa(index)), State: offer.Finished, Data: data}
	out, err := decodeResult[Out](f.def.name, &r, a.checkStepResult)
	return out, a.checkDecoded(group.outcome.Key, err)
}

// errorOfMember turns the error of a group into that of its member. Passing it on has the same effects.
func (a *attempt) errorOfMember(function string, err error) error {
	group, failed := err.(*Error)
	if !failed {
		return err
	}
	group.Function = function
	m := group.member
	if m == nil { // the group itself was cancelled, or has failed
		return group
	}

	e := &Error{Function: function, ID: m.ID, Text: m.Text, Stack: group.Stack,
		State: offer.State(m.State), Reason: offer.Reason(m.Reason), kind: m.Kind, cause: causes[m.Kind]}
	a.noteFinal(e)
	a.mu.Lock()
	defer a.mu.Unlock()
	if name, restarts := a.family.retriable[group.ID]; restarts {
		a.family.retriable[e.ID] = name
	}
	return e
}
