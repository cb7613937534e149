package workflows

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer/resource"
)

// An Environment is what a program acts on.
type Environment struct {
	// Apply enters the effect of a step or a clean-up in a ledger, under its job's ID. It is idempotent.
	Apply func(id string) error
	// Reach is called before each statement, with its index. It may be nil.
	Reach func(call string, statement int)
	// Nap is the length of sleeps and timers.
	Nap  time.Duration
	Warm bool
	// Deadline is that of the workflow. Defaults to none.
	Deadline time.Duration
	// Define makes the workflow's function. Defaults to task.Func.
	Define func(name string, f func(context.Context, int) (Result, error)) *task.Function[int, Result]
	// Options changes those of a statement's step. It may be nil.
	Options func(Statement, *task.Options)
	// Crash ends the process. Only the defect CrashesWorker needs it.
	Crash func()
	// Linger takes SlowTime. It is nil if the cluster runs functions for that long by their names.
	Linger func(context.Context) error
}

// Input is that of a step or a clean-up.
type Input struct {
	Amount int
	Note   string `json:",omitempty"`
}

// A Result has the receipt of each statement with a step, by the statement's ID.
type Result map[string]string

const originalAmount = 10

// A Program is Code that can run.
type Program struct {
	Workflow *task.Function[int, Result]
	// Steps has the other functions, by name, except the one whose input an edit has Retyped.
	Steps   map[string]*task.Function[Input, string]
	Retyped *task.Function[int, string]

	code Code
	env  Environment
}

// Compile makes a program of code.
func Compile(code Code, env Environment) *Program {
	p := &Program{code: code, env: env, Steps: map[string]*task.Function[Input, string]{}}
	if env.Define == nil {
		env.Define = task.Func[int, Result]
	}
	options := p.options(Statement{})
	options.Deadline = env.Deadline
	p.Workflow = env.Define(code.Name, p.run).With(options)

	for _, s := range code.Statements {
		if s.Defect != "" {
			p.compileDefective(s)
			continue
		}
		if s.Edit == ChangeInput {
			apply := func(ctx context.Context, amount int) (string, error) { return p.apply(ctx, Input{Amount: amount}) }
			p.Retyped = task.Func(s.function(), apply).With(p.options(s))
			continue
		}
		p.Steps[s.function()] = task.Func(s.function(), p.apply).With(p.options(s))
	}
	return p
}

func (p *Program) options(s Statement) task.Options {
	o := task.Options{Resources: resource.Must("cpus:0.5;mem:64"), Warm: p.env.Warm}
	if s.Edit == ChangeOptions {
		o.Timeout = time.Hour
	}
	if s.suffers(ShortTimeout) {
		o.Timeout = SlowTime / 10
	}
	if p.env.Options != nil && s.ID != "" {
		p.env.Options(s, &o)
	}
	return o
}

func (s Statement) function() string {
	if s.Edit == RenameFunction {
		return "renamed-" + s.ID
	}
	if s.Defect == ShortTimeout {
		return SlowPrefix + s.ID
	}
	return "do-" + s.ID
}

func (s Statement) input() Input {
	in := Input{Amount: originalAmount}
	switch {
	case s.Edit == ChangeConstant:
		in.Amount++
	case s.suffers(WrongInput):
		in.Amount = -1
	case s.Edit == AddField, s.Defect == MissingField && s.Cured:
		in.Note = "new"
	}
	return in
}

func receipt(id string, amount int) string { return fmt.Sprint(id, " for ", amount) }

func (p *Program) apply(ctx context.Context, in Input) (string, error) {
	return receipt(task.ID(ctx), in.Amount), p.env.Apply(task.ID(ctx))
}

// A step is a child, and the way to read its receipt.
type step struct {
	child task.AnyChild
	wait  func() (string, error)
}

func (p *Program) start(ctx context.Context, s Statement, id string) step {
	if s.Edit == ChangeInput {
		child := p.Retyped.Start(ctx, id, originalAmount)
		return step{child, child.Wait}
	}
	if s.Edit != ChangeResult {
		child := p.Steps[s.function()].Start(ctx, id, s.input())
		return step{child, child.Wait}
	}
	mistyped := task.Func(s.function(), func(context.Context, Input) (int, error) { return 0, errors.ErrUnsupported })
	child := mistyped.With(p.options(s)).Start(ctx, id, s.input())
	return step{child, func() (string, error) {
		number, err := child.Wait()
		return fmt.Sprint(number), err
	}}
}

func (p *Program) run(ctx context.Context, _ int) (_ Result, err error) {
	result := Result{}
	background := map[string]step{}
	for i, s := range p.code.Statements {
		if p.env.Reach != nil {
			p.env.Reach(task.ID(ctx), i)
		}
		if err := p.execute(ctx, s, result, background); err != nil {
			return nil, err
		}
	}
	for _, s := range p.code.Statements {
		if s.Kind != Background {
			continue
		}
		if result[s.ID], err = background[s.ID].wait(); err != nil {
			return nil, err
		}
	}
	return result, nil
}

func (p *Program) execute(ctx context.Context, s Statement, result Result, background map[string]step) (err error) {
	if s.suffers(CrashesWorker) {
		p.env.Crash()
	}
	switch s.Edit {
	case Panic:
		panic("a bug of the new build")
	case ChangeWait:
		_, err = task.WaitFirst(ctx, s.ID, task.Race{Signal: "hurry", Timeout: p.env.Nap})
		return err
	}
	switch s.Kind {
	case Step:
		result[s.ID], err = p.start(ctx, s, s.ID).wait()
	case Background:
		background[s.ID] = p.start(ctx, s, s.ID)
	case Fallback:
		result[s.ID], err = p.start(ctx, s, s.ID).wait()
		if err != nil {
			result[s.ID], err = p.start(ctx, s, s.SecondID()).wait()
		}
	case Race:
		racer := p.start(ctx, s, s.ID)
		_, err = task.WaitFirst(ctx, s.ID, task.Race{Children: []task.AnyChild{racer.child}, Timeout: p.env.Nap})
		if err == nil {
			result[s.ID], err = racer.wait()
		}
	case Sleep:
		err = task.Sleep(ctx, s.ID, p.env.Nap)
	case Signal:
		_, err = task.WaitSignal[bool](ctx, s.ID, s.ID, 0)
	case Cleanup:
		if s.Edit == ChangeInput {
			return p.Retyped.OnFailure(ctx, s.ID, originalAmount)
		}
		err = p.Steps[s.function()].OnFailure(ctx, s.ID, s.input())
	}
	return err
}
