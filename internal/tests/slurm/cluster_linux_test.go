//go:build integration

package slurm

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/testutil/slurmcluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestMain(m *testing.M) {
	testenv.SetParallel(16)
	os.Exit(m.Run())
}

// closeAtEnd removes the cluster after the test, and shows its logs if the test has failed.
func closeAtEnd(t *testing.T, c *slurmcluster.Cluster) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Logs())
		}
		assert.NoError(t, c.Close())
	})
}
