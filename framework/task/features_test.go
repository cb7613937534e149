package task_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

var (
	square = task.Func("square", func(_ context.Context, n int) (int, error) {
		if n < 0 {
			return 0, task.Permanent(fmt.Errorf("%d is negative", n))
		}
		return n * n, nil
	})
	length = task.Func("length", func(_ context.Context, text string) (int, error) { return len(text), nil })
	double = task.Func("double", func(ctx context.Context, id string) (int, error) {
		n, err := square.ResultOf(ctx, id)
		return 2 * n, err
	})
	header = task.Func("header", func(ctx context.Context, name string) (string, error) { return task.Header(ctx, name), nil })
	script *task.Function[scene, string] // set in init, because it starts itself
)

// A scene tells script what to do. Its children run as Warm says.
type scene struct {
	Do   string
	N    int
	Warm bool
	Gate order
}

func init() { script = task.Func("script", play) }

func featureFunctions() []task.AnyFunction {
	return []task.AnyFunction{square, length, double, header, script, flow, filler, grown, refund, fastest, review, trip, stay, panicsOnce, reserveRoom, releaseRoom}
}

func play(ctx context.Context, s scene) (string, error) {
	o := task.Options{Warm: s.Warm}
	first := string(task.Attempt(ctx)) == task.ID(ctx)
	switch s.Do {
	case "sum":
		var children []*task.Child[int]
		for i := range s.N {
			children = append(children, square.With(o).Start(ctx, fmt.Sprint(i), i))
		}
		if s.Gate.Do != "" {
			if _, err := obey.With(o).Start(ctx, "gate", s.Gate).Wait(); err != nil {
				return "", err
			}
		}
		squares, err := task.WaitAll(children...)
		sum := 0
		for _, n := range squares {
			sum += n
		}
		return fmt.Sprint(sum), err
	case "large inputs": // no two fit one status
		var children []*task.Child[int]
		for i := range 3 {
			noise := make([]byte, task.MaxChildInput/2-1)
			_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(noise)
			children = append(children, length.With(o).Start(ctx, fmt.Sprint(i), fmt.Sprintf("%x", noise)))
		}
		lengths, err := task.WaitAll(children...)
		return fmt.Sprint(lengths), err
	case "failed child":
		_, err := square.With(o).Start(ctx, "bad", -1).Wait()
		return "", fmt.Errorf("wrapped: %w", err)
	case "catch":
		_, err := square.With(o).Start(ctx, "bad", -1).Wait()
		if e, ok := errors.AsType[*task.Error](err); ok {
			return e.ID + ": " + e.Text, nil
		}
		return "ignored", nil // a suspended attempt's result does not count
	case "no wait":
		square.With(o).Start(ctx, "left", 3)
		return "done", nil
	case "in turn":
		n, err := square.With(o).Start(ctx, "a", 3).Wait()
		if err != nil {
			return "", err
		}
		n, err = square.With(o).Start(ctx, "b", n).Wait()
		return fmt.Sprint(n), err
	case "after":
		square.After("a").Start(ctx, "b", 1)
	case "reuse":
		n := 1
		if !first {
			n = 2
		}
		_, err := square.With(o).Start(ctx, "a", n).Wait()
		return "", err
	case "bad ID":
		square.Start(ctx, "a/b", 1)
		return "done", nil
	case "nest":
		if s.N--; s.N < 0 {
			return task.ID(ctx), nil
		}
		return script.With(o).Start(ctx, "n", s).Wait()
	case "header":
		return header.With(o).Start(ctx, "h", "path").Wait()
	case "permanent":
		return "", fmt.Errorf("wrapped: %w", task.Permanent(errors.New("no such customer")))
	case "postpone":
		if first {
			return "", task.RetryAfter(time.Duration(s.N)*time.Millisecond, errors.New("rate limited"))
		}
	case "resume", "crash":
		var at int
		if found, err := task.LoadCheckpoint(ctx, &at); found || err != nil {
			return fmt.Sprint("resumed at ", at), err
		}
		task.Progress(ctx, 1, 10, "begun")
		task.Progress(ctx, 7, 10, "nearly")
		if err := task.SaveCheckpoint(ctx, 7); err != nil {
			return "", err
		}
		if s.Gate.Do != "" {
			_, _ = obeyOrder(ctx, s.Gate)
		}
		if s.Do == "crash" {
			os.Exit(3)
		}
		return "", errors.New("interrupted")
	case "large checkpoint":
		return "", task.SaveCheckpoint(ctx, strings.Repeat("x", task.MaxCheckpoint))
	case "stall":
		<-ctx.Done()
	case "hang":
		time.Sleep(time.Hour)
	case "setting":
		return settings.Get(ctx)
	case "log":
		task.Logger(ctx).Info("working", "n", s.N)
	}
	return "done", nil
}

// pathMiddleware records in the header "path" which calls were submitted, if the caller has set it,
// and refuses to run a call with the header "deny".
var pathMiddleware = task.Middleware{
	Submit: func(ctx context.Context, call *task.Call, next func(context.Context) error) error {
		if call.Headers["path"] != "" {
			call.Headers["path"] += ">" + call.Function
		}
		return next(ctx)
	},
	Run: func(ctx context.Context, call *task.Call, next func(context.Context) error) error {
		if why := call.Headers["deny"]; why != "" {
			return task.Permanent(errors.New(call.ID + " " + why))
		}
		return next(ctx)
	},
}

