package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer/resource"
)

const mailPerRound = 10

// A mailbox is the state of an inbox. It ends when it has read as much as it Expects.
type mailbox struct {
	Expects int
	Read    []int
}

var sorter = task.Func("sorter", func(_ context.Context, n int) (int, error) { return n, nil }).
	With(task.Options{Warm: true, Resources: resource.Must("cpus:0.01;mem:4")})

// inbox returns the payloads of its signals in the order in which it has read them. Each round passes
// them through steps, whose inputs park the call if a replay gets another answer.
var inbox = task.Workflow("inbox", func(ctx context.Context, m mailbox) ([]int, error) {
	var steps []*task.Child[int]
	for i := range mailPerRound {
		mail, err := task.WaitSignal[int](ctx, fmt.Sprint("mail-", i), "mail", 0)
		if err != nil {
			return nil, err
		}
		m.Read = append(m.Read, mail.Payload)
		steps = append(steps, sorter.Start(ctx, fmt.Sprint("sort-", i), mail.Payload))
	}

	for i := range mailPerRound {
		first, err := task.WaitAny(ctx, fmt.Sprint("any-", i), steps...)
		if err != nil {
			return nil, err
		}
		sorted, err := steps[first].Wait()
		if err != nil {
			return nil, err
		}
		sorter.Start(ctx, fmt.Sprint("file-", i), sorted)
		steps = slices.Delete(steps, first, first+1)
	}

	if len(m.Read) < m.Expects {
		return nil, task.Continue(ctx, m)
	}
	return m.Read, nil
})
