package task_test

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestCause_SaysWhyAFunctionIsStopped(t *testing.T) {
	testenv.Integration(t) // it must keep ahead of a short real timeout
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, l := start(t)
		o.Grace = testenv.Timeout
		cause := func(kill bool) string {
			g := newGate(t)
			calling, cancel := context.WithCancel(ctx)
			defer cancel()
			f := obey.With(o)
			go func() { _, _ = f.Call(calling, l, "", g.order("cause")) }()
			require.NoError(t, g.ln.SetDeadline(time.Now().Add(testenv.Timeout)))
			conn, err := g.ln.Accept()
			require.NoError(t, err)
			defer conn.Close()
			if kill {
				cancel()
			}
			require.NoError(t, conn.SetDeadline(time.Now().Add(testenv.Timeout)))
			text, err := io.ReadAll(conn)
			require.NoError(t, err)
			return string(text)
		}
		require.Equal(t, "true true false", cause(true), "Canceled and ErrKilled")
		o.Heartbeat = time.Second
		require.Equal(t, "true false true", cause(false), "Canceled and ErrHung")
	})
}
