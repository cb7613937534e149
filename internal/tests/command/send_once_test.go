package command

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// flakyMaster hosts a Chronos and a Marathon. It counts changes, and answers the first one with fail.
func flakyMaster(t *testing.T, fail func(http.ResponseWriter)) (address string, changes *atomic.Int32) {
	changes = new(atomic.Int32)
	answers := map[string]string{
		"/service/chronos/v1/scheduler/jobs/search": `[{"name": "dump"}]`,
		"/service/chronos/v1/scheduler/plan":        `{"after": {"name": "dump"}}`,
		"/service/marathon/v2/apps":                 `{"apps": [{"id": "/web"}]}`,
	}
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch answer, known := answers[r.URL.Path]; {
		case known:
			_, _ = io.WriteString(w, answer)
		case r.Method != http.MethodGet && changes.Add(1) == 1:
			fail(w)
		default:
			_, _ = io.WriteString(w, "null")
		}
	}))
	t.Cleanup(master.Close)
	return master.Listener.Addr().String(), changes
}

func TestSendOnce_OnlyHarmlessRequestsAreRepeated(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "once.yaml"), []byte("{name: dump, command: x, schedule: R1//P1D}"), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "daily.yaml"), []byte("{name: dump, command: x, schedule: 0 3 * * *}"), 0o644))

	hangUp := func(http.ResponseWriter) { panic(http.ErrAbortHandler) }
	breakOff := func(w http.ResponseWriter) { w.Header().Set("Content-Length", "10") }
	unavailable := func(why string) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) { http.Error(w, why, http.StatusServiceUnavailable) }
	}
	for _, x := range []struct {
		command  string
		fail     func(http.ResponseWriter)
		repeated bool
	}{
		{"jobs run dump", hangUp, false},
		{"jobs run --wait dump", breakOff, false},
		{"apps restart web", unavailable("The request may have been carried out."), false},
		{"apply DIR/once.yaml", hangUp, false},
		{"apply DIR/daily.yaml", unavailable("the outcome is unknown"), true},
		{"jobs run dump", unavailable("no leader is known"), true},
	} {
		t.Run(x.command, func(t *testing.T) {
			address, changes := flakyMaster(t, x.fail)
			_, errs, code := runMeros(t, append(strings.Fields(strings.Replace(x.command, "DIR", dir, 1)), "--master", address)...)
			if x.repeated {
				require.Zero(t, code, errs)
				require.EqualValues(t, 2, changes.Load())
				return
			}
			require.EqualValues(t, 1, changes.Load(), errs)
			require.NotZero(t, code)
			require.Contains(t, errs, "the outcome is unknown")
		})
	}
}
