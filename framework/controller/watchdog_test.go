package controller

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWatchdog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		w := startWatchdog(ctx, blockedAfter, slog.New(slog.DiscardHandler), nil)
		defer w.stop()
		calls := 0
		take := func(d time.Duration) error {
			_, err := w.run("a", func() {
				time.Sleep(d)
				calls++
			})
			return err
		}
		require.NoError(t, errors.Join(take(9*time.Second), take(2*time.Second)))
		require.True(t, w.wasSlow())
		require.False(t, w.wasSlow())

		require.ErrorContains(t, take(time.Minute), "has not returned after 10s")
		require.ErrorContains(t, take(0), "reads and forced deletions")
		time.Sleep(time.Minute)
		require.NoError(t, take(0))

		stop()
		require.ErrorIs(t, take(0), errStopping)
		require.Equal(t, 4, calls)
	})
}
