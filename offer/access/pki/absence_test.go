package pki_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access/pki"
)

// A slave whose certificate expired while the cluster was off returns by itself, even if it starts first.
func TestAbsence_SlaveRenewsByItself(t *testing.T) {
	testenv.Integration(t) // it waits for a certificate to expire
	c := newCluster(t, election.InDir(filepath.Join(t.TempDir(), "master")))
	require.NoError(t, c.RevokeCertificate(t.Context(), idOf(c.viewer("other")))) // which stores the time at once
	before := c.join(c.token(pki.TokenSpec{Join: true, Groups: []string{"slave"}, CertLifetime: 5 * time.Second}).Token)
	c.stop()
	testenv.Eventually(t, "the certificate expires", func() bool { return time.Now().After(before.Expires()) })

	slave, err := pki.Open(t.Context(), pki.Config{Dir: filepath.Dir(before.Files().Key)})
	require.NoError(t, err)
	synccluster.Run(t, slave.Run)
	c.start()
	testenv.Eventually(t, "it is renewed", func() bool { return slave.Expires().After(time.Now()) })
	require.Equal(t, idOf(before), idOf(slave))
	c.expect(200, "", slave.TLS(), "GET", "/ca/trust", "", "")
	c.expect(401, "expired", before.TLS(), "GET", "/ca/trust", "", "")
}
