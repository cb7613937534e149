package task_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

var (
	sharedWorker = task.Options{Warm: true, Concurrency: 100}
	squareOf     = task.Func("square-of", func(_ context.Context, n int) (int, error) { return n * n, nil }).With(sharedWorker)

	// allSquares returns how many results are in their places.
	allSquares = task.Workflow("all-squares", func(ctx context.Context, n int) (right int, err error) {
		results, err := squareOf.Map(ctx, "all", upTo(n))
		for i, result := range results {
			if result == i*i {
				right++
			}
		}
		return right, err
	})

	// obeyAll describes the error of Map, or else returns the size of all texts.
	obeyAll = task.Workflow("obey-all", func(ctx context.Context, orders []order) (string, error) {
		f := obey.With(task.Options{Warm: true, Retry: &launcher.Retry{}})
		byVerb := func(o order) string { return o.Do }
		replies, err := f.LimitBy(byVerb, launcher.Limit{Running: 5}).Map(task.WithHeader(ctx, "h", "v"), "all", orders)
		if e, failed := errors.AsType[*task.Error](err); failed {
			return fmt.Sprint(e.Function, " ", e.ID, " ", errors.Is(e, task.ErrPanic), " ", strings.Contains(e.Stack, "explode")), nil
		}
		size := 0
		for _, r := range replies {
			size += len(r.Text)
		}
		return fmt.Sprint(size), err
	})
)

func mapFunctions() []task.AnyFunction { return []task.AnyFunction{squareOf, allSquares, obeyAll} }

func upTo(n int) []int {
	numbers := make([]int, n)
	for i := range numbers {
		numbers[i] = i
	}
	return numbers
}

func TestMap_ReturnsResultsInOrder(t *testing.T) {
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, l := start(t)
		right, err := allSquares.With(o).Call(ctx, l, "a", 1001)
		require.NoError(t, err)
		require.Equal(t, 1001, right)

		j, err := l.Inspect(ctx, "a")
		require.NoError(t, err)
		require.Equal(t, map[job.State]int{job.Succeeded: 1001}, j.Children)
		last, err := squareOf.Wait(ctx, l, "a:all-map-2:1000")
		require.NoError(t, err)
		require.Equal(t, 1_000_000, last)
	})
}

func TestMap_ShowsProgressAndReplays(t *testing.T) {
	t.Parallel()
	ctx, l := start(t)
	g := newGate(t)
	large := order{Text: strings.Repeat("x", 2*task.MaxChildInput)}
	require.NoError(t, obeyAll.Submit(ctx, l, "a", []order{large, g.order("hold"), large}))
	_, release := g.arrival()
	for j, err := range l.Watch(ctx, "a") {
		require.NoError(t, err)
		if j.Children[job.Succeeded] == 2 {
			require.Equal(t, map[job.State]int{job.Succeeded: 2, job.Running: 1}, j.Children)
			break
		}
	}

	member, err := l.Inspect(ctx, "a:all-map-0:1")
	require.NoError(t, err)
	require.Equal(t, "obey/hold", member.Limit.Key)
	require.Equal(t, "v", member.Headers["h"])
	require.NotContains(t, fmt.Sprint(member.Headers), "meros-map")

	history, err := l.History(ctx, "a")
	require.NoError(t, err)
	run := &task.Inline{History: history}
	defer run.Close()
	obey.StandIn(run, func(context.Context, order) (reply, error) { return reply{Text: "1"}, nil })
	replayed, err := obeyAll.RunInline(ctx, run, "", nil)
	require.NoError(t, err)
	require.Equal(t, fmt.Sprint(2*len(large.Text)+1), replayed)

	release()
	size, err := obeyAll.Wait(ctx, l, "a")
	require.NoError(t, err)
	require.Equal(t, fmt.Sprint(2*len(large.Text)+len(g.order("").Text)), size)
}

