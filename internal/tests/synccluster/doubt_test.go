package synccluster

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/doubt"
)

// Released clients decide by these statuses and words whether they may repeat a change.
func TestDoubt_MastersKeepTheirStatusesAndWords(t *testing.T) {
	for name, tc := range map[string]struct {
		fault       func(c *cluster, leader, follower int)
		viaFollower bool
		late        bool // the fault comes when the follower has connected, and sends the body
		direct      bool // the change is committed without the core
		mesos       bool // it is a call of Mesos' operator API, which redirects what was not done
		timeout     time.Duration
		status      int
		words       string
		inDoubt     bool
	}{
		"Deposed": {fault: cutOff, timeout: time.Minute,
			status: http.StatusServiceUnavailable, words: "the outcome is unknown", inDoubt: true},
		"DeposedWithoutTheCore": {fault: cutOff, direct: true, timeout: time.Minute,
			status: http.StatusServiceUnavailable, words: "the outcome is unknown", inDoubt: true},
		"DeposedInMesosCall": {fault: cutOff, mesos: true, timeout: time.Minute,
			status: http.StatusServiceUnavailable, words: "the outcome is unknown", inDoubt: true},
		"TimedOut": {fault: cutOff, timeout: 50 * time.Millisecond,
			status: http.StatusGatewayTimeout, words: "the outcome is unknown", inDoubt: true},
		"NotSent": {fault: cutOff, viaFollower: true, timeout: time.Minute,
			status: http.StatusServiceUnavailable, words: "cannot be reached"},
		"NotForwarded": {fault: cutOff, late: true, viaFollower: true, timeout: time.Minute,
			status: http.StatusBadGateway, words: "does not answer", inDoubt: true},
		"NoLeader": {fault: loseQuorum, viaFollower: true, timeout: time.Minute,
			status: http.StatusServiceUnavailable, words: "no master is the leader"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMasters(t, 1)
				defer c.StopAll()
				leader := c.Leader()
				follower := (leader + 1) % len(c.Masters)
				post := func(on int, path string, body io.Reader, timeout time.Duration) *httptest.ResponseRecorder {
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					defer cancel()
					r := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://localhost"+path, body)
					r.Header.Set("Content-Type", "application/json")
					w := httptest.NewRecorder()
					c.Masters[on].Handler().ServeHTTP(w, r)
					return w
				}
				require.Eventually(t, func() bool {
					return post(follower, "/operate", strings.NewReader(`{"verb": "weight", "role": "a", "weight": 2}`), time.Minute).Code == http.StatusOK
				}, time.Minute, time.Second)

				asked := leader
				if tc.viaFollower {
					asked = follower
				}
				path, body := "/operate", `{"verb": "weight", "role": "a", "weight": 3}`
				if tc.direct {
					path, body = "/tokens", `{"life_s": 600}`
				}
				if tc.mesos {
					path, body = "/api/v1", `{"type": "UPDATE_WEIGHTS", "update_weights": {"weight_infos": [{"role": "a", "weight": 3}]}}`
				}
				var sent io.Reader = strings.NewReader(body)
				if tc.late { // a follower reads the first 64 KiB before it connects
					path = "/api/v1/scheduler"
					sent = io.MultiReader(strings.NewReader(strings.Repeat(" ", 128<<10)), onRead(func() { tc.fault(c, leader, follower) }), sent)
				} else {
					tc.fault(c, leader, follower)
				}
				w := post(asked, path, sent, tc.timeout)
				assert.Equal(t, tc.status, w.Code)
				assert.Contains(t, w.Body.String(), tc.words)
				assert.Equal(t, tc.inDoubt, w.Header().Get(doubt.Header) != "")
			})
		})
	}
}

// onRead is an empty reader that calls the function.
type onRead func()

func (f onRead) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

func cutOff(c *cluster, leader, _ int) { c.CutOff(leader) }

func loseQuorum(c *cluster, leader, follower int) {
	c.CutOff(leader)
	c.CutOff(follower)
	require.Eventually(c.t, func() bool {
		_, known := c.Masters[follower].Leader()
		return !known
	}, time.Minute, time.Second, "the follower still knows a leader")
}
