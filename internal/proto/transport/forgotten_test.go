package transport

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
)

func TestAwaitForgotten(t *testing.T) {
	const never, beat = time.Minute, 3 * time.Second
	read := func(c *Conn) { _, _ = io.Copy(io.Discard, c.in) }
	for name, c := range map[string]struct {
		heartbeat time.Duration
		story     func(ctx context.Context, m *fakeMaster, old net.Conn)
		unread    bool
		want      time.Duration
	}{
		"the master answers":   {heartbeat: beat, want: 8 * time.Second},
		"an older master":      {heartbeat: 15 * time.Second, want: 31 * time.Second},
		"the receiver is busy": {heartbeat: beat, unread: true, want: never},
		"the master hangs": {heartbeat: beat, want: never, story: func(_ context.Context, m *fakeMaster, _ net.Conn) {
			m.hang(true)
		}},
		"single bytes come just in time": {heartbeat: beat, want: never, story: func(ctx context.Context, _ *fakeMaster, old net.Conn) {
			for retry.Sleep(ctx, leastSilence+catchUp/2) {
				_, _ = old.Write([]byte{0})
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := memtransport.New()
				m := startMaster(t, network, "m:5050")
				defer m.stop()
				near, far := net.Pipe()
				conn := NewConn(near, ConnConfig{})
				defer conn.Close()
				ctx, cancel := context.WithTimeout(t.Context(), never)
				defer cancel()
				if !c.unread {
					go read(conn)
				}
				if c.story != nil {
					go c.story(ctx, m, far)
				}

				began := time.Now()
				forgotten := Dialer{Network: network}.AwaitForgotten(ctx, m.addr, conn, func() time.Duration { return c.heartbeat })
				require.Equal(t, c.want != never, forgotten)
				require.WithinDuration(t, began.Add(c.want), time.Now(), 100*time.Millisecond)
			})
		})
	}
}