func TestMap_ReturnsTheErrorOfTheFirstFailure(t *testing.T) {
	t.Parallel()
	ctx, l := start(t)
	orders := []order{{}, {Do: "panic"}, {Do: "fail"}}
	const want = "obey a:all-map-0:1 true true"

	got, err := obeyAll.Call(ctx, l, "a", orders)
	require.NoError(t, err)
	require.Equal(t, want, got)
	got, err = obeyAll.RunInline(ctx, nil, "a", orders)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestMap_RetriesLikeChildren(t *testing.T) {
	var runs [3]int
	flaky := task.Func("flaky", func(_ context.Context, i int) (int, error) {
		runs[i]++
		if i == 1 && runs[i] < 3 {
			return 0, errors.New("not yet")
		}
		return i, nil
	})
	fanOut := func(ctx context.Context, _ int) ([]int, error) { return flaky.Map(ctx, "all", upTo(3)) }
	plain := task.Func("plain", fanOut)
	asStep := task.Workflow("outer", func(ctx context.Context, _ int) ([]int, error) { return plain.Start(ctx, "step", 0).Wait() })

	for _, f := range []*task.Function[int, []int]{task.Workflow("workflow", fanOut), asStep} {
		runs = [3]int{}
		results, err := f.RunInline(t.Context(), nil, "", 0)
		require.NoError(t, err, f.Name())
		require.Equal(t, upTo(3), results)
		require.Equal(t, [3]int{1, 3, 1}, runs, f.Name())
	}

	runs = [3]int{}
	_, err := plain.With(task.Options{Retry: &launcher.Retry{Failures: 5}}).RunInline(t.Context(), nil, "a", 0)
	require.ErrorContains(t, err, `call "a:all-map-0:1" of flaky: not yet`)
	require.Equal(t, [3]int{1, 1, 1}, runs)
}

func TestMap_Limits(t *testing.T) {
	for want, call := range map[string]func(context.Context) ([]int, error){
		"100001 inputs (allowed: at most 100000)": func(ctx context.Context) ([]int, error) { return squareOf.Map(ctx, "m", upTo(100_001)) },
		"41 characters (allowed: at most 40)":     func(ctx context.Context) ([]int, error) { return squareOf.Map(ctx, strings.Repeat("x", 41), nil) },
		`the ID of Map is "a b"`:                  func(ctx context.Context) ([]int, error) { return squareOf.Map(ctx, "a b", nil) },
		"no After for Map":                        func(ctx context.Context) ([]int, error) { return squareOf.After("x").Map(ctx, "m", nil) },
		"is started twice": func(ctx context.Context) ([]int, error) {
			squareOf.Start(ctx, "m-map-0", 1)
			return squareOf.Map(ctx, "m", upTo(1))
		},
		"use Function.Map": func(ctx context.Context) ([]int, error) {
			var children []*task.Child[int]
			for i := range task.MaxChildren + 1 {
				children = append(children, squareOf.Start(ctx, fmt.Sprint(i), i))
			}
			return task.WaitAll(children...)
		},
	} {
		f := task.Workflow("f", func(ctx context.Context, _ int) ([]int, error) { return call(ctx) })
		_, err := f.RunInline(t.Context(), nil, "", 0)
		require.ErrorContains(t, err, "would be parked")
		require.ErrorContains(t, err, want)
	}

	none, err := allSquares.RunInline(t.Context(), nil, "", 0)
	require.NoError(t, err)
	require.Zero(t, none)
	_, err = squareOf.Map(t.Context(), "m", nil)
	require.ErrorContains(t, err, "only a running function")
}

// The caller submits all groups in one attempt, however large their inputs are.
func TestMap_NeedsTwoAttempts(t *testing.T) {
	testenv.Integration(t) // slow
	length := task.Func("length", func(_ context.Context, text string) (int, error) { return len(text), nil })
	texts := make([]string, 6000)
	for i := range texts {
		texts[i] = fmt.Sprintf("%x%x", uint64(i+1)*0x9e3779b97f4a7c15, uint64(i+1)*0xc2b2ae3d27d4eb4f)
	}
	f := task.Workflow("f", func(ctx context.Context, _ int) (int, error) {
		lengths, err := length.Map(ctx, "all", texts)
		return len(lengths), err
	})

	var run task.Inline
	defer run.Close()
	n, err := f.RunInline(t.Context(), &run, "a", 0)
	require.NoError(t, err)
	require.Equal(t, len(texts), n)
	require.Equal(t, 2, run.Calls["a"].Attempts)
}

// BenchmarkMap compares Map with as many calls that are enqueued in batches.
// With -benchtime 1x, Map takes about 1.5 times the node's processor time and twice the elapsed time.
// The time for each call is the same with 10,000 and with 100,000 inputs.
func BenchmarkMap(b *testing.B) {
	for _, n := range []int{10_000, task.MaxMapInputs} {
		b.Run(fmt.Sprint("Map/", n), func(b *testing.B) {
			benchmarkCalls(b, n, func(l *launcher.Launcher, id string) {
				right, err := allSquares.With(sharedWorker).Call(b.Context(), l, id, n)
				require.NoError(b, err)
				require.Equal(b, n, right)
			})
		})
		b.Run(fmt.Sprint("Plain/", n), func(b *testing.B) {
			benchmarkCalls(b, n, func(l *launcher.Launcher, id string) { callPlainly(b, l, id, n) })
		})
	}
}

func benchmarkCalls(b *testing.B, n int, call func(l *launcher.Launcher, id string)) {
	c := clustertest.Start(b, clustertest.Config{})
	l, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(b, err)
	lead(b, c, l)
	_, err = squareOf.Call(b.Context(), l, "warm-up", 1)
	require.NoError(b, err)

	before := processorTime(b)
	for i := 0; b.Loop(); i++ {
		call(l, fmt.Sprint("run-", i))
	}
	b.ReportMetric(float64(b.Elapsed()/time.Microsecond)/float64(b.N*n), "µs/call")
	b.ReportMetric(float64((processorTime(b)-before)/time.Microsecond)/float64(b.N*n), "node-cpu-µs/call")
}

// processorTime covers the master, the slave and the launcher, but not the worker.
func processorTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// callPlainly reads the results of one batch while the next one runs.
func callPlainly(b *testing.B, l *launcher.Launcher, id string, n int) {
	const batch = 1000
	for first := 0; first < n+batch; first += batch {
		var tasks []launcher.Task
		for i := first; i < min(first+batch, n); i++ {
			t, err := squareOf.Task(fmt.Sprint(id, "-", i), i)
			require.NoError(b, err)
			tasks = append(tasks, t)
		}
		if len(tasks) > 0 {
			require.NoError(b, l.Enqueue(b.Context(), tasks...))
		}
		for i := max(first-batch, 0); i < first; i++ {
			_, err := squareOf.Wait(b.Context(), l, fmt.Sprint(id, "-", i))
			require.NoError(b, err)
		}
	}
}
