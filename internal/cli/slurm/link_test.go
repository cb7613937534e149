package slurm

import (
	"crypto/tls"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/host/mpi"
)

type pipeListener struct {
	net.Listener
	backlog chan net.Conn
}

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, open := <-l.backlog; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

// Silent peers take a bounded number of places, and neither end a link nor keep a new one out.
func TestAcceptLinks_BoundsUnauthenticatedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, err := mpi.TLSConfig("key")
		require.NoError(t, err)
		listener := pipeListener{backlog: make(chan net.Conn, 3*maxHandshakes)}
		defer close(listener.backlog)
		go acceptLinks(listener, config, func(conn *tls.Conn) { _, _ = io.Copy(conn, conn) })
		dial := func() net.Conn {
			ours, theirs := net.Pipe()
			t.Cleanup(func() { _ = ours.Close() })
			listener.backlog <- theirs
			return ours
		}
		echoes := func(l *link) {
			require.NoError(t, l.send(frame{}))
			require.NoError(t, l.receive(&frame{}))
		}
		early := newLink(tls.Client(dial(), config))
		echoes(early)

		var closed atomic.Int32
		for range 2 * maxHandshakes {
			silent := dial()
			go func() {
				_, _ = io.Copy(io.Discard, silent)
				closed.Add(1)
			}()
		}
		synctest.Wait()
		assert.Len(t, listener.backlog, maxHandshakes-1) // one is accepted, and waits for a place
		assert.Zero(t, closed.Load())

		begun := time.Now()
		echoes(newLink(tls.Client(dial(), config)))
		assert.Equal(t, 2*crowdedTimeout, time.Since(begun))
		synctest.Wait()
		assert.EqualValues(t, maxHandshakes+1, closed.Load())
		echoes(early)
	})
}
