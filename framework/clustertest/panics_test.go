package clustertest

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport"
)

// A failureLog is a test that only records its errors.
type failureLog struct {
	testing.TB
	errors chan string
}

func (f failureLog) Errorf(format string, args ...any) { f.errors <- fmt.Sprintf(format, args...) }

// A handler's panic fails the test. A response that the handler aborts on purpose does not.
func TestFailOnPanics(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	test := failureLog{t, make(chan string, 2)}
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/abort" {
			panic(http.ErrAbortHandler)
		}
		panic("a planted bug")
	})
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error)
	go func() { served <- transport.ServeHTTP(ctx, ln, handler, nil, nil, failOnPanics(test, nil)) }()

	for _, path := range []string{"/abort", "/panic"} {
		answer, err := http.Get("http://" + ln.Addr().String() + path)
		if err == nil {
			_ = answer.Body.Close()
		}
		require.Error(t, err, path)
	}
	cancel()
	require.NoError(t, <-served)

	require.Len(t, test.errors, 1) // the server logs before it closes the connection
	require.Contains(t, <-test.errors, "a planted bug")
}
