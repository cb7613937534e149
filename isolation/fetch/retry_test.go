package fetch

import (
	"archive/tar"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

// failOnce serves body, except to the first request.
func failOnce(t *testing.T, fail http.HandlerFunc, body []byte) (url string) {
	var failed atomic.Bool
	return serve(t, func(w http.ResponseWriter, r *http.Request) {
		if failed.Swap(true) {
			_, _ = w.Write(body)
		} else {
			fail(w, r)
		}
	}).URL
}

func answerWith(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
}

func TestRetry_AfterATransientFailure(t *testing.T) {
	t.Parallel()
	const size = 30_000
	want := strings.Repeat("x", size)
	cut := func(w http.ResponseWriter, _ *http.Request) { // longer than the file, and the disk does not hold both
		w.Header().Set("Content-Length", strconv.Itoa(2*size))
		_, _ = w.Write(make([]byte, size+1000))
	}

	for name, c := range map[string]struct {
		fail           http.HandlerFunc
		cache, extract bool
	}{
		"503":         {fail: answerWith(http.StatusServiceUnavailable)},
		"429":         {fail: answerWith(http.StatusTooManyRequests)},
		"no answer":   {fail: func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }},
		"cut":         {fail: cut},
		"cut cached":  {fail: cut, cache: true},
		"cut archive": {fail: cut, extract: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path, body := "/file", []byte(want)
			if c.extract {
				path, body = "/file.tgz", tgz(tar.Header{Name: "file", Size: size})
			}
			cfg := Config{Allow: loopback, Cache: filepath.Join(base(t), "cache"), DiskLimit: func(string) int64 { return size * 3 / 2 }}

			dir, err := get(t, fetcher(t, cfg), offer.URI{Value: failOnce(t, c.fail, body) + path, Cache: c.cache, Extract: c.extract})
			require.NoError(t, err)
			require.Equal(t, want, content(t, dir, "file"))
		})
	}
}

func TestRetry_NotAfterARefusal(t *testing.T) {
	t.Parallel()
	_, err := get(t, fetcher(t, Config{Allow: loopback}), offer.URI{Value: failOnce(t, answerWith(http.StatusForbidden), nil) + "/file"})
	require.ErrorContains(t, err, "403 Forbidden")
}

func TestRetry_WaitsAsToldWithinTheTimeout(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	url := failOnce(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "9")
		w.WriteHeader(http.StatusTooManyRequests)
	}, nil)

	_, err := get(t, fetcher(t, Config{Allow: loopback, Timeout: 2 * time.Second}), offer.URI{Value: url + "/file"})
	require.ErrorContains(t, err, "timed out after 2s")
}

func TestRetry_GivesUp(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	closed := serve(t, nil)
	closed.Close()
	url := strings.Replace(closed.URL, "127.0.0.1", "127.0.0.2", 1) // another test may be given the port meanwhile

	_, err := get(t, fetcher(t, Config{Allow: loopback}), offer.URI{Value: url + "/file"})
	require.ErrorContains(t, err, "connect: connection refused (tried 6 times)")
}

// A download keeps its slot while it pauses or waits, and other users' tasks wait for that slot.
func TestRetry_LeavesTheSlotToOthers(t *testing.T) {
	t.Parallel()
	for want, fail := range map[string]http.HandlerFunc{
		"timeout awaiting response headers": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"504 Gateway Timeout":               answerWith(http.StatusGatewayTimeout),
		"(allowed: pauses of 10s in all)": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "11")
			w.WriteHeader(http.StatusServiceUnavailable)
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			cfg := Config{Allow: loopback}
			if strings.HasPrefix(want, "timeout") {
				cfg.Stall = time.Second
			}
			_, err := get(t, fetcher(t, cfg), offer.URI{Value: failOnce(t, fail, nil) + "/file"})
			require.ErrorContains(t, err, want)
		})
	}
}

func TestRetry_FailuresOfDNS(t *testing.T) {
	for failure, want := range map[net.DNSError]bool{
		{Err: "server misbehaving", IsTemporary: true}:           true,
		{Err: "i/o timeout", IsTemporary: true, IsTimeout: true}: false,
		{Err: "no such host", IsNotFound: true}:                  false,
	} {
		_, retried := errors.AsType[transientError](requestError(&net.OpError{Op: "dial", Err: &failure}))
		require.Equal(t, want, retried, failure.Err)
	}
}
