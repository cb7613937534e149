package task_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

type order struct {
	Do   string
	Text string
	Size int
}

type reply struct {
	Text    string
	PID     int
	Attempt offer.TaskID
}

var obey = task.Func("obey", obeyOrder)

func obeyOrder(ctx context.Context, in order) (reply, error) {
	out := reply{Text: in.Text, PID: os.Getpid(), Attempt: task.Attempt(ctx)}
	switch in.Do {
	case "fail":
		return out, errors.New(in.Text + strings.Repeat("\x01", in.Size))
	case "fail once":
		if !strings.HasSuffix(string(out.Attempt), ".2") {
			return out, errors.New("not yet")
		}
	case "panic":
		explode(in.Text)
	case "goexit":
		runtime.Goexit()
	case "exit":
		os.Exit(in.Size)
	case "poison":
		go explode(in.Text)
		<-ctx.Done()
	case "deadline":
		_, has := ctx.Deadline()
		<-ctx.Done()
		return out, os.WriteFile(in.Text, fmt.Append(nil, has, " ", ctx.Err()), 0o644)
	case "eat":
		out.Text = strings.Repeat("x", in.Size)[:1]
	case "print":
		fmt.Print(strings.Repeat(in.Text, in.Size))
	case "grow":
		out.Text = strings.Repeat("x", in.Size)
	case "cause": // as "hold", but it writes why it was stopped
		conn, err := net.Dial("tcp", in.Text)
		if err != nil {
			return out, err
		}
		defer conn.Close()
		<-ctx.Done()
		cause := context.Cause(ctx)
		fmt.Fprint(conn, errors.Is(cause, context.Canceled), errors.Is(cause, task.ErrKilled), errors.Is(cause, task.ErrHung))
		return out, cause
	case "hold", "hang":
		// Reports to the test at the address in Text, and returns when the test hangs up.
		conn, err := net.Dial("tcp", in.Text)
		if err != nil {
			return out, err
		}
		defer conn.Close()
		if in.Do == "hold" {
			defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
		}
		_ = json.NewEncoder(conn).Encode(out)
		_, _ = conn.Read(make([]byte, 1))
		return out, ctx.Err()
	}
	return out, nil
}

func explode(text string) { panic(text) }

var unencodable = task.Func("unencodable", func(context.Context, int) (chan int, error) { return make(chan int), nil })

func TestMain(m *testing.M) {
	functions := append(featureFunctions(), obey, unencodable, shout, shoutInChild, repeat, fields, otherFields, redeployed, wordCount, release, totalWords, copyRows,
		journey, journeyLeg, configured, localChain, bill, subscription, chargeFee, refundFee, countdown)
	functions = append(functions, mapFunctions()...)
	functions = append(functions, impatient, noted, noteEnding)
	task.Use(pathMiddleware)
	if isNewRelease() {
		functions = append(functions, added)
	}
	funcs := task.Funcs(functions...)
	funcs["plain"] = func(_ context.Context, t slave.FuncTask) error { return t.SetResult(t.Data) }
	slave.Supervise(funcs)
	if os.Getenv(workerDir) != "" {
		runWorkerNode()
	}
	os.Exit(m.Run())
}

// startLauncher runs a durable launcher until stop is called or the test ends.
func startLauncher(t *testing.T, c *clustertest.Cluster) (l *launcher.Launcher, stop func()) {
	l, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	return l, lead(t, c, l)
}

// lead runs a launcher, which leads once no other instance does.
func lead(t testing.TB, c *clustertest.Cluster, l *launcher.Launcher) (stop func()) {
	cfg := c.Framework("functions")
	cfg.StandBy = true
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- l.Run(ctx, cfg) }()
	stop = sync.OnceFunc(func() {
		cancel()
		require.NoError(t, <-ended)
	})
	t.Cleanup(stop)
	return stop
}

func start(t *testing.T) (context.Context, *launcher.Launcher) {
	l, _ := startLauncher(t, clustertest.Start(t, clustertest.Config{}))
	return deadline(t), l
}

func deadline(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testenv.Timeout)
	t.Cleanup(cancel)
	return ctx
}

// inBothModes runs a test with a process per call, and with a warm worker.
func inBothModes(t *testing.T, test func(t *testing.T, o task.Options)) {
	t.Parallel()
	for name, warm := range map[string]bool{"Process": false, "Warm": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, task.Options{Warm: warm})
		})
	}
}

// A gate holds calls until the test lets them go.
type gate struct {
	t  *testing.T
	ln *net.TCPListener
}

func newGate(t *testing.T) *gate {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	return &gate{t, ln}
}

func (g *gate) order(do string) order { return order{Do: do, Text: g.ln.Addr().String()} }

