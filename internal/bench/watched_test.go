//go:build integration

package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"io"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
)

// Short calls run one at a time, while 1,000 inputs of 100 kB are submitted at once. The benchmark
// compares their rate with and without a goroutine that counts the jobs, as an open console does.
// The two rates are about equal.
func BenchmarkWatchedBurst(b *testing.B) {
	rates := map[bool]float64{}
	for b.Loop() {
		for _, watched := range []bool{false, true} {
			require.NoError(b, onFreshNode(b.Context(), &report{progress: io.Discard}, func(n *queueNode, _ *report) error {
				rates[watched] += shortCallsInBurst(b, n, watched)
				return nil
			}))
		}
	}
	b.ReportMetric(rates[false]/float64(b.N), "unwatched/s")
	b.ReportMetric(rates[true]/float64(b.N), "watched/s")
}

// shortCallsInBurst returns how many short calls end in each second of the burst.
func shortCallsInBurst(b *testing.B, n *queueNode, watched bool) float64 {
	const shortCalls, largeCalls = 3000, 1000
	short := addition.With(task.Options{Warm: true}).LimitBy(func(operands) string { return "short" }, launcher.Limit{Running: 1})
	require.NoError(b, n.jobs.PauseName(n.ctx, carry.Name()))
	require.NoError(b, n.jobs.PauseName(n.ctx, short.Name()))
	for i := range shortCalls {
		require.NoError(b, short.Submit(n.ctx, n.jobs, backlogID(i), operands{}))
	}
	require.NoError(b, n.jobs.ResumeName(n.ctx, short.Name()))
	_, err := short.Wait(n.ctx, n.jobs, backlogID(0)) // its worker has started
	require.NoError(b, err)

	ctx, stop := context.WithCancel(n.ctx)
	var background sync.WaitGroup
	defer background.Wait()
	defer stop()
	var ended atomic.Int64
	background.Go(func() {
		for i := 1; i < shortCalls; i++ {
			if _, err := short.Wait(ctx, n.jobs, backlogID(i)); err != nil {
				return
			}
			ended.Add(1)
		}
	})
	if watched {
		background.Go(func() {
			for ctx.Err() == nil {
				_, _ = n.jobs.Count(ctx, job.Filter{})
				time.Sleep(25 * time.Millisecond)
			}
		})
	}

	noise := make([]byte, 75_000)
	_, _ = rand.Read(noise)
	in := cargo{Text: base64.StdEncoding.EncodeToString(noise)}
	tasks := make([]launcher.Task, largeCalls)
	for i := range tasks {
		tasks[i], err = carryMany.Task(strconv.Itoa(i), in)
		require.NoError(b, err)
	}

	began, before := time.Now(), ended.Load()
	errs := make([]error, largeCalls)
	var burst sync.WaitGroup
	for i := range tasks {
		burst.Go(func() { errs[i] = n.jobs.Enqueue(ctx, tasks[i]) })
	}
	burst.Wait()
	require.NoError(b, errors.Join(errs...))
	return float64(ended.Load()-before) / time.Since(began).Seconds()
}
