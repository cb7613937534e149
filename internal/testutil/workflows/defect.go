package workflows

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/task"
)

// A Defect keeps a statement from succeeding until its cause is removed.
type Defect string

// The defects. A deploy cures the first five. The last two show only during an outage.
const (
	ShortTimeout  Defect = "short-timeout"
	WrongInput    Defect = "wrong-input"
	MissingField  Defect = "missing-field"  // of the step's input
	LargeResult   Defect = "large-result"   // after the step's effect
	CrashesWorker Defect = "crashes-worker" // the workflow does, before the statement
	OnlyDelays    Defect = "only-delays"    // Environment.Options gives the step such a Retry
	BelowFunc     Defect = "below-func"     // the step leaves its work to a child
)

// Defects lists them all.
var Defects = []Defect{ShortTimeout, WrongInput, MissingField, LargeResult, CrashesWorker, OnlyDelays, BelowFunc}

const (
	// SlowPrefix begins the names of the functions that the cluster is to run for SlowTime.
	SlowPrefix = "slow-"
	SlowTime   = 10 * time.Second
	// Bystander is the function of a defective program that no statement calls.
	Bystander = SlowPrefix + "bystander"

	innerStep = "inner"
)

// WithDefect returns a copy that has the defect in one more step, and that step's ID.
func (c Code) WithDefect(random *rand.Rand, defect Defect) (Code, string) {
	s := Statement{ID: "weak", Kind: pick(random, Step, Step, Background, Fallback, Race), Defect: defect}
	c.Statements = slices.Insert(slices.Clone(c.Statements), random.IntN(len(c.Statements)+1), s)
	return c, s.ID
}

// Cured returns a copy in which the defects are corrected.
func (c Code) Cured() Code {
	c.Statements = slices.Clone(c.Statements)
	for i := range c.Statements {
		c.Statements[i].Cured = true
	}
	return c
}

func (s Statement) suffers(defect Defect) bool { return s.Defect == defect && !s.Cured }

// compileDefective defines the step of a statement with a defect.
func (p *Program) compileDefective(s Statement) {
	plain := p.options(Statement{})
	p.Steps[Bystander] = task.Func(Bystander, p.applySlowly).With(plain)
	p.Steps[innerStep] = task.Func(innerStep, func(ctx context.Context, in Input) (string, error) {
		id := strings.TrimSuffix(task.ID(ctx), ":"+innerStep)
		return receipt(id, in.Amount), p.env.Apply(id)
	}).With(plain)

	p.Steps[s.function()] = task.Func(s.function(), func(ctx context.Context, in Input) (string, error) {
		switch {
		case in.Amount < 0, s.Defect == MissingField && in.Note == "":
			return "", errors.New("the other system refuses the input")
		case s.Defect == ShortTimeout:
			return p.applySlowly(ctx, in)
		case s.Defect == BelowFunc:
			return p.Steps[innerStep].Start(ctx, innerStep, in).Wait()
		case s.suffers(LargeResult):
			return strings.Repeat("x", 70<<10), p.env.Apply(task.ID(ctx))
		}
		return p.apply(ctx, in)
	}).With(p.options(s))
}

func (p *Program) applySlowly(ctx context.Context, in Input) (string, error) {
	if p.env.Linger != nil {
		if err := p.env.Linger(ctx); err != nil {
			return "", err
		}
	}
	return p.apply(ctx, in)
}
