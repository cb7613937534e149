package timelimit

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestContext_DeadlineWinsAgainstItsStopSignal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for left, want := range map[time.Duration]error{time.Millisecond: context.DeadlineExceeded, time.Second: context.Canceled} {
			ctx, stop := Context(t.Context(), time.Now().Add(left))
			stop(nil)
			<-ctx.Done()
			require.Equal(t, want, ctx.Err())
		}
	})
}
