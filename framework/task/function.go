package task

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
)

// Size limits, in bytes of JSON. Pass larger values by reference, such as a path or a URL.
const (
	MaxInput  = 256 << 10
	MaxResult = 60 << 10
)

// A Function is a Go function that slaves can run. It is immutable and safe for concurrent use.
type Function[In, Out any] struct {
	def     *definition
	options Options
	worker  *offer.Executor // nil unless options.Warm
}

// A definition is a function with its types erased. The copies that With makes share it.
type definition struct {
	name string
	run  func(ctx context.Context, input []byte) ([]byte, *failure)
}

// Func defines a function. The name identifies it across machines and releases of the program: 1 to
// 64 ASCII letters, digits, '-', '_' or '.', not beginning with "meros.". In and Out must survive a
// round trip through encoding/json. The context of f ends when the call is killed, and has
// the deadline of Options.Timeout.
//
// Func is meant for package-level variables, and panics if the name is invalid or f is nil.
func Func[In, Out any](name string, f func(ctx context.Context, in In) (Out, error)) *Function[In, Out] {
	if err := validateFunctionName(name); err != nil {
		panic(err)
	}
	if f == nil {
		panic(fmt.Errorf("task: function %q is nil", name))
	}
	run := func(ctx context.Context, input []byte) ([]byte, *failure) {
		var in In
		if err := json.Unmarshal(input, &in); err != nil {
			return nil, failf(kindBadInput, "cannot decode the input as %T: %v; the caller and the slave must use compatible types", in, err)
		}
		out, err := f(ctx, in)
		if err != nil {
			return nil, failf(kindError, "%v", err)
		}
		result, err := json.Marshal(&out)
		if err != nil {
			return nil, failf(kindBadResult, "cannot encode the result as JSON: %v; return a type that encoding/json supports", err)
		}
		if len(result) > MaxResult {
			return nil, failf(kindTooLarge, "the result has %d bytes of JSON (allowed: at most %d); store it elsewhere and return its path or URL",
				len(result), MaxResult)
		}
		return result, nil
	}
	return &Function[In, Out]{def: &definition{name: name, run: run}, options: Options{}.withDefaults()}
}

// Name returns the name that was given to Func.
func (f *Function[In, Out]) Name() string { return f.def.name }

func (f *Function[In, Out]) definition() *definition { return f.def }

// With returns a copy of f whose calls use these options instead of f's. The copy needs no
// registration of its own. Invalid options are reported by each call.
func (f *Function[In, Out]) With(options Options) *Function[In, Out] {
	options = options.withDefaults()
	return &Function[In, Out]{def: f.def, options: options, worker: options.executor()}
}

// Call submits a call and waits for its result. Repeating it with the same ID, input and options
// runs nothing again and returns the same result, for as long as the launcher keeps the record. An
// empty ID stands for a random one.
//
// If ctx ends first, the call is killed and the error wraps ctx's cause. Use Submit and Wait for
// work that must outlive its caller. If the call ends without a result, the error is an *Error.
func (f *Function[In, Out]) Call(ctx context.Context, l *launcher.Launcher, id string, in In) (Out, error) {
	var none Out
	if id == "" {
		id = f.def.name + "-" + rand.Text()
	}
	t, err := f.Task(id, in)
	if err != nil {
		return none, err
	}
	if err := ctx.Err(); err != nil { // nothing was submitted, so an earlier call with this ID goes on
		return none, f.wrap(id, err)
	}
	r, err := l.Do(ctx, t)
	if err != nil {
		if ctx.Err() != nil && errors.Is(err, context.Cause(ctx)) {
			_ = l.Kill(id, nil) // it fails if the call has ended or was never accepted
		}
		return none, f.wrap(id, err)
	}
	return f.Result(r)
}

// Submit returns once the call is stored. The call then runs whatever happens to ctx or to this
// process. Submitting the same ID, input and options again does nothing.
func (f *Function[In, Out]) Submit(ctx context.Context, l *launcher.Launcher, id string, in In) error {
	t, err := f.Task(id, in)
	if err != nil {
		return err
	}
	return f.wrap(id, l.Enqueue(ctx, t))
}

// Wait returns the result of a call of f that was submitted on any node. If ctx ends first, the call
// goes on. If the call ends without a result, the error is an *Error.
func (f *Function[In, Out]) Wait(ctx context.Context, l *launcher.Launcher, id string) (Out, error) {
	r, err := l.Wait(ctx, id)
	if err != nil {
		var none Out
		return none, f.wrap(id, err)
	}
	return f.Result(r)
}

// Task returns a call as a task for the launcher, to which you can add dependencies, a role or
// constraints, or which you can put in a group. Decode its outcome with Wait or Result.
func (f *Function[In, Out]) Task(id string, in In) (launcher.Task, error) {
	o := &f.options
	if err := o.Validate(); err != nil {
		return launcher.Task{}, err
	}
	input, err := json.Marshal(&in)
	if err != nil {
		return launcher.Task{}, f.wrap(id, fmt.Errorf("%w: cannot encode it as JSON: %w", ErrBadInput, err))
	}
	if len(input) > MaxInput {
		return launcher.Task{}, f.wrap(id, fmt.Errorf("%w: it has %d bytes of JSON (allowed: at most %d); store it elsewhere and pass its path or URL",
			ErrBadInput, len(input), MaxInput))
	}
	t := launcher.Task{
		Task:     offer.Task{ID: offer.TaskID(id), Name: f.def.name, Resources: o.Resources, Limits: o.Limits, MaxCompletion: o.Timeout},
		Priority: o.Priority,
		Retry:    o.Retry,
	}
	if o.Warm {
		// A task cannot have both a Function and an Executor, so the name travels with the input.
		t.Task.Executor, t.Task.Data = f.worker, warmcall.Join(f.def.name, input)
	} else {
		t.Task.Function, t.Task.Data, t.Task.Secrets = f.def.name, input, o.Secrets
	}
	return t, nil
}

// Result decodes what the launcher has recorded for a call of f. If the call has ended without a
// result, the error is an *Error.
func (f *Function[In, Out]) Result(r launcher.Result) (Out, error) {
	var out, none Out
	switch {
	case !r.Done:
		return none, f.wrap(r.ID, errors.New("it has not ended; use Wait"))
	case r.State != offer.Finished:
		return none, newError(f.def.name, &r, decodeFailure(&r))
	}
	if err := json.Unmarshal(r.Data, &out); err != nil {
		return none, newError(f.def.name, &r, failf(kindBadResult,
			"cannot decode the result as %T: %v; the ID must be that of a call of this function, with compatible types", out, err))
	}
	return out, nil
}

func (f *Function[In, Out]) wrap(id string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("task: call %q of %s: %w", id, f.def.name, err)
}
