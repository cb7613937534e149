package supervisor

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/stream"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// startReader runs a script with an open input as container "a".
func (b *bench) startReader(script string) (sandbox string) {
	s := b.spec("a", script)
	s.Streams = &offer.Streams{Stdin: true}
	b.r.Start(s, false)
	b.started("a")
	return s.Sandbox
}

// typeAndLeave sends data and the end of the input to container "a", and detaches at once.
func (b *bench) typeAndLeave(data []byte) {
	session, _, _, _ := b.attach("a", true)
	_, err := session.Stdin().Write(data)
	require.NoError(b.t, err)
	require.NoError(b.t, session.Stdin().Close())
	require.NoError(b.t, session.Close())
}

// reattach asks for the input of container "a" until the supervisor has seen the last client leave.
func (b *bench) reattach() (session isolation.Session, got isolation.Attached) {
	testenv.Eventually(b.t, "nobody else is attached", func() bool {
		var err error
		session, got, err = b.r.Attach(b.t.Context(), "a", isolation.AttachSpec{Stdin: true})
		return err == nil
	})
	return session, got
}

func TestAttach_EndedInputArrivesAfterADetach(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.startReader("cat")

	b.typeAndLeave([]byte("word\n"))
	b.exited("a")
	require.Equal(t, "word\n", b.output("a", "stdout"))
}

func TestAttach_EndedInputWaitsForAFullPipe(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	sandbox := b.startReader("until [ -e go ]; do sleep 0.01; done; wc -c")

	b.typeAndLeave(make([]byte, stream.InputWindow))
	_, got := b.reattach()
	require.False(t, got.Stdin)

	require.NoError(t, os.WriteFile(filepath.Join(sandbox, "go"), nil, 0o644))
	require.True(t, b.exited("a").Exit.Success())
	require.Equal(t, fmt.Sprintln(stream.InputWindow), b.output("a", "stdout"))
}

func TestAttach_InterruptedWriteLeavesTheInputOpen(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.startReader("head -c 1; sleep 1000")

	session, _, out, _ := b.attach("a", true)
	_, err := session.Stdin().Write(make([]byte, stream.InputWindow)) // more than a pipe holds
	require.NoError(t, err)
	testenv.Eventually(t, "it has read", func() bool { return out.String() != "" })
	require.NoError(t, session.Close())
	_, got := b.reattach()
	require.True(t, got.Stdin)
}

// ATTACH_CONTAINER_INPUT flushes before it answers, so it would wait until the task ends.
func TestAttach_FlushReturnsIfTheTaskHasClosedItsInput(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.startReader("exec <&-; echo closed; sleep 1000")
	session, _, out, _ := b.attach("a", true)
	testenv.Eventually(t, "it has closed its input", func() bool { return out.String() != "" })

	_, err := session.Stdin().Write([]byte("word\n"))
	require.NoError(t, err)
	var flushed atomic.Bool
	go func() { flushed.Store(session.Stdin().(stdin).Flush() == nil) }()
	testenv.Eventually(t, "Flush has returned", flushed.Load)

	require.NoError(t, session.Close())
	_, got := b.reattach()
	require.False(t, got.Stdin)
}

// goneClient fails every write, as the connection of a client that has left does.
type goneClient struct{ noticed func() }

func (c goneClient) Write([]byte) (int, error) {
	c.noticed()
	return 0, io.ErrClosedPipe
}

func TestFeed_WhenStdinCloses(t *testing.T) {
	for name, c := range map[string]struct{ taskCloses, wantClosed bool }{
		"the client leaves before the acknowledgment": {},
		"the task has closed its end":                 {taskCloses: true, wantClosed: true},
	} {
		t.Run(name, func(t *testing.T) {
			task, stdin, err := os.Pipe()
			require.NoError(t, err)
			defer closeFiles(task, stdin)

			input := stream.NewInput()
			require.NoError(t, input.Put([]byte("word\n")))
			if c.taskCloses {
				require.NoError(t, task.Close())
				testenv.Eventually(t, "no forked child holds the pipe", func() bool {
					_, err := stdin.WriteString("x")
					return err != nil
				})
			}

			streams := &taskStreams{stdin: stdin}
			streams.feed(stdin, input, stream.NewConn(nil, goneClient{noticed: input.Close}))
			require.Equal(t, c.wantClosed, streams.stdinClosed)
			_, err = stdin.Stat()
			require.Equal(t, c.wantClosed, err != nil, "stat: %v", err)
		})
	}
}
