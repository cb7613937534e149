//go:build integration

package exits

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/ca"
)

// holder returns the ID of the machine's certificate.
func (m *machine) holder() string {
	id, err := ca.Open(m.c.path(m.name, "pki"), nil)
	require.NoError(m.c.t, err)
	return ca.SubjectOf(id.Leaf()).ID
}

// A service manager restarts the slave at once, with a token that has uses left.
func TestRevocation_OutlastsARestart(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		m := c.join("ash", permanent)
		c.run("ca revoke " + m.holder())
		time.Sleep(20 * time.Second)
		require.ErrorIs(t, m.stop(), ca.ErrRevoked)

		for range 2 {
			require.ErrorIs(t, m.start(), ca.ErrRevoked)
		}
	})
}

func TestRevocation_ExplainsAnAbsentSlave(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		m := c.join("ash", permanent)
		time.Sleep(time.Second)
		c.run("ca revoke " + m.holder())
		time.Sleep(time.Minute)

		advice := find(t, `slave-unreachable, warning.*\n.*has been revoked.*meros (token create .*)`, c.run("status"))
		m.token = c.newToken(advice[0])
		require.NoError(t, m.start())
		require.EqualValues(t, "s-1", m.Slave().ID())
	})
}

// A slave returns under an ID that the registry lacks, with a certificate that it has not seen it use.
func TestReturn_LinksTheCertificateToTheSlave(t *testing.T) {
	for name, comeBack := range map[string]func(*testing.T, *cluster) *machine{
		"AfterARestore": func(t *testing.T, c *cluster) *machine {
			snapshot, workDir := c.path("snapshot"), c.path("master", "master")
			c.run("snapshot save " + snapshot)
			m := c.join("ash", permanent)

			require.NoError(t, c.master.stop())
			require.NoError(t, os.RemoveAll(workDir))
			c.run("snapshot restore " + snapshot + " --work-dir " + workDir + " --advertise " + masterAddress)
			c.startMaster()
			c.run("resume --yes")
			return m
		},
		"AfterALeave": func(t *testing.T, c *cluster) *machine {
			m := c.join("ash", autoscaled)
			time.Sleep(time.Second)
			require.NoError(t, m.stop())

			require.NoError(t, os.RemoveAll(c.path("ash", "pki")))
			require.NoError(t, m.start())
			return m
		},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				m := comeBack(t, c)
				time.Sleep(2 * time.Minute)
				require.NotContains(t, c.run("status"), m.holder(), "it is listed as never registered")

				c.run("gone --yes ash")
				time.Sleep(10 * time.Second)
				require.Regexp(t, m.holder()+".*revoked", c.run("ca"))
			})
		})
	}
}

func TestVanish_ABusyEphemeralWorkerIsANotice(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		m := c.join("spot", autoscaled)
		c.run("submit -- work batch")
		c.await("the job", time.Minute, func() bool { return c.running("batch") == 1 })
		c.join("ash", permanent)

		c.quietly(func() { vanish(m) })
		require.Equal(t, []string{"spot", "ash"}, c.startsOf("batch"))
	})
}

func TestExplain_NamesTheInstancesThatAreInTheWay(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.join("ash", permanent)
		c.apply(`{id: /web, cmd: serve web, constraints: [[hostname, UNIQUE]]}`)
		c.run("apps restart /web --detach")
		time.Sleep(10 * time.Second)

		require.Contains(t, c.run("explain /web"), "fits no slave beside the other instances of its service")
	})
}
