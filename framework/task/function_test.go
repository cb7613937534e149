package task

import (
	"context"
	"encoding/json"
	"math"
	"os"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

func echo[T any](_ context.Context, in T) (T, error) { return in, nil }

func TestFuncRefusesBadDefinitions(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"", "two words", "line\nbreak", "meros.worker", strings.Repeat("x", 65)} {
		require.Panics(t, func() { Func(name, echo[int]) }, name)
	}
	require.PanicsWithError(t, `task: function "f" is nil`, func() { Func[int, int]("f", nil) })
	f := Func("f", echo[int])
	require.Len(t, Funcs(f, f.With(Options{Warm: true})), 3, "the function, the worker and the groups of Map")
	require.PanicsWithError(t, `task: two functions are named "f" (allowed: one for each name)`, func() { Funcs(f, Func("f", echo[int])) })
}

func TestTaskRefusesBadInput(t *testing.T) {
	t.Parallel()
	_, err := Func("f", echo[float64]).Task("a", math.NaN())
	require.ErrorIs(t, err, ErrBadInput)
	f := Func("f", echo[string])
	_, err = f.Task("a", strings.Repeat("x", MaxInput-1))
	require.ErrorIs(t, err, ErrBadInput)
	require.ErrorContains(t, err, "262145 bytes of JSON (allowed: at most 262144)")
	for text, o := range map[string]Options{
		"Grace is -1s":                            {Grace: -time.Second},
		"Lease is 1m0s (allowed: only without":    {Warm: true, Lease: time.Minute},
		"IdleTimeout is -1s":                      {Warm: true, IdleTimeout: -time.Second},
		"IdleTimeout is 1s (allowed: only togeth": {IdleTimeout: time.Second},
		`Worker is "w" (allowed: only together`:   {Worker: "w"},
		`Worker is "a/b"`:                         {Warm: true, Worker: "a/b"},
	} {
		_, err := f.With(o).Task("a", "")
		require.ErrorContains(t, err, "task: Options."+text)
	}
}

func TestResultWithoutValue(t *testing.T) {
	t.Parallel()
	f := Func("f", echo[int])
	_, err := f.Result(launcher.Result{ID: "a"})
	require.ErrorContains(t, err, "has not ended")
	_, err = f.Result(launcher.Result{ID: "a", Done: true, State: offer.Finished, Data: []byte(`"text"`)})
	require.ErrorIs(t, err, ErrBadResult)
	_, err = f.Result(launcher.Result{ID: "a", Done: true, State: offer.Gone})
	require.EqualError(t, err, `task: call "a" of f: TASK_GONE`)
	// The function had returned when its process was killed.
	_, err = f.Result(launcher.Result{ID: "a", Done: true, State: offer.Failed, Data: []byte(`{"text":"a result"}`), Exit: &offer.Exit{Signal: 9}})
	require.ErrorIs(t, err, ErrCrashed)
}

// Launchers and slaves store these bytes, so every release must read them.
func TestStoredFormat(t *testing.T) {
	t.Parallel()
	call, err := os.ReadFile("testdata/v1/warm-call")
	require.NoError(t, err)
	made, err := Func("resize", echo[[]int]).With(Options{Warm: true}).Task("a", []int{640, 480})
	require.NoError(t, err)
	require.Equal(t, call, made.Task.Data)
	require.Equal(t, &offer.Executor{ID: "worker", Function: "meros.worker", IdleTimeout: time.Minute, EndWithLateTask: true}, made.Task.Executor)
	name, input := warmcall.Split(call)
	require.Equal(t, []string{"resize", "[640,480]"}, []string{string(name), string(input)})

	failed, err := os.ReadFile("testdata/v1/failure.json")
	require.NoError(t, err)
	require.Equal(t, &envelope.Report{Kind: envelope.Panic, Text: "panic: boom", Stack: "goroutine 1 [running]:\n"},
		decodeFailure(&launcher.Result{State: offer.Failed, Data: failed}))
}

// Any failure fits a status and is read back, and no bytes break the decoders.
func FuzzFailure(f *testing.F) {
	f.Add("boom", uint16(1))
	f.Add("\x01<", uint16(60_000))
	f.Add("é\xff", uint16(9_000))
	f.Add(`{"meros_failure":1}`, uint16(1))
	f.Fuzz(func(t *testing.T, text string, times uint16) {
		require.NotNil(t, decodeFailure(&launcher.Result{State: offer.Failed, Data: []byte(text)}))
		name, input := warmcall.Split(warmcall.Join("f", []byte(text)))
		require.Equal(t, []string{"f", text}, []string{string(name), string(input)})

		text = strings.Repeat(text[:min(len(text), 16)], int(times))
		sent := panicked(text, []byte(text))
		st := statusOf("a", nil, sent)
		require.LessOrEqual(t, len(st.Data), MaxResult)
		require.LessOrEqual(t, len(st.Message), 1<<10)
		require.True(t, utf8.ValidString(st.Message) && json.Valid(st.Data))
		require.Equal(t, sent.Text, decodeFailure(&launcher.Result{State: st.State, Data: st.Data}).Text)
	})
}
