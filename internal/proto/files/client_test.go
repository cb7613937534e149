package files_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/streak"
	"github.com/meros-project/meros/internal/proto/files"
)

// frozenLeader returns a client whose leader sends the start of an answer and then hangs. After two
// seconds another leads, and sends a whole answer.
func frozenLeader(t *testing.T, start, whole string) *files.Client {
	elected := time.Now().Add(2 * time.Second)
	route := files.NewRoute(func(context.Context) (string, error) {
		if time.Now().Before(elected) {
			return "frozen", nil
		}
		return "next", nil
	}, func(_ context.Context, address string) (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			_, _ = far.Read(make([]byte, 4096))
			go io.Copy(io.Discard, far)
			if strings.HasPrefix(address, "next") {
				_, _ = io.WriteString(far, whole)
			} else {
				_, _ = io.WriteString(far, start)
			}
			<-t.Context().Done()
		}()
		return near, nil
	})
	return &files.Client{Transport: route}
}

func TestRoute_LeavesAFrozenLeader(t *testing.T) {
	const ok = "HTTP/1.1 200 OK\r\nContent-Length: "
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ref, err := frozenLeader(t, "", ok+"11\r\n\r\n"+`{"ref":"r"}`).PutBytes(t.Context(), files.KindFile, []byte("abcd"))
		require.NoError(t, err)
		require.EqualValues(t, "r", ref)
		require.Less(t, time.Since(began), 3*time.Second)

		began = time.Now()
		r, err := frozenLeader(t, ok+"4\r\n\r\nab", ok+"2\r\n\r\ncd").Open(t.Context(), refTo("abcd").Text())
		require.NoError(t, err)
		defer r.Close()
		text, err := io.ReadAll(r)
		require.NoError(t, err)
		require.Equal(t, "abcd", string(text))
		require.Less(t, time.Since(began), 3*time.Second)
	})
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// An upload that has taken longer than Patience is still repeated after a failover.
func TestClient_PatienceCountsFromTheFirstFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		c := &files.Client{Patience: 5 * time.Second, Transport: transportFunc(func(*http.Request) (*http.Response, error) {
			time.Sleep(time.Until(began.Add(10 * time.Second)))
			return nil, errors.New("no leader")
		})}
		require.ErrorContains(t, c.Ready(t.Context()), "no leader")
		require.InDelta(t, 14, time.Since(began).Seconds(), 1)
	})
}

// A flakyStore reads each upload whole, and fails the first.
type flakyStore struct{ attempts int }

func (s *flakyStore) RoundTrip(req *http.Request) (*http.Response, error) {
	_, _ = io.Copy(io.Discard, req.Body)
	s.attempts++
	if s.attempts == 1 {
		return nil, io.ErrUnexpectedEOF
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"ref": "stored"}`))}, nil
}

func TestPut_CountsRepeatedBytesOnce(t *testing.T) {
	var store flakyStore
	var done int64
	c := files.Client{Transport: &store, Progress: func(bytes int64) { done += bytes }}
	_, err := c.PutBytes(t.Context(), files.KindValue, []byte("12345"))
	require.NoError(t, err)
	require.Equal(t, 2, store.attempts)
	require.EqualValues(t, 5, done)
}

// Behind a proxy nothing is heard while the leader writes to a slow bucket.
func TestPut_GetsLongerAndIsListedUntilItSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failures streak.Set
		var listed []int
		c := files.Client{Failures: &failures, Patience: time.Hour, Transport: transportFunc(func(req *http.Request) (*http.Response, error) {
			listed = append(listed, len(failures.Repeated()))
			select {
			case <-time.After(3 * time.Minute):
				return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"ref": "stored"}`))}, nil
			case <-req.Context().Done():
				return nil, context.Cause(req.Context())
			}
		})}
		_, err := c.PutBytes(t.Context(), files.KindValue, []byte("12345"))
		require.NoError(t, err)
		require.Equal(t, []int{0, 0, 0, 1}, listed)
		require.Empty(t, failures.Repeated())
	})
}

func TestClient_WaitingForATurnIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failures streak.Set
		c := files.Client{Failures: &failures, Patience: time.Minute, Transport: transportFunc(func(*http.Request) (*http.Response, error) {
			require.Empty(t, failures.Repeated())
			return &http.Response{StatusCode: http.StatusTooManyRequests, Body: http.NoBody}, nil
		})}
		require.Error(t, c.Ready(t.Context()))
	})
}
