package work

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/httpguard"
)

func TestSubmit_TriesAgainWhenTheServerIsBusy(t *testing.T) {
	t.Setenv("MEROS_CONFIG", filepath.Join(t.TempDir(), "none"))
	var attempts, accepted atomic.Int32
	routes := http.NewServeMux()
	guard := httpguard.Wrap(httpguard.Config{}, routes)
	routes.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{}`) })
	routes.HandleFunc("POST /service/meros-batch/v1/jobs", func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		accepted.Add(1)
		fmt.Fprint(w, `{"ids": ["j"]}`)
	})

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || attempts.Add(1) > 1 {
			guard.ServeHTTP(w, r)
			return
		}
		// The first attempt arrives while another body takes all the room.
		routes.HandleFunc("/hog", func(_ http.ResponseWriter, hog *http.Request) {
			_, _ = io.Copy(io.Discard, hog.Body)
			guard.ServeHTTP(w, r)
		})
		guard.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", "/hog", bytes.NewReader(make([]byte, 65<<20))))
	}))
	defer server.Close()

	long := strings.Repeat("x", 30<<10)
	cmd := newSubmit()
	cmd.SetArgs([]string{"--master", server.URL, "--", "echo", long, long, long})
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	require.NoError(t, cmd.ExecuteContext(t.Context()))
	assert.EqualValues(t, 2, attempts.Load())
	assert.EqualValues(t, 1, accepted.Load())
}

func TestSubmit_NamesAnIDThatItCannotPrint(t *testing.T) {
	t.Setenv("MEROS_CONFIG", filepath.Join(t.TempDir(), "none"))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"ids": ["j7"]}`) }))
	defer server.Close()
	_, closed := io.Pipe()
	require.NoError(t, closed.Close())

	for _, json := range []string{"--json=false", "--json"} {
		cmd := newSubmit()
		cmd.SetArgs([]string{"--master", server.URL, json, "--", "true"})
		cmd.SetOut(closed)
		cmd.SetErr(io.Discard)
		assert.ErrorContains(t, cmd.ExecuteContext(t.Context()), "submitted as j7", json)
	}
}
