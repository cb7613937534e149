package framework_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer"
)

func TestRestartOnPanic_BacksOffAndReturnsOtherErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, fatal := time.Now(), errors.New("fatal")
		var starts []int
		err := framework.RestartOnPanic(t.Context(), nil, func(ctx context.Context) error {
			if starts = append(starts, int(time.Since(began).Seconds())); len(starts) == 9 {
				return fatal
			}
			s, err := framework.New(framework.Config{Name: "test", Masters: []string{"m:1"}, Network: memtransport.New()}, framework.Funcs{})
			require.NoError(t, err)
			s.After(0, func(context.Context, *framework.Session) error { panic("boom") })
			err = s.Run(ctx)
			require.Regexp(t, "(?s)panic: boom.*restart_test.go", err.Error())
			return err
		})
		require.ErrorIs(t, err, fatal)
		require.Equal(t, []int{0, 1, 3, 7, 15, 31, 63, 123, 183}, starts)
	})
}

func TestRestartOnPanic_RestartsOnlyForTheSessionsOwnRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		runs := 0
		err := framework.RestartOnPanic(t.Context(), nil, func(ctx context.Context) error {
			runs++
			require.LessOrEqual(t, runs, 2)
			s, err := framework.New(framework.Config{Name: "test", Masters: []string{"m:1"}, Network: memtransport.New()}, framework.Funcs{})
			require.NoError(t, err)
			s.After(0, func(context.Context, *framework.Session) error {
				refusal := s.Kill("a/b", "").(*offer.Refusal)
				if runs == 2 {
					return offer.Refuse(refusal.Reason, refusal.Message)
				}
				return fmt.Errorf("kill: %w", refusal)
			})
			return s.Run(ctx)
		})
		require.ErrorContains(t, err, "a/b")
		require.Equal(t, 2, runs)
	})
}
