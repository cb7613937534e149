package s3

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// A mock accepts every upload, and records requests.
type mock struct {
	// intercept reports whether it has answered. Calls do not overlap.
	intercept func(w http.ResponseWriter, r *http.Request) bool

	mu     sync.Mutex
	writes []string // the accepted ones
	last   *http.Request
	dialed string
}

// open returns a store with parts of 4 bytes. Whatever the endpoint, it can only reach the mock.
func (m *mock) open(t *testing.T, cfg Config) *store {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { m.serve(t, w, r) }))
	t.Cleanup(server.Close)
	cfg.Bucket = "jobs"
	if cfg.Endpoint == "" {
		cfg.Endpoint = server.URL
	}
	if cfg.Credentials == nil {
		cfg.AccessKey, cfg.SecretKey = "made-up", offer.Secret("also-made-up")
	}
	s, err := newStore(cfg, func(ctx context.Context, _, address string) (net.Conn, error) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.dialed = address
		return new(net.Dialer).DialContext(ctx, "tcp", server.Listener.Addr().String())
	})
	require.NoError(t, err)
	s.partSize = 4
	return s
}

func (m *mock) serve(t *testing.T, w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.last = r.Clone(context.Background())
	switch query := r.URL.Query(); {
	case m.intercept != nil && m.intercept(w, r):
	case query.Has("location"):
		fmt.Fprint(w, "<LocationConstraint>eu-north-1</LocationConstraint>")
	case query.Has("uploads"):
		fmt.Fprint(w, "<R><UploadId>new</UploadId></R>")
	case r.Method == http.MethodPut:
		sum := md5.Sum(body)
		assert.Equal(t, base64.StdEncoding.EncodeToString(sum[:]), r.Header.Get("Content-Md5"))
		m.writes = append(m.writes, query.Get("partNumber")+":"+string(body))
	case r.Method == http.MethodPost:
		m.writes = append(m.writes, "complete")
		fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>jobs</Bucket></CompleteMultipartUploadResult>")
	case r.Method == http.MethodDelete:
		m.writes = append(m.writes, "abort "+query.Get("uploadId"))
		w.WriteHeader(http.StatusNoContent)
	}
}

func (m *mock) written() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.writes)
}

func (m *mock) lastRequest() (r *http.Request, dialed string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.last, m.dialed
}

func refuse(w http.ResponseWriter, status int, code string) bool {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%[1]s</Message></Error>", code)
	return true
}