// arrival waits until a call is running.
func (g *gate) arrival() (who reply, release func()) {
	require.NoError(g.t, g.ln.SetDeadline(time.Now().Add(testenv.Timeout)))
	conn, err := g.ln.Accept()
	require.NoError(g.t, err)
	release = func() { _ = conn.Close() }
	g.t.Cleanup(release)
	line, err := bufio.NewReader(conn).ReadBytes('\n')
	require.NoError(g.t, err)
	require.NoError(g.t, json.Unmarshal(line, &who))
	return who, release
}

func awaitExit(t *testing.T, pid int) {
	testenv.Eventually(t, fmt.Sprint("the end of process ", pid), func() bool { return syscall.Kill(pid, 0) == syscall.ESRCH })
}

func TestCallReturnsResult(t *testing.T) {
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, l := start(t)
		f := obey.With(o)
		first, err := f.Call(ctx, l, "a", order{Text: "grüß\n<dich>"})
		require.NoError(t, err)
		require.Equal(t, reply{Text: "grüß\n<dich>", PID: first.PID, Attempt: "a"}, first)
		require.NotEqual(t, os.Getpid(), first.PID)

		again, err := f.Call(ctx, l, "a", order{Text: "grüß\n<dich>"})
		require.NoError(t, err)
		require.Equal(t, first, again)
		_, err = f.Call(ctx, l, "a", order{Text: "other"})
		require.ErrorIs(t, err, launcher.ErrIDReused)

		large, err := f.Call(ctx, l, "", order{Do: "grow", Size: task.MaxResult - 100, Text: strings.Repeat("y", task.MaxInput-100)})
		require.NoError(t, err)
		require.Len(t, large.Text, task.MaxResult-100)
		require.Equal(t, o.Warm, large.PID == first.PID, "only warm calls share a process")

		o.Retry = &launcher.Retry{Failures: 1, First: time.Millisecond}
		retried, err := obey.With(o).Call(ctx, l, "b", order{Do: "fail once"})
		require.NoError(t, err)
		require.EqualValues(t, "b.2", retried.Attempt)
	})
}

func TestCallReportsFailures(t *testing.T) {
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, l := start(t)
		failure := func(err error, cause error, text string) *task.Error {
			t.Helper()
			var e *task.Error
			require.ErrorAs(t, err, &e)
			require.Equal(t, cause, e.Unwrap(), e.Text)
			require.Contains(t, e.Text, text)
			require.Equal(t, offer.Failed, e.State)
			return e
		}
		call := func(in order) error { _, err := obey.With(o).Call(ctx, l, "", in); return err }

		_, err := obey.With(o).Call(ctx, l, "a", order{Do: "fail", Text: "no such picture"})
		require.EqualError(t, failure(err, nil, ""), `task: call "a" of obey: no such picture`)
		failure(call(order{Do: "fail", Size: 1 << 20}), nil, "[truncated]")
		e := failure(call(order{Do: "panic", Text: "boom"}), task.ErrPanic, "panic: boom")
		require.Contains(t, e.Stack, "task_test.explode")
		failure(call(order{Do: "goexit"}), nil, "runtime.Goexit")
		failure(call(order{Do: "grow", Size: task.MaxStored}), task.ErrResultTooLarge, "(allowed: at most 67108864); use a task.File")
		_, err = unencodable.With(o).Call(ctx, l, "", 0)
		failure(err, task.ErrBadResult, "chan int")
		quick := o
		quick.Retry = &launcher.Retry{First: time.Millisecond}
		_, err = task.Func("absent", obeyNothing[int]).With(quick).Call(ctx, l, "", 0)
		failure(err, task.ErrUnknownFunction, "add it to task.Funcs")
		_, err = task.Func("obey", obeyNothing[string]).With(o).Call(ctx, l, "", "text")
		failure(err, task.ErrBadInput, "cannot decode the input as task_test.order")
		failure(call(order{Do: "exit", Size: 3}), task.ErrCrashed, "exited with status 3")
	})
}

func obeyNothing[In any](context.Context, In) (reply, error) { return reply{}, nil }

func TestCallIsKilled(t *testing.T) {
	testenv.Integration(t) // slow
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, l := start(t)
		g, f := newGate(t), obey.With(o)
		calling, cancel := context.WithCancelCause(ctx)
		bored := errors.New("bored")
		returned := make(chan error, 1)
		go func() { _, err := f.Call(calling, l, "a", g.order("hold")); returned <- err }()
		g.arrival()
		cancel(bored)
		require.ErrorIs(t, <-returned, bored)
		await(ctx, t, l, "a", in(job.Cancelled)) // a Wait that came first would keep the call alive
		_, err := f.Wait(ctx, l, "a")
		require.ErrorIs(t, err, task.ErrKilled)

		// Giving up in Wait leaves the call running.
		require.NoError(t, f.Submit(ctx, l, "b", g.order("hold")))
		_, release := g.arrival()
		_, err = f.Wait(calling, l, "b")
		require.ErrorIs(t, err, bored)
		release()
		_, err = f.Wait(ctx, l, "b")
		require.NoError(t, err)

		o.Timeout = 50 * time.Millisecond
		_, err = obey.With(o).Call(ctx, l, "c", g.order("hold"))
		require.ErrorIs(t, err, task.ErrTimeout)
	})
}

