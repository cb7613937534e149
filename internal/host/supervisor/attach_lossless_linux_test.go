package supervisor

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// attachStuck starts container "a", and attaches a lossless client that reads once free is closed.
func (b *bench) attachStuck(script string, free <-chan struct{}) (isolation.Session, *atomic.Int64) {
	s := b.spec("a", "read line; until [ -e go ]; do sleep 0.01; done; "+script)
	s.Streams = &offer.Streams{Stdin: true}
	b.r.Start(s, false)
	b.started("a")
	got := new(atomic.Int64)
	session, granted, err := b.r.Attach(b.t.Context(), "a", isolation.AttachSpec{Stdin: true, Lossless: true, Stdout: writer(func(p []byte) (int, error) {
		select {
		case <-free:
		case <-b.t.Context().Done():
		}
		got.Add(int64(len(p)))
		return len(p), nil
	})})
	require.NoError(b.t, err)
	require.Equal(b.t, &[3]int64{}, granted.Passed)
	_, err = session.Stdin().Write([]byte("go\n"))
	require.NoError(b.t, err)

	// The task may read the line before the supervisor has counted it. Flush returns after that, but
	// not while the client is stuck, so the output has to wait.
	require.NoError(b.t, session.Stdin().(stdin).Flush())
	require.NoError(b.t, os.WriteFile(filepath.Join(s.Sandbox, "go"), nil, 0o644))
	return session, got
}

func TestAttach_LosslessClientHoldsUpTheTaskButNotItsEnd(t *testing.T) {
	t.Parallel()
	b, free := newBench(t), make(chan struct{})
	session, got := b.attachStuck("exec yes", free)
	testenv.Eventually(t, "the queue is full", func() bool { return b.size("a", "stdout") > maxQueuedBytes/2 })

	b.r.Kill("a", false)
	b.exited("a")
	require.Less(t, b.size("a", "stdout"), int64(4*maxQueuedBytes))

	close(free)
	_, err := session.Wait()
	require.NoError(t, err)
	require.Equal(t, b.size("a", "stdout"), got.Load())
}

// The task's handler prints before it saves. The client gets all of that, or an error.
func TestAttach_StuckClientDoesNotCostTheGrace(t *testing.T) {
	t.Parallel()
	for name, printed := range map[string]int{"WithinTheQueue": maxQueuedBytes, "BeyondTheQueue": 2 * maxLosslessBytes} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, free := newBench(t), make(chan struct{})
			session, got := b.attachStuck(fmt.Sprintf("trap 'head -c %d /dev/zero; exit 7' TERM; yes & wait", printed), free)
			testenv.Eventually(t, "the queue is full", func() bool { return b.size("a", "stdout") > maxQueuedBytes/2 })

			b.r.Kill("a", false)
			require.Equal(t, offer.Exit{Code: 7}, b.exited("a").Exit)

			close(free)
			_, err := session.Wait()
			if printed > maxLosslessBytes {
				require.Error(t, err, "output is missing")
				return
			}
			require.NoError(t, err)
			require.Equal(t, b.size("a", "stdout"), got.Load())
		})
	}
}

func TestAttach_LosslessClientReplacesAStuckOne(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.attachStuck("head -c 8000000 /dev/zero", nil)
	testenv.Eventually(t, "the queue is full", func() bool { return b.size("a", "stdout") > maxQueuedBytes/2 })

	out := &collected{}
	session, granted, err := b.r.Attach(t.Context(), "a", isolation.AttachSpec{Lossless: true, Stdout: out})
	require.NoError(t, err)
	_, err = session.Wait()
	require.NoError(t, err)
	require.EqualValues(t, len("go\n"), granted.Passed[0])
	require.EqualValues(t, 8000000, granted.Passed[1]+int64(len(out.String())))
}

func TestAttach_TaskWaitsForItsFirstSession(t *testing.T) {
	t.Parallel()
	const printed = 8 * maxQueuedBytes
	for name, c := range map[string]struct {
		streams  offer.Streams
		attaches bool
	}{
		"Pipe":       {offer.Streams{Stdin: true}, true},
		"Terminal":   {offer.Streams{Terminal: &offer.TerminalSize{Rows: 24, Columns: 80}}, true},
		"NotForEver": {offer.Streams{Stdin: true}, false},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Integration(t) // it races firstSessionWait
			t.Parallel()
			b := newBench(t)
			s := b.spec("a", fmt.Sprintf("head -c %d /dev/zero", printed))
			s.Streams = &c.streams
			b.r.Start(s, false)
			b.started("a")
			testenv.Eventually(t, "it has printed", func() bool { return b.size("a", "stdout") > maxQueuedBytes })

			if c.attaches {
				session, granted, err := b.r.Attach(t.Context(), "a", isolation.AttachSpec{Lossless: true})
				require.NoError(t, err)
				require.LessOrEqual(t, granted.Passed[1], int64(maxQueuedBytes+maxReadBytes))
				_, err = session.Wait()
				require.NoError(t, err)
			}
			require.True(t, b.exited("a").Exit.Success())
			require.EqualValues(t, printed, b.size("a", "stdout"))
		})
	}
}
