//go:build integration

package slips

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A valid request with a large body is no slip, also while other bodies take all the room.
func TestBusy_LargeRequestMayBeRepeated(t *testing.T) {
	testenv.Integration(t)
	for _, c := range []struct {
		api     string
		via     forwarder
		request string
	}{
		{"marathon", direct, `POST /v2/apps {"id":"/new","cmd":"serve"}`},
		{"marathon", standby, `POST /v2/apps {"id":"/new","cmd":"serve"}`},
		{"launcher", direct, `POST /v1/jobs {"jobs":[{"id":"new","command":"serve"}]}`},
		{"launcher", frameworkTunnel, `POST /v1/jobs {"jobs":[{"id":"new","command":"serve"}]}`},
		{"launcher-batch", follower, `POST /v1/jobs {"jobs":[{"id":"new","command":"serve"}]}`},
		{"controller", direct, `PUT /v1/objects/new {"spec":{}}`},
		{"master-secured", direct, `PUT /access/policy {"rules":[{"principals":["alice","bob"],"grant":"admin"}]}`},
	} {
		t.Run(strings.TrimSpace(c.api+" "+string(c.via)), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, apis[slices.IndexFunc(apis, func(a *api) bool { return a.name == c.api })], c.via)
				before := w.observe()
				large := parseRequest(c.request)
				large.body = strings.Repeat(" ", 100<<10) + large.body

				entry, prefix := w.entry()
				mux := http.NewServeMux()
				port := httpguard.Wrap(httpguard.Config{}, mux) // as on a master's own port
				mux.Handle("/", entry)
				mux.HandleFunc("/hog", func(_ http.ResponseWriter, r *http.Request) {
					_, _ = io.Copy(io.Discard, r.Body)
					status, answer := w.sendTo(port, prefix, large)
					assert.Equal(t, http.StatusServiceUnavailable, status, answer)
					assert.Contains(t, answer, "too many large requests")
					assert.Equal(t, c.via != direct, doubt.InAnswer(status, nil, answer), answer)
				})
				port.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", "/hog", bytes.NewReader(make([]byte, 64<<20+64<<10))))
				settle()
				require.Empty(t, changes(before, w.observe()))

				status, answer := w.sendTo(port, prefix, large)
				assert.Less(t, status, 300, answer)
			})
		})
	}
}
