package zookeeper

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
)

// The server admits one request at a time, and refuses those that have waited for a millisecond.
func TestThrottling_MastersTryAgain(t *testing.T) {
	servers := startServers(t, zkserver.Options{Config: "throttled_op_wait_time=1\nrequest_throttle_max_requests=1\nrequest_throttle_stall_time=2\n"})
	neighbour := client(t, servers[0], "")
	var refused atomic.Int64
	var load sync.WaitGroup
	for range 16 {
		load.Go(func() {
			for refused.Load() < 5000 && t.Context().Err() == nil {
				if _, err := neighbour.Set("/", nil, -1); err != nil && err.Error() == "unknown error: -127" {
					refused.Add(1)
				}
			}
		})
	}
	t.Cleanup(load.Wait)
	testenv.Eventually(t, "the server throttles", func() bool { return refused.Load() > 0 })

	f := startFleet(t, 2, func(int) Config { return Config{Address: url(servers, "/meros"), SessionTimeout: 30 * time.Second} })
	for i := range 20 {
		f.say(fmt.Sprint("entry ", i))
	}

	require.Equal(t, f.want, agree(t, "entry 19", f.members...))
	for _, m := range f.members {
		require.NoError(t, m.stop())
	}
}

// The library renews its watches only once for each connection. So a refusal must end the connection,
// and the next one must ask for the same changes.
func TestThrottling_WatchesAreRenewedAgain(t *testing.T) {
	for code, reconnects := range map[int32]bool{0: false, -127: true} {
		near, server := net.Pipe()
		d := newDialer(func(context.Context, string) (net.Conn, error) { return near, nil }, nil, time.Minute)
		defer d.cut(true)
		d.zxid.Store(7)
		client, err := d.open("tcp", "x", time.Second)
		require.NoError(t, err)

		const number = 5
		renewal := binary.BigEndian.AppendUint64(frame(number, opSetWatches<<32)[:12], 0)
		answer := binary.BigEndian.AppendUint32(frame(number, 9), uint32(code))
		answer[3] += 4
		go func() {
			_, _ = server.Write(handshake(4000))
			_, _ = io.ReadFull(server, make([]byte, len(renewal)))
			_, _ = server.Write(answer)
		}()
		_, err = io.ReadFull(client, handshake(0))
		require.NoError(t, err)
		_, err = client.Write(renewal)
		require.NoError(t, err)

		_, err = io.ReadFull(client, make([]byte, len(answer)))
		require.Equal(t, reconnects, err != nil)
		require.Equal(t, reconnects, d.zxid.Load() == 7)
	}
}
