package task_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A redeploy has a child's input in its parent's first attempt and in the later ones, as the lengths
// of its fields.
type redeploy struct {
	Before, After map[string]int
	Rename        bool // the later attempts start another function
}

func countFields(_ context.Context, in map[string]string) (int, error) { return len(in), nil }

var (
	fields, otherFields = task.Func("fields", countFields), task.Func("other-fields", countFields)

	redeployed = task.Func("redeployed", func(ctx context.Context, r redeploy) (string, error) {
		f, lengths, in := fields, r.Before, map[string]string{}
		if string(task.Attempt(ctx)) != task.ID(ctx) {
			if lengths = r.After; r.Rename {
				f = otherFields
			}
		}
		for name, n := range lengths {
			in[name] = strings.Repeat("x", n)
		}
		var children []*task.Child[int]
		for _, id := range []string{"a", "b", "c"} {
			children = append(children, f.With(task.Options{Warm: true}).Start(ctx, id, in))
		}
		counts, err := task.WaitAll(children...)
		return fmt.Sprint(counts), err
	})
)

func TestStart_StoredInputMayGainFields(t *testing.T) {
	testenv.Integration(t) // slow
	type in = map[string]int
	const large = task.MaxChildInput
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, l := start(t)
		for _, r := range []redeploy{
			{Before: in{"a": large}, After: in{"a": large, "b": 1}},
			{Before: in{"a": 1}, After: in{"a": 1, "b": large}},
			{Before: in{"a": 1, "b": large}, After: in{"a": 1}},
		} {
			out, err := redeployed.With(o).Call(ctx, l, "", r)
			require.NoError(t, err, r)
			n := len(r.Before)
			require.Equal(t, fmt.Sprint([]int{n, n, n}), out, "the first input stands")
		}
		for _, r := range []redeploy{
			{Before: in{"a": large}, After: in{"a": large + 1}},
			{Before: in{"a": large}, After: in{"a": large, "b": 1}, Rename: true},
		} {
			_, err := redeployed.With(o).Call(ctx, l, "", r)
			require.ErrorContains(t, err, "another function or input", r)
		}
	})
	_, err := redeployed.RunInline(t.Context(), nil, "", redeploy{Before: in{"a": large}, After: in{"a": large + 1}})
	require.ErrorContains(t, err, "another function or input")
}
