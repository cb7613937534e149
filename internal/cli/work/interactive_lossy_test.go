package work

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/stream"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// An olderSlave grants no lossless session. Its task echoes the first input, and exits in the session
// after the last break.
type olderSlave struct {
	t        *testing.T
	breaks   int32
	sessions atomic.Int32
}

func (s *olderSlave) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/files/follow" {
		s.t.Error("a terminal's output is read from the files")
		return
	}

	control := http.NewResponseController(w)
	assert.NoError(s.t, control.EnableFullDuplex())
	w.Header().Set("Connection", "close")
	conn := stream.NewConn(r.Body, w)
	_, _, err := conn.Receive()
	assert.NoError(s.t, err)
	// It reports no terminal, or the client would need a real one.
	assert.NoError(s.t, conn.SendJSON(stream.Started, isolation.Attached{Stdin: true}))
	assert.NoError(s.t, control.Flush())

	session := s.sessions.Add(1)
	if session == 1 {
		_, typed, err := conn.Receive()
		assert.NoError(s.t, err)
		assert.NoError(s.t, conn.Send(stream.Stdout, typed))
	}
	if session <= s.breaks {
		return
	}
	assert.NoError(s.t, conn.Send(stream.Stdout, []byte("bye\n")))
	assert.NoError(s.t, conn.SendJSON(stream.Exit, offer.Exit{}))
}

// Unlike run -i, run -t takes an older slave's output from the session. It goes on after a break, but
// then must not pass for whole.
func TestAttachment_TerminalOnAnOlderSlave(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		breaks  int32
		notices string
	}{
		"Whole": {notices: `^$`},
		"Break": {breaks: 1, notices: "some input and output may be missing"},
	} {
		t.Run(name, func(t *testing.T) {
			slave := httptest.NewServer(&olderSlave{t: t, breaks: c.breaks})
			defer slave.Close()
			address := slave.Listener.Addr().String()
			masters, err := client.New(client.Config{Masters: []string{address}})
			require.NoError(t, err)
			defer masters.Close()

			keyboard, typist := io.Pipe()
			defer typist.CloseWithError(io.ErrClosedPipe)
			in := io.MultiReader(strings.NewReader("hello\n"), keyboard)
			var screen, notices strings.Builder
			files := newFollower(masters, &screen, &notices)
			a := newAttachment(&talk{in: in, out: &screen, errs: &notices, notices: io.Discard, typed: true, raw: true}, files)

			a.start(client.Task{ID: "a", SlaveAddress: address})
			<-a.done
			a.finish()

			require.Equal(t, "hello\nbye\n", screen.String())
			require.Regexp(t, c.notices, notices.String())
			require.Equal(t, c.breaks > 0, files.incomplete.Load())
			require.Empty(t, files.broken, "the command is killed")
		})
	}
}
