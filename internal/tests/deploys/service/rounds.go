//go:build rounds

package main

import (
	"context"

	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer/resource"
)

var small = task.Options{Resources: resource.Must("cpus:0.5;mem:64"), Warm: true}

var bill = task.Func("bill", func(ctx context.Context, month int) (int, error) {
	return month, apply(task.ID(ctx))
}).With(small)

// subscription bills a month in each round, and then waits for an approval.
var subscription = task.Workflow("subscription", func(ctx context.Context, month int) (int, error) {
	if _, err := bill.Start(ctx, "bill", month).Wait(); err != nil {
		return 0, err
	}
	if _, err := task.WaitSignal[bool](ctx, "approval", "approval", 0); err != nil {
		return 0, err
	}
	return 0, task.Continue(ctx, month+1)
}).With(small)

func init() { tagged = append(tagged, subscription, bill) }
