package main

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/framework/controller"
)

const benchLoad = controller.Value[int64]("load")

// feedValues gives each of the first objects a new value every second, until stop is called. That
// returns how many were stored in a second.
func feedValues(ctx context.Context, c *sizeController, objects int) (stop func() (float64, error)) {
	ctx, cancel := context.WithCancelCause(ctx)
	var feeders sync.WaitGroup
	var stored atomic.Int64
	began := time.Now()
	for i := range objects {
		feeders.Go(func() {
			for due := began.Add(time.Second * time.Duration(i) / time.Duration(objects)); ; due = due.Add(time.Second) {
				select {
				case <-time.After(time.Until(due)):
				case <-ctx.Done():
					return
				}
				if err := benchLoad.Set(ctx, c, strconv.Itoa(i), due.Unix()); err != nil {
					cancel(err)
					return
				}
				stored.Add(1)
				due = due.Add(time.Since(due).Truncate(time.Second)) // a poller skips the seconds that it has missed
			}
		})
	}
	return func() (float64, error) {
		err := context.Cause(ctx)
		cancel(nil)
		feeders.Wait()
		return float64(stored.Load()) / time.Since(began).Seconds(), err
	}
}

// measureUnderValues times changes of the last objects while the first get values. It returns the
// median time until a new task runs.
func (b *controllerRun) measureUnderValues(ctx context.Context, c *sizeController, few, many int, warmUp time.Duration) (time.Duration, error) {
	stop := feedValues(ctx, c, min(b.fed, many))
	select {
	case <-time.After(warmUp):
	case <-ctx.Done():
	}
	launch, ready, err := b.resize(ctx, c, many-few, many, tasksPerObject+2, 1)
	rate, feedErr := stop()
	b.report.set("values_per_s", rate)
	b.report.set("values_launch_p50_ms", milliseconds(launch))
	return ready, errors.Join(err, feedErr)
}
