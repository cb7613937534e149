package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer/resource"
)

// The type of a value before and after each change.
type (
	plain struct{ ID int }
	cents struct{ ID, Cents int }
	total struct{ ID, Total int }
	cent  struct{ ID, Cent int }
	lang  struct {
		ID   int
		Lang string
	}
	centsAsText struct {
		ID    int
		Cents string
	}
)

// families has the functions of each change, with the types of this build.
var families = func() map[string]family {
	before := cents{ID: 1, Cents: 5}
	if edited == "" {
		return map[string]family{
			"add":      define("add", plain{ID: 1}),
			"add-zero": define("add-zero", plain{ID: 1}),
			"remove":   define("remove", before),
			"rename":   define("rename", before),
			"respell":  define("respell", before),
			"replace":  define("replace", before),
			"retype":   define("retype", before),
		}
	}
	return map[string]family{
		"add":      define("add", lang{ID: 1, Lang: "de"}),
		"add-zero": define("add-zero", lang{ID: 1}),
		"remove":   define("remove", plain{ID: 1}),
		"rename":   define("rename", total{ID: 1, Total: 5}),
		"respell":  define("respell", cent{ID: 1, Cent: 5}),
		"replace":  define("replace", lang{ID: 1, Lang: "de"}),
		"retype":   define("retype", centsAsText{ID: 1, Cents: "5"}),
	}
}()

// A family has a function for each place in which a value meets another build. Its name is that of the
// change and the place. Each returns the value as its build has read it.
type family struct {
	functions []task.AnyFunction
	// tasks makes a call for each place, with the value of this build.
	tasks map[string]func(id string) (launcher.Task, error)
	// result is what a caller of this build reads of a call at the place "result".
	result func(ctx context.Context, jobs *launcher.Launcher, id string) (any, error)
}

func define[T any](change string, value T) family {
	options := task.Options{Warm: true, Resources: resource.Must("cpus:0.01;mem:4")}
	echo := func(_ context.Context, in T) (T, error) { return in, nil }
	awaitRelease := func(ctx context.Context) error {
		_, err := task.WaitSignal[any](ctx, "release", "release", 0)
		return err
	}

	result := task.Func(change+".result", echo).With(options)
	step := task.Workflow(change+".step", func(ctx context.Context, _ int) (T, error) {
		out, err := result.Start(ctx, "make", value).Wait()
		if err != nil {
			return out, err
		}
		return out, awaitRelease(ctx)
	})
	checkpoint := task.Workflow(change+".checkpoint", func(ctx context.Context, _ int) (out T, err error) {
		found, err := task.LoadCheckpoint(ctx, &out)
		if err == nil && !found {
			err = task.SaveCheckpoint(ctx, value)
		}
		if err != nil {
			return out, err
		}
		return out, awaitRelease(ctx)
	})
	signal := task.Workflow(change+".signal", func(ctx context.Context, _ int) (T, error) {
		s, err := task.WaitSignal[T](ctx, "release", "release", 0)
		return s.Payload, err
	})
	call := task.Func(change+".call", echo)
	input := task.Workflow(change+".input", echo)

	return family{
		functions: []task.AnyFunction{result, step, checkpoint, signal, call, input},
		tasks: map[string]func(string) (launcher.Task, error){
			"result":     taskOf(result, value),
			"step":       taskOf(step.With(options), 0),
			"checkpoint": taskOf(checkpoint.With(options), 0),
			"signal":     taskOf(signal.With(options), 0),
			"call":       taskOf(call.With(options), value),
			"input":      taskOf(input.With(options), value),
		},
		result: func(ctx context.Context, jobs *launcher.Launcher, id string) (any, error) {
			return result.Wait(ctx, jobs, id)
		},
	}
}

func taskOf[In, Out any](f *task.Function[In, Out], in In) func(string) (launcher.Task, error) {
	return func(id string) (launcher.Task, error) { return f.Task(id, in) }
}

// handleFields adds the routes by which a test acts as the program of this build.
func handleFields(mux *http.ServeMux, jobs *launcher.Launcher) {
	mux.HandleFunc("POST /fields/{change}/{place}/{id}", func(w http.ResponseWriter, r *http.Request) {
		t, err := families[r.PathValue("change")].tasks[r.PathValue("place")](r.PathValue("id"))
		query := r.URL.Query()
		t.Held = query.Has("held")
		t.Task.Labels = []resource.Label{{Key: "batch", Value: query.Get("batch")}}
		if query.Has("on") {
			t.Constraints = []launcher.Constraint{{Field: "replica", Op: launcher.Is, Value: query.Get("on")}}
		}
		if err == nil {
			err = jobs.Enqueue(r.Context(), t)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	mux.HandleFunc("GET /fields/{change}/result/{id}", func(w http.ResponseWriter, r *http.Request) {
		out, err := families[r.PathValue("change")].result(r.Context(), jobs, r.PathValue("id"))
		switch {
		case errors.Is(err, task.ErrBadResult):
			out = "bad result"
		case err != nil:
			out = err.Error()
		}
		_ = json.NewEncoder(w).Encode(out) // the test sees that it is missing
	})
}
