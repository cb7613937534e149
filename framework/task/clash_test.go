package task_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/savedcall"
	"github.com/meros-project/meros/framework/task"
)

// dated loses its Note in JSON.
type dated struct {
	time.Time
	Note string
}

var (
	lossy     = dated{Note: "lost"}
	takeDated = task.Func("take-dated", func(context.Context, dated) (int, error) { return 0, nil })
)

// clashSites has a workflow's body for each place where it encodes a value.
var clashSites = map[string]func(ctx context.Context) (dated, error){
	"result":     func(context.Context) (dated, error) { return lossy, nil },
	"checkpoint": func(ctx context.Context) (dated, error) { return dated{}, task.SaveCheckpoint(ctx, lossy) },
	"clean-up":   func(ctx context.Context) (dated, error) { return dated{}, takeDated.OnFailure(ctx, "undo", lossy) },
	"step": func(ctx context.Context) (dated, error) {
		_, err := takeDated.Start(ctx, "step", lossy).Wait()
		return dated{}, err
	},
	"step's result": func(ctx context.Context) (dated, error) {
		give := task.Func("give-dated", func(context.Context, int) (dated, error) { return lossy, nil })
		return give.Start(ctx, "step", 0).Wait()
	},
	"next round": func(ctx context.Context) (dated, error) {
		return dated{}, task.Continue(ctx, dated{time.Unix(1, 0), "lost"})
	},
}

func TestClash_IsRefusedExceptInWorkOfRelease14(t *testing.T) {
	_, err := takeDated.Task("a", lossy)
	require.ErrorIs(t, err, task.ErrBadInput)

	for name, body := range clashSites {
		t.Run(name, func(t *testing.T) {
			f := task.Workflow("clash", func(ctx context.Context, in dated) (dated, error) {
				if !in.IsZero() {
					return dated{}, nil
				}
				return body(ctx)
			})
			_, err := f.RunInline(t.Context(), nil, "new", dated{})
			require.ErrorContains(t, err, "JSON would lose the field Note")

			for _, checksFields := range []bool{false, true} { // before and after its next round
				call := &savedcall.Call{ID: "old", Function: "clash", Input: fmt.Sprintf("%q", time.Time{}.Format(time.RFC3339)),
					ChecksFields: checksFields, CarriedOver: checksFields}
				_, err = f.RunInline(t.Context(), &task.Inline{History: call.Encode()}, "", dated{})
				require.NoError(t, err)
			}
		})
	}
}