// A call ends while its launcher, the master and the slave are all down. Its result still arrives,
// from the first attempt.
func TestResultSurvivesRestart(t *testing.T) {
	testenv.Integration(t) // a new master waits 10 s for the old launcher
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, c := deadline(t), clustertest.Start(t, clustertest.Config{Configure: func(_ int, cfg *meros.Config) {
			cfg.Slave.ExecutorReregistrationTimeout = testenv.Timeout // a busy machine must not cost the worker its life
		}})
		l, stop := startLauncher(t, c)
		g, f := newGate(t), obey.With(o)
		require.NoError(t, f.Submit(ctx, l, "a", g.order("hold")))
		who, release := g.arrival()
		stop()
		c.Kill(0)
		release()
		c.Restart(0)
		l, _ = startLauncher(t, c)
		out, err := f.Wait(ctx, l, "a")
		require.NoError(t, err)
		require.Equal(t, who, out)
	})
}

func TestWorkerEndsWhenIdle(t *testing.T) {
	t.Parallel()
	ctx, l := start(t)
	f := obey.With(task.Options{Warm: true, IdleTimeout: 20 * time.Millisecond})
	first, err := f.Call(ctx, l, "a", order{})
	require.NoError(t, err)
	awaitExit(t, first.PID)
	second, err := f.Call(ctx, l, "b", order{})
	require.NoError(t, err)
	require.NotEqual(t, first.PID, second.PID)
}

func TestWorkerEndsIfCallIgnoresKill(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Configure: func(_ int, cfg *meros.Config) { cfg.Slave.ExecutorShutdownGrace = time.Millisecond }})
	l, _ := startLauncher(t, c)
	ctx, g, f := deadline(t), newGate(t), obey.With(task.Options{Warm: true})
	call, err := f.Task("a", g.order("hang"))
	require.NoError(t, err)
	call.Task.Kill.Grace = time.Millisecond
	require.NoError(t, l.Enqueue(ctx, call))
	who, _ := g.arrival()
	require.NoError(t, l.Cancel(ctx, "a"))
	_, err = f.Wait(ctx, l, "a")
	require.ErrorIs(t, err, task.ErrKilled)
	awaitExit(t, who.PID)
}

// The slave has four cpus, so a worker runs two calls of two cpus at a time.
func TestWorkerAccountsResourcesPerCall(t *testing.T) {
	t.Parallel()
	ctx, l := start(t)
	g, f := newGate(t), obey.With(task.Options{Warm: true, Resources: resource.Must("cpus:2;mem:64")})
	for _, id := range []string{"a", "b", "c"} {
		require.NoError(t, f.Submit(ctx, l, id, g.order("hold")))
	}
	first, release := g.arrival()
	second, _ := g.arrival()
	require.Equal(t, first.PID, second.PID)
	testenv.Eventually(t, "TASK_RUNNING of both calls", func() bool {
		a, _ := l.Lookup(ctx, "a")
		b, _ := l.Lookup(ctx, "b")
		return a.State == offer.Running && b.State == offer.Running
	})
	_, waits := l.Explain("c")
	require.True(t, waits)
	release()
	third, _ := g.arrival()
	require.EqualValues(t, "c", third.Attempt)
}

func TestPlainFuncSetsResult(t *testing.T) {
	t.Parallel()
	ctx, l := start(t)
	r, err := l.Do(ctx, launcher.Task{Task: offer.Task{ID: "a", Function: "plain", Data: []byte{0, 1, 255}, Resources: resource.Must("cpus:1;mem:64")}})
	require.NoError(t, err)
	require.NoError(t, r.Err())
	require.Equal(t, []byte{0, 1, 255}, r.Data)
}

// A slave with every isolator that root can use holds a worker to the memory of its calls.
func TestWorkerIsIsolated(t *testing.T) {
	testenv.Root(t)
	inBothModes(t, func(t *testing.T, o task.Options) {
		c := clustertest.Start(t, clustertest.Config{Configure: func(_ int, cfg *meros.Config) {
			cfg.Slave.Isolators = []string{"process", "cgroup", "namespace"}
		}})
		l, _ := startLauncher(t, c)
		ctx := deadline(t)
		o.Resources = resource.Must("cpus:1;mem:128")
		out, err := obey.With(o).Call(ctx, l, "a", order{Text: "inside"})
		require.NoError(t, err)
		require.Equal(t, "inside", out.Text)
		_, err = obey.With(o).Call(ctx, l, "b", order{Do: "grow", Size: 512 << 20})
		var e *task.Error
		require.ErrorAs(t, err, &e)
		require.Equal(t, offer.ReasonContainerLimitationMemory, e.Reason, e.Text)
		require.ErrorIs(t, err, task.ErrCrashed)
	})
}
