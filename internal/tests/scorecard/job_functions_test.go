package scorecard

import (
	"context"
	"fmt"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer"
)

func echo(_ context.Context, n int) (int, error) { return n, nil }

// chargeStep is the step of an order that must not start twice.
const chargeStep = "charge"

var (
	resizeFunc    = task.Func("resize", echo)
	stepFunc      = task.Func("stage", echo)
	orderSteps    = []string{"reserve", chargeStep, "ship"}
	orderWorkflow = task.Workflow("order", runOrder)
)

func runOrder(ctx context.Context, n int) (int, error) {
	for _, name := range orderSteps {
		step := stepFunc
		if name == chargeStep {
			step = step.With(task.Options{Retry: noRequeue, Timeout: 5 * time.Minute})
		}
		if _, err := step.Start(ctx, name, n).Wait(); err != nil {
			return 0, err
		}
	}
	return n, nil
}

// functionCalls makes a call of a minute every 15 s, for 40 minutes.
func functionCalls(opts task.Options) func(*jobWorld) {
	return func(w *jobWorld) {
		var request launcher.Request
		for i := range 160 {
			u := w.addUnit(unit{key: fmt.Sprint("call-", i), takes: time.Minute, due: w.begin.Add(time.Duration(i) * 15 * time.Second)})
			t, err := resizeFunc.With(opts).At(u.due).Task(u.key, i)
			require.NoError(w.t, err)
			request.Tasks = append(request.Tasks, t)
		}
		w.submit(request)
	}
}

// orderWorkflows starts an order each minute, for 40 minutes. Each of its steps takes two minutes.
func orderWorkflows(w *jobWorld) {
	w.takes = func(*offer.Task) time.Duration { return 200 * time.Millisecond }

	// controllertest runs only functions of which it has seen a task.
	_, err := stepFunc.Task("", 0)
	require.NoError(w.t, err)
	_, err = orderWorkflow.Task("", 0)
	require.NoError(w.t, err)

	q := w.newQueue()
	for i := range 40 {
		id, due := fmt.Sprint("order-", i), w.begin.Add(time.Duration(i)*time.Minute)
		w.callAhead(func() error { return orderWorkflow.At(due).Submit(w.t.Context(), q.launcher, id, i) })

		var previous []*unit
		for _, name := range orderSteps {
			step := unit{key: id + ":" + name, workflow: id, takes: 2 * time.Minute, due: due, after: previous, once: name == chargeStep}
			previous = []*unit{w.addUnit(step)}
		}
	}
	q.start()
}
