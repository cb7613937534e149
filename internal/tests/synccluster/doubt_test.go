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
	"github.com/meros-project/meros/internal/testutil/synccluster"
)

// Released clients decide by these statuses and words whether they may repeat a change.
func TestDoubt_MastersKeepTheirStatusesAndWords(t *testing.T) {
	for name, tc := range map[string]struct {
		fault       func(c *cluster, leader, follower int)
		viaFollower bool
		timeout     time.Duration
		status      int
		words       string
		inDoubt     bool
	}{
		"Deposed": {fault: cutOff, timeout: time.Minute,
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
				setWeight := func(on int, weight string, timeout time.Duration) *httptest.ResponseRecorder {
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					defer cancel()
					body := strings.NewReader(`{"verb": "weight", "role": "a", "weight": ` + weight + `}`)
					r := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://localhost/operate", body)
					r.Header.Set("Content-Type", "application/json")
					w := httptest.NewRecorder()
					c.Masters[on].Handler().ServeHTTP(w, r)
					return w
				}
				require.Eventually(t, func() bool { return setWeight(follower, "2", time.Minute).Code == http.StatusOK },
					time.Minute, time.Second)

				tc.fault(c, leader, follower)
				asked := leader
				if tc.viaFollower {
					asked = follower
				}
				w := setWeight(asked, "3", tc.timeout)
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
	}, time.Minute, time.Second, "%s still knows a leader", synccluster.Host(follower))
}
