package registry

import (
	"net"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOpen_ExplainsARefusedLogin(t *testing.T) {
	for _, scheme := range []string{"Basic", "Bearer"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Www-Authenticate", scheme+` realm="http://`+r.Host+`/token"`)
			w.WriteHeader(http.StatusUnauthorized)
		}))
		t.Cleanup(server.Close)
		for user, want := range map[string]string{"": "the slave has no login", "me": "the slave's login"} {
			top, _, err := Open(server.Client(), true, server.Listener.Addr().String()+"/private:1", user, user, 1<<20)
			require.NoError(t, err)
			_, _, _, err = top(t.Context())
			require.ErrorContains(t, err, want, scheme)
			require.ErrorContains(t, err, "--image-credentials")
		}
	}
}

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestOpen_Retries(t *testing.T) {
	const bubbleStart = "Sat, 01 Jan 2000 00:00:"
	for name, c := range map[string]struct {
		status      int // zero refuses the connection
		retryAfter  string
		least, most time.Duration // until the second request
	}{
		"429 with seconds":   {429, "20", 20 * time.Second, 20 * time.Second},
		"503 with seconds":   {503, "20", 20 * time.Second, 20 * time.Second},
		"429 with a date":    {429, bubbleStart + "25 GMT", 25 * time.Second, 25 * time.Second},
		"503 with a date":    {503, bubbleStart + "25 GMT", 25 * time.Second, 25 * time.Second},
		"beyond the limit":   {503, "99999999999", 30 * time.Second, 30 * time.Second},
		"a date in the past": {503, "Fri, 31 Dec 1999 00:00:00 GMT", time.Millisecond, time.Second},
		"malformed":          {503, "soon", time.Millisecond, time.Second},
		"refused":            {0, "", time.Millisecond, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var asked []time.Time
				client := &http.Client{Transport: roundTripFunc(func(r *http.Request) (*http.Response, error) {
					asked = append(asked, time.Now())
					if c.status == 0 {
						return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
					}
					return &http.Response{StatusCode: c.status, Header: http.Header{"Retry-After": {c.retryAfter}}, Body: http.NoBody, Request: r}, nil
				})}
				top, _, err := Open(client, true, "registry.invalid/app:1", "", "", 1<<20)
				require.NoError(t, err)

				_, _, _, err = top(t.Context())
				require.Error(t, err)
				require.Len(t, asked, 6)
				require.WithinRange(t, asked[1], asked[0].Add(c.least), asked[0].Add(c.most))
			})
		})
	}
}

func FuzzRetryAfter(f *testing.F) {
	f.Add("20", "")
	f.Add("Sat, 01 Jan 2000 00:00:25 GMT", "Sat, 01 Jan 2000 00:00:05 GMT")
	f.Fuzz(func(t *testing.T, after, date string) {
		resp := &http.Response{StatusCode: http.StatusServiceUnavailable, Header: http.Header{"Retry-After": {after}, "Date": {date}}}
		wait, err := retryPolicy().Retry(0, resp, nil)
		require.NoError(t, err)
		require.Positive(t, wait)
		require.LessOrEqual(t, wait, maxWait)
	})
}
