package retry

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBackoff_DoublesUpToMax(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := Backoff{First: time.Second, Max: 5 * time.Second}
		for _, seconds := range []float64{1, 2, 4, 5, 5} {
			began := time.Now()
			require.Equal(t, seconds, b.Peek().Seconds())
			require.True(t, b.Wait(t.Context()))
			require.Equal(t, seconds, time.Since(began).Seconds())
		}
		b.Reset()
		require.Equal(t, time.Second, b.Next())
	})
}

func TestSleep_EndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		require.False(t, Sleep(ctx, time.Hour))
		require.Equal(t, time.Second, time.Since(began))
	})
}
