package synccluster

import (
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// The leader m1 hands over only to a follower that is better connected, and before it gives up on any
// slave.
func TestHandover(t *testing.T) {
	for name, tc := range map[string]struct {
		cuts  string
		heirs []int
	}{
		"NoSlave":           {"m1-s1 m1-s2 m1-s3 m1-s4", []int{1, 2}},
		"OneSlave":          {"m1-s1 m2-s1", []int{2}},
		"EmbeddedLink":      {"m1-m2 m1-s2 m2-s1", []int{2}},
		"MastersLink":       {"m1-m3", []int{1}},
		"FollowersAreWorse": {"m1-m2 m1-s1 m2-s2 m2-s3 m3-s2 m3-s3", nil},
		"DeadMachine":       {"m1-m2 m3-m2 m1-s2 m3-s2", nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 1)
				defer c.StopAll()
				defer func() {
					for _, p := range slices.Concat(c.fprocs, c.slaves) {
						p.stop(t)
					}
				}()
				c.await("one leader", time.Minute, c.divided)
				require.NoError(t, c.Masters[c.Leaders()[0]].Transfer(t.Context(), c.Peers[0].ID))
				time.Sleep(6 * time.Second)
				problems := func(i int) string {
					w := httptest.NewRecorder()
					c.Masters[i].Handler().ServeHTTP(w, httptest.NewRequest("GET", "http://localhost/problems", nil))
					return w.Body.String()
				}
				epoch, _ := c.Masters[0].Leading()
				for link := range strings.FieldsSeq(tc.cuts) {
					c.network.Cut(link[:2], link[3:])
				}
				began, seen := time.Now(), ""
				for slices.Contains(c.Leaders(), 0) && time.Since(began) < 40*time.Second {
					seen += problems(0)
					time.Sleep(250 * time.Millisecond)
				}
				if tc.heirs == nil {
					now, _ := c.Masters[0].Leading()
					require.Equal(t, epoch, now)
					return
				}
				t.Logf("handed over after %v", time.Since(began))
				require.Less(t, time.Since(began), 14*time.Second)
				require.Contains(t, seen, "leader-poorly-connected")
				time.Sleep(time.Second)
				heir := c.Leaders()[0]
				require.Contains(t, tc.heirs, heir)
				require.NotContains(t, problems(heir), `"slave-`)
				time.Sleep(20 * time.Second)
				require.Equal(t, []int{heir}, c.Leaders())
				require.Contains(t, problems(heir), "leader-handed-over")
				require.NotRegexp(t, `leader-poorly-connected|"slave-`, problems(heir))
			})
		})
	}
}
