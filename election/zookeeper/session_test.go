package zookeeper

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/zkaddress"
)

// answerRequests plays a server that hangs up after a number of requests, the handshake included.
func answerRequests(conn net.Conn, count int) {
	defer conn.Close()
	for i := range count {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}

		answer := handshake(6000)
		answer[19] = 1 // the session's ID
		if i > 0 {
			const rest = 4 + 68 // no error, and a node's metadata
			answer = append(frame(binary.BigEndian.Uint32(request), 1), make([]byte, rest)...)
			answer[3] += rest
		}
		_, _ = conn.Write(answer)
	}
}

// A lateReader notices the end of its connection only after the writer has.
type lateReader struct{ net.Conn }

func (c lateReader) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err != nil {
		time.Sleep(time.Millisecond)
	}
	return n, err
}

// playedSession connects to servers that answer so many requests each. The last number repeats.
func playedSession(t *testing.T, log io.Writer, counts ...int) *session {
	var dials atomic.Int32
	dial := func(context.Context, string) (net.Conn, error) {
		client, server := net.Pipe()
		go answerRequests(server, counts[min(int(dials.Add(1)), len(counts))-1])
		return lateReader{client}, nil
	}
	address := zkaddress.Address{Servers: []string{"127.0.0.1:1"}, Path: "/meros", User: "user", Password: "password"}
	s, err := openSession(address, 6*time.Second, dial, nil, slog.New(slog.NewTextHandler(log, nil)))
	require.NoError(t, err)
	require.NoError(t, s.wait(t.Context()))
	require.NoError(t, s.authenticate())
	return s
}

// go-zookeeper/zk#163
func TestSession_ConnectionBreaksBeforeCredentialsAreResent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := playedSession(t, io.Discard, 3, 1, 1000)
		time.Sleep(30 * time.Second)
		require.True(t, s.valid())
		s.close()
	})
}

// An ensemble that has lost transactions hangs up on the session for ever (go-zookeeper/zk#117).
// Closing must not wait for it (#79).
func TestSession_ServersHangUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		s := playedSession(t, &log, 3, 0)
		time.Sleep(5 * time.Minute)
		require.False(t, s.valid())
		s.close()
		require.Equal(t, 1, strings.Count(log.String(), "restart this master"))
	})
}
