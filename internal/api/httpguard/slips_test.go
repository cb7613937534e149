package httpguard

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCheckDryRun(t *testing.T) {
	for text, asks := range map[string]bool{
		"dryRun": true, "dry_run=": true, "--dry-run=All": true, "a=1;DRYRN=1": true, "a=1?dry%5Frun=1": true, "dry=false&dry=true": true,
		"dryRun=False": false, "dry_run=0": false, "dryer=1": false, "name=dryrun": false,
	} {
		assert.Equal(t, asks, CheckDryRun(httptest.NewRequest("DELETE", "/?"+text, nil), nil) != nil, text)
		assert.Equal(t, asks, CheckDryRun(httptest.NewRequest("POST", "/", nil), []byte(text)) != nil, "the form %s", text)
		assert.NoError(t, CheckDryRun(httptest.NewRequest("GET", "/?"+text, nil), nil))
	}
	for body, asks := range map[string]bool{
		`{"a":[1],"dry_run":"true","cut`: true, `{"dryRun":false}`: false, `{"env":{"DRY_RUN":"1"},"cmd":"a&dryrun=1"}`: false,
	} {
		assert.Equal(t, asks, CheckDryRun(httptest.NewRequest("PUT", "/", nil), []byte(body)) != nil, body)
	}
}

// The checks leave the body and its error to the route.
func TestCheckQuery(t *testing.T) {
	for query, valid := range map[string]bool{"": true, "a=1&b": true, "a=%3B%25": true, "a=1;b=2": false, "a=1;": false, "a=50%": false, "%zz=1": false} {
		for _, method := range []string{"POST", "PUT", "PATCH", "DELETE"} {
			require.Equal(t, valid, CheckQuery(httptest.NewRequest(method, "/?"+query, nil)) == nil, "%s %s", method, query)
		}
		require.NoError(t, CheckQuery(httptest.NewRequest("GET", "/?"+query, nil)))
		require.NoError(t, CheckQuery(httptest.NewRequest("HEAD", "/?"+query, nil)))
	}
}

func FuzzPeekBody(f *testing.F) {
	f.Add([]byte(`{"dryRun":true}`))
	f.Add([]byte(strings.Repeat("[", smallBody+1)))
	f.Fuzz(func(t *testing.T, body []byte) {
		r := httptest.NewRequest("PUT", "/", io.MultiReader(bytes.NewReader(body), iotest.ErrReader(ErrBusy)))
		if CheckDryRun(r, PeekBody(r)) != nil {
			require.Error(t, CheckNoBody(r))
		}
		read, err := io.ReadAll(r.Body)
		require.ErrorIs(t, err, ErrBusy)
		require.Equal(t, string(body), string(read))
	})
}

func TestLogDeletions_LeavesDryRunsOut(t *testing.T) {
	for query, logged := range map[string]bool{"": true, "dry_run=false": true, "dry_run=true": false} {
		var log bytes.Buffer
		h := LogDeletions(slog.New(slog.NewTextHandler(&log, nil)), http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("DELETE", "/?"+query, nil))
		assert.Equal(t, logged, log.Len() > 0, query)
	}
}
