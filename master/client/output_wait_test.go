package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A quietSlave serves the output of a task that seldom prints.
type quietSlave struct {
	ignoresWait bool // as release 14 does

	mu             sync.Mutex
	output         string
	requests, held int
}

func (s *quietSlave) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *quietSlave) after(offset int) (rest string) {
	s.locked(func() { rest = s.output[offset:] })
	return rest
}

func (s *quietSlave) RoundTrip(r *http.Request) (*http.Response, error) {
	s.locked(func() { s.requests++ })
	offset, _ := strconv.Atoi(strings.TrimPrefix(r.FormValue("at"), "file:"))
	if wait, _ := time.ParseDuration(r.FormValue("wait")); wait > 0 && !s.ignoresWait {
		s.locked(func() { s.held++ })
		defer s.locked(func() { s.held-- })
		for until := time.Now().Add(wait); s.after(offset) == "" && time.Now().Before(until); {
			select {
			case <-r.Context().Done():
				return nil, context.Cause(r.Context())
			case <-time.After(followPause):
			}
		}
	}

	w, rest := httptest.NewRecorder(), s.after(offset)
	w.Header().Set("Meros-Next", fmt.Sprint("file:", offset+len(rest)))
	w.Header().Set("Meros-End", "true")
	fmt.Fprint(w, rest)
	resp := w.Result()
	resp.Request = r
	return resp, nil
}

// follow starts readers. The function that it returns ends the task, and waits for them.
func (s *quietSlave) follow(t *testing.T, w io.Writer, readers int) (end func()) {
	const address = "127.0.0.1:1" // never dialed
	c, err := New(Config{Masters: []string{address}})
	require.NoError(t, err)
	c.router.Direct = s

	ended := make(chan struct{})
	opts := OutputOptions{Follow: true, Ended: ended, Warn: func(err error) { t.Error(err) }}
	var wg sync.WaitGroup
	for range readers {
		wg.Go(func() { assert.NoError(t, c.Output(t.Context(), Task{ID: "a", SlaveAddress: address}, w, opts)) })
	}
	return func() {
		close(ended)
		wg.Wait()
		c.Close()
	}
}

// A chunkWriter passes on what it gets.
type chunkWriter chan string

func (w chunkWriter) Write(b []byte) (int, error) {
	w <- string(b)
	return len(b), nil
}

func TestOutput_SilentTask(t *testing.T) {
	const silent = 65 * time.Second
	for name, c := range map[string]struct {
		ignoresWait bool
		requests    int
	}{
		"SlaveWaits": {requests: int(waitAfter/followPause + silent/longWait)},
		"OlderSlave": {ignoresWait: true, requests: int(silent / followPause)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				slave, out := &quietSlave{ignoresWait: c.ignoresWait}, make(chunkWriter, 2)
				end := slave.follow(t, out, 1)
				time.Sleep(silent)
				slave.locked(func() {
					assert.InDelta(t, c.requests, slave.requests, 2)
					slave.output = "first"
				})
				printed := time.Now()
				assert.Equal(t, "first", <-out)
				assert.LessOrEqual(t, time.Since(printed), followPause)

				time.Sleep(time.Second + followPause/2)
				slave.locked(func() { slave.output += "last" })
				ended := time.Now()
				end()
				assert.Zero(t, time.Since(ended), "the end does not wait for the held request")
				assert.Equal(t, "last", <-out)
			})
		})
	}
}

func TestOutput_HoldsFewRequestsOnOneSlave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slave, out := new(quietSlave), make(chunkWriter)
		const readers = 3 * maxHeldRequests
		defer slave.follow(t, out, readers)()
		time.Sleep(longWait / 2)
		slave.locked(func() {
			assert.Equal(t, maxHeldRequests, slave.held)
			slave.output = "text"
		})

		printed := time.Now()
		for range readers {
			assert.Equal(t, "text", <-out)
		}
		assert.Less(t, time.Since(printed), time.Second, "the others poll meanwhile")
	})
}
