package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer/resource"
)

// This file uses what the last release lacks, and is left out of that release's build.

func init() {
	if edited == "" {
		families["batch"] = defineBatch(cents{ID: 1, Cents: 5})
	} else {
		families["batch"] = defineBatch(plain{ID: 1})
	}
}

// defineBatch returns a workflow that maps a value, and waits for its release under a deadline. Its final
// call returns its own input and the workflow's result.
func defineBatch[T any](value T) family {
	options := task.Options{Warm: true, Resources: resource.Must("cpus:0.01;mem:4")}
	echo := task.Func("batch.echo", func(_ context.Context, in T) (T, error) { return in, nil }).With(options)
	notify := task.Func("batch.notify", func(ctx context.Context, in T) (string, error) {
		result, err := task.Ending[string](ctx)
		return fmt.Sprint(in, " ", result), err
	}).With(options)

	batch := task.Workflow("batch", func(ctx context.Context, seconds int) (string, error) {
		if err := notify.Finally(ctx, "notify", value); err != nil {
			return "", err
		}
		limited, cancel := context.WithTimeout(ctx, time.Duration(seconds)*time.Second)
		defer cancel()
		results, err := echo.Map(ctx, "all", []T{value, value})
		if err != nil {
			return "", err
		}

		_, err = task.WaitSignal[any](limited, "release", "release", 0)
		if errors.Is(err, context.DeadlineExceeded) {
			_, err = task.WaitSignal[any](ctx, "late", "release", 0)
			return fmt.Sprint("late ", results), err
		}
		return fmt.Sprint(results), err
	})
	return family{functions: []task.AnyFunction{echo, notify, batch}}
}
