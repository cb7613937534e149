package work

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// Rank 0 has failed on host a. Rank 1 is being killed there, and host b is silent.
func TestAbandon_NamesTheSilentHost(t *testing.T) {
	for name, mpi := range map[string]bool{"Gang": false, "MPI": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var notices strings.Builder
				j := &runJob{flags: &runFlags{count: 4, mpi: mpi}, notices: &notices, left: 4, cause: &offer.Status{State: offer.Failed}, failedAt: time.Now(),
					members: []runMember{{host: "a", ended: true}, {host: "a", ended: true}, {host: "b"}, {host: "b"}}}
				require.False(t, j.abandon(), "b has had no time to confirm the kill")
				j.members[1] = runMember{host: "a", killing: true}
				time.Sleep(killTimeout + time.Second)
				require.False(t, j.abandon(), "a has confirmed the kill")
				j.members[1].ended = true
				if !mpi {
					require.False(t, j.abandon(), "only the master can tell that b is dead")
					j.members[2].lost, j.members[3].lost = true, true
				}
				require.True(t, j.abandon())
				require.False(t, j.abandon())
				require.Equal(t, "meros: no answer from b; the ranks there are killed when their slave is back\n", notices.String())
			})
		})
	}
}
