package synccluster

import (
	"context"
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
		direct      bool // the change is committed without the core
		timeout     time.Duration
		status      int
		words       string
		inDoubt     bool
	}{
		"Deposed": {fault: cutOff, timeout: time.Minute,
			status: http.StatusServiceUnavailable, words: "the outcome is unknown", inDoubt: true},
		"DeposedWithoutTheCore": {fault: cutOff, direct: true, timeout: time.Minute,
			status: http.StatusServiceUnavailable, words: "the outcome is unknown", inDoubt: true},
		"TimedOut": {fault: cutOff, timeout: 50 * time.Millisecond,
			status: http.StatusGatewayTimeout, words: "the outcome is unknown", inDoubt: true},
		"NotForwarded": {fault: cutOff, viaFollower: true, timeout: time.Minute,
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
				post := func(on int, path, body string, timeout time.Duration) *httptest.ResponseRecorder {
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					defer cancel()
					r := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://localhost"+path, strings.NewReader(body))
					r.Header.Set("Content-Type", "application/json")
					w := httptest.NewRecorder()
					c.Masters[on].Handler().ServeHTTP(w, r)
					return w
				}
				require.Eventually(t, func() bool {
					return post(follower, "/operate", `{"verb": "weight", "role": "a", "weight": 2}`, time.Minute).Code == http.StatusOK
				}, time.Minute, time.Second)

				tc.fault(c, leader, follower)
				asked := leader
				if tc.viaFollower {
					asked = follower
				}
				path, body := "/operate", `{"verb": "weight", "role": "a", "weight": 3}`
				if tc.direct {
					path, body = "/tokens", `{"life_s": 600}`
				}
				w := post(asked, path, body, tc.timeout)
				assert.Equal(t, tc.status, w.Code)
				assert.Contains(t, w.Body.String(), tc.words)
				assert.Equal(t, tc.inDoubt, w.Header().Get(doubt.Header) != "")
			})
		})
	}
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
