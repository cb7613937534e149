package s3

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPut_RepeatsAThrottledAbort(t *testing.T) {
	t.Parallel()
	attempts := 0
	m := mock{intercept: func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodDelete {
			return false
		}
		attempts++
		return attempts <= 2 && refuse(w, http.StatusServiceUnavailable, "SlowDown")
	}}
	require.Error(t, m.open(t, Config{}).Put(t.Context(), "k", 8, strings.NewReader("abcde")))
	require.Equal(t, []string{"1:abcd", "abort new"}, m.written())
}

func TestPut_ReusesAnUploadThatCannotBeAborted(t *testing.T) {
	var begun atomic.Int64
	var expired atomic.Bool
	m := mock{intercept: func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Query().Has("uploads"):
			begun.Add(1)
		case r.Method == http.MethodPut && expired.Swap(false):
			return refuse(w, http.StatusNotFound, "NoSuchUpload")
		}
		return r.Method == http.MethodDelete && refuse(w, http.StatusForbidden, "AccessDenied")
	}}
	s := m.open(t, Config{})
	put := func(content string) error { return s.Put(t.Context(), "k", 8, strings.NewReader(content)) }
	require.Error(t, put("short"))
	require.Error(t, put("short"))
	require.NoError(t, put("abcdefgh"))
	require.Equal(t, []string{"1:shor", "1:shor", "1:abcd", "2:efgh", "complete"}, m.written())
	require.EqualValues(t, 1, begun.Swap(0))

	require.Error(t, put("short"))
	expired.Store(true)
	require.ErrorContains(t, put("abcdefgh"), "NoSuchUpload")
	require.NoError(t, put("abcdefgh"))
	require.EqualValues(t, 2, begun.Load(), "an upload that the bucket has removed is forgotten")
}

func TestAbortAbandoned_TakesOwnFailedUploadsAtOnce(t *testing.T) {
	var allowed atomic.Bool
	m := mock{intercept: func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet {
			fmt.Fprintf(w, "<R><Upload><Key>k</Key><UploadId>new</UploadId><Initiated>%s</Initiated></Upload></R>", time.Now().Format(time.RFC3339))
			return true
		}
		return r.Method == http.MethodDelete && !allowed.Load() && refuse(w, http.StatusForbidden, "AccessDenied")
	}}
	s := m.open(t, Config{Region: "any"})
	require.Error(t, s.Put(t.Context(), "k", 8, strings.NewReader("abcde")))
	refused, err := s.AbortAbandoned(t.Context(), "")
	require.ErrorContains(t, err, "AccessDenied")
	require.Equal(t, 1, refused)

	allowed.Store(true)
	refused, err = s.AbortAbandoned(t.Context(), "")
	require.NoError(t, err)
	require.Zero(t, refused)
	require.Equal(t, []string{"1:abcd", "abort new"}, m.written())
}
