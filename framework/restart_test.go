package framework_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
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