// A caller runs a scene and also returns how many attempts it took.
type caller func(ctx context.Context, id string, s scene, o task.Options) (out string, attempts int, err error)

// everywhere runs a test in processes, in a worker and inline, which must all behave alike.
func everywhere(t *testing.T, test func(t *testing.T, ctx context.Context, call caller)) {
	t.Run("Inline", func(t *testing.T) {
		t.Parallel()
		test(t, deadline(t), func(ctx context.Context, id string, s scene, o task.Options) (string, int, error) {
			var run task.Inline
			out, err := script.With(o).RunInline(ctx, &run, id, s)
			if c := run.Calls[id]; c != nil {
				return out, c.Attempts, err
			}
			return out, 0, err
		})
	})
	inBothModes(t, func(t *testing.T, mode task.Options) {
		ctx, l := start(t)
		test(t, ctx, func(ctx context.Context, id string, s scene, o task.Options) (string, int, error) {
			s.Warm, o.Warm = mode.Warm, mode.Warm
			out, err := script.With(o).Call(ctx, l, id, s)
			r, _ := l.Lookup(ctx, id)
			return out, r.Attempts, err
		})
	})
}

var retried = task.Options{Retry: &launcher.Retry{Failures: 2, First: time.Millisecond}}

func TestChildren(t *testing.T) {
	everywhere(t, func(t *testing.T, ctx context.Context, call caller) {
		for i, c := range []struct {
			scene
			want     string
			attempts int
		}{
			{scene{Do: "sum", N: 4}, "14", 2},
			{scene{Do: "catch"}, "1:bad: -1 is negative", 2},
			{scene{Do: "no wait"}, "done", 2},
			{scene{Do: "in turn"}, "81", 3},
			{scene{Do: "nest", N: 2}, "4:n:n", 2},
		} {
			out, attempts, err := call(ctx, fmt.Sprint(i), c.scene, task.Options{})
			require.NoError(t, err, c.Do)
			require.Equal(t, c.want, out, c.Do)
			require.Equal(t, c.attempts, attempts, c.Do)
		}
		out, _, err := call(ctx, "large", scene{Do: "large inputs"}, task.Options{})
		require.NoError(t, err)
		require.Equal(t, "[24574 24574 24574]", out)
	})
}

// Mistakes that no retry would cure fail the call at once, with an error that says what to do.
func TestPermanentFailures(t *testing.T) {
	testenv.Integration(t) // slow
	everywhere(t, func(t *testing.T, ctx context.Context, call caller) {
		for do, c := range map[string]struct {
			text     string
			attempts int
		}{
			"permanent":        {"wrapped: no such customer", 1},
			"reuse":            {"give each child an ID of its own", 2},
			"after":            {"no After for a child", 1},
			"bad ID":           {`child ID is "a/b" (allowed: 1 to 48`, 1},
			"large checkpoint": {"(allowed: at most 8192); store it elsewhere", 1},
			"failed child":     {"-1 is negative", 2},
		} {
			_, attempts, err := call(ctx, do, scene{Do: do}, retried)
			require.ErrorContains(t, err, c.text)
			require.Equal(t, c.attempts, attempts, do)
		}
		_, _, err := call(ctx, "deep", scene{Do: "nest", N: task.MaxDepth + 1}, task.Options{})
		require.ErrorContains(t, err, "children nest at most 8 deep")
		require.Equal(t, 2, strings.Count(err.Error(), "task: call"), "only the top and the refused child are named")
	})
}

func TestRetryAfter_UsesNoRetry(t *testing.T) {
	everywhere(t, func(t *testing.T, ctx context.Context, call caller) {
		_, attempts, err := call(ctx, "a", scene{Do: "postpone", N: 10}, task.Options{})
		require.NoError(t, err)
		require.Equal(t, 2, attempts)
	})
}

func TestCheckpoint_ReachesNextAttempt(t *testing.T) {
	everywhere(t, func(t *testing.T, ctx context.Context, call caller) {
		out, _, err := call(ctx, "a", scene{Do: "resume"}, retried)
		require.NoError(t, err)
		require.Equal(t, "resumed at 7", out)
	})
}

func TestHeartbeat_EndsContext(t *testing.T) {
	everywhere(t, func(t *testing.T, ctx context.Context, call caller) {
		_, _, err := call(ctx, "a", scene{Do: "stall"}, task.Options{Heartbeat: 100 * time.Millisecond})
		require.ErrorIs(t, err, task.ErrHung)
	})
}

func TestMiddleware(t *testing.T) {
	everywhere(t, func(t *testing.T, ctx context.Context, call caller) {
		out, _, err := call(task.WithHeader(ctx, "path", "test"), "a", scene{Do: "header"}, task.Options{})
		require.NoError(t, err)
		require.Equal(t, "test>script>header", out)
		_, attempts, err := call(task.WithHeader(ctx, "deny", "is denied"), "b", scene{}, retried)
		require.EqualError(t, err, `task: call "b" of script: b is denied`)
		require.Equal(t, 1, attempts)
		_, _, err = call(task.WithHeader(ctx, "large", strings.Repeat("x", task.MaxHeaders)), "c", scene{}, task.Options{})
		require.ErrorIs(t, err, task.ErrBadInput)
		require.ErrorContains(t, err, "(allowed: at most 4096); pass larger values in the input")
	})
}
