// Package workflows generates the code of workflows, edits it as a deploy would, and runs it.
package workflows

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// A Kind says what a statement does.
type Kind string

// The kinds of statement.
const (
	Step       Kind = "step"       // a child, whose failure fails the workflow
	Background Kind = "background" // the same, but its result is read at the end
	Fallback   Kind = "fallback"   // a child, and another one after any error of the first
	Sleep      Kind = "sleep"
	Signal     Kind = "signal" // waits for the signal that has the statement's ID as its name
	Race       Kind = "race"   // a child against a timer, and then the child's result
	Cleanup    Kind = "cleanup"
)

// An Edit is a change to one statement.
type Edit string

// The edits. Only the first two let a workflow go on that has stored the statement.
const (
	AddField       Edit = "add-field"
	ChangeOptions  Edit = "change-options"
	ChangeConstant Edit = "change-constant"
	RenameFunction Edit = "rename-function"
	ChangeInput    Edit = "change-input"  // the step's function takes another type
	ChangeResult   Edit = "change-result" // the workflow expects another type
	ChangeWait     Edit = "change-wait"
	Panic          Edit = "panic" // before the statement
)

// Breaks reports whether the edit is incompatible with the original statement.
func (e Edit) Breaks() bool { return e != "" && e != AddField && e != ChangeOptions }

// A Statement is one part of a workflow.
type Statement struct {
	ID   string
	Kind Kind
	Edit Edit
	// Cured says that the code has the correction of the Defect.
	Defect Defect
	Cured  bool
	// Local is for Environment.Options.
	Local bool
}

// HasStep reports whether the statement starts a child, which has the statement's ID.
func (s Statement) HasStep() bool {
	return slices.Contains([]Kind{Step, Background, Fallback, Race}, s.Kind)
}

// SecondID is the ID of the child to which a Fallback turns.
func (s Statement) SecondID() string { return s.ID + "-second" }

// Code is the source of one build.
type Code struct {
	// Name is that of the workflow's function.
	Name       string
	Statements []Statement
}

// Generate returns a workflow of three to seven statements.
func Generate(random *rand.Rand) Code {
	c := Code{Name: "order"}
	for i := range 3 + random.IntN(5) {
		kind := pick(random, Step, Background, Fallback, Fallback, Sleep, Signal, Race, Cleanup)
		c.Statements = append(c.Statements, Statement{ID: fmt.Sprint("s", i), Kind: kind})
	}
	return c
}

// Edited returns a copy in which the workflow is renamed, or one statement is changed.
func (c Code) Edited(random *rand.Rand) Code {
	c.Statements = slices.Clone(c.Statements)
	switch s := &c.Statements[random.IntN(len(c.Statements))]; {
	case random.IntN(8) == 0:
		c.Name += "-renamed"
	case s.HasStep():
		s.Edit = pick(random, AddField, ChangeOptions, ChangeConstant, RenameFunction, ChangeInput, ChangeResult, Panic)
	case s.Kind == Cleanup:
		s.Edit = pick(random, AddField, ChangeInput, RenameFunction, Panic)
	default:
		s.Edit = pick(random, ChangeWait, Panic)
	}
	return c
}

// WithLocalSteps returns a copy in which each step is local or not, at random.
func (c Code) WithLocalSteps(random *rand.Rand) Code {
	c.Statements = slices.Clone(c.Statements)
	for i := range c.Statements {
		s := &c.Statements[i]
		s.Local = s.HasStep() && random.IntN(4) > 0
	}
	return c
}

// Without returns a copy that lacks the i-th statement.
func (c Code) Without(i int) Code {
	c.Statements = slices.Delete(slices.Clone(c.Statements), i, i+1)
	return c
}

// String returns the code in one line.
func (c Code) String() string {
	var parts []string
	for _, s := range c.Statements {
		part := strings.TrimSpace(fmt.Sprint(s.ID, " ", s.Kind, " ", s.Edit, s.Defect))
		if s.Local {
			part += " (local)"
		}
		parts = append(parts, part)
	}
	return c.Name + "{" + strings.Join(parts, "; ") + "}"
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }
