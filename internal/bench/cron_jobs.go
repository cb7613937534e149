package main

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/meros-project/meros/framework/chronos"
)

// addCronJobs adds jobs and waits until all are durable.
func addCronJobs(ctx context.Context, c *chronos.Chronos, n int, schedule string) error {
	var left atomic.Int64
	left.Store(int64(n))
	result := make(chan error, n)
	for i := range n {
		j := chronos.NewJob(fmt.Sprintf("job-%06d", i), "make report")
		j.Schedule = schedule
		c.AddJob(j, func(err error) {
			if err != nil || left.Add(-1) == 0 {
				result <- err
			}
		})
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%d of %d jobs are not added: %w", left.Load(), n, context.Cause(ctx))
	}
}
