package memcluster

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer/resource"
)

// The names of the functions.
const (
	Flow = "flow" // a job with children
	Step = "step" // a job without
)

const (
	signalName = "go"
	// plannedError begins the errors that a Shape asks for.
	plannedError = "planned: "
)

// A Shape describes a top-level job with its descendants. Sizes are in bytes.
type Shape struct {
	Input  int `json:",omitempty"`
	Result int `json:",omitempty"` // of each step
	Error  int `json:",omitempty"` // if not zero, each step fails
	Labels int `json:",omitempty"` // how many, each with a value of its own
	// The job has Depth levels of descendants, and each parent FanOut children.
	Depth, FanOut int `json:",omitempty"`
	// After its children, the job waits for a signal, or sleeps.
	Waits bool          `json:",omitempty"`
	Sleep time.Duration `json:",omitempty"`
	// Concurrency is how many calls a node runs at once.
	Concurrency int
	RandomIDs   bool `json:",omitempty"`
}

type input struct {
	Shape
	Text string
}

var flow, step *task.Function[input, string]

func init() { flow, step = task.Func(Flow, perform), task.Func(Step, perform) }

// Funcs returns the functions that the program must register.
func Funcs() []task.AnyFunction { return []task.AnyFunction{flow, step} }

func (s Shape) function() *task.Function[input, string] {
	f := step
	if s.Depth > 0 {
		f = flow
	}
	return f.With(task.Options{Warm: true, Concurrency: s.Concurrency, Resources: resource.Must("cpus:1;mem:128")})
}

func (s Shape) input() input { return input{s, strings.Repeat("x", s.Input)} }

func (s Shape) id(n int) string {
	if s.RandomIDs {
		return fmt.Sprintf("call-%08x", uint32(n)*2654435761) // an odd factor permutes the numbers
	}
	return fmt.Sprintf("call-%08d", n)
}

func (s Shape) task(n int) (launcher.Task, error) {
	t, err := s.function().Task(s.id(n), s.input())
	for i := range s.Labels {
		t.Task.Labels = append(t.Task.Labels, resource.Label{Key: "label" + strconv.Itoa(i), Value: fmt.Sprintf("%060d", n)})
	}
	return t, err
}

// check fails unless a job of this shape has ended as planned.
func (s Shape) check(result string, err error) error {
	switch {
	case s.Depth > 0:
	case s.Error > 0 && err != nil && strings.Contains(err.Error(), plannedError):
		return nil
	case err == nil && len(result) != s.Result:
		return fmt.Errorf("the result has %d of %d bytes", len(result), s.Result)
	}
	return err
}

func perform(ctx context.Context, in input) (_ string, err error) {
	if len(in.Text) != in.Input {
		return "", fmt.Errorf("the input has %d of %d bytes", len(in.Text), in.Input)
	}
	if in.Depth > 0 {
		err = runChildren(ctx, in.Shape)
	}
	if err == nil && in.Waits {
		_, err = task.WaitSignal[any](ctx, "wait", signalName, 0)
	}
	if err == nil && in.Sleep > 0 {
		err = task.Sleep(ctx, "sleep", in.Sleep)
	}
	switch {
	case err != nil || in.Depth > 0:
		return "", err
	case in.Error > 0:
		return "", task.Permanent(errors.New(plannedError + strings.Repeat("e", in.Error)))
	}
	return strings.Repeat("r", in.Result), nil
}

func runChildren(ctx context.Context, s Shape) error {
	s.Depth--
	s.Waits, s.Sleep = false, 0
	var children []*task.Child[string]
	f, in := s.function(), s.input()
	for i := range s.FanOut {
		children = append(children, f.Start(ctx, strconv.Itoa(i), in))
	}
	for _, child := range children {
		if err := s.check(child.Wait()); err != nil {
			return err
		}
	}
	return nil
}
