package master_test

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/filestore"
)

// An ownDisk has the same path on every master.
type ownDisk struct{ filestore.Dir }

func (ownDisk) String() string { return "/srv/files" }

func TestFiles_OnEachMastersOwnDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memtransport.New()
		dial.Substitute = network.Dial
		defer func() { dial.Substitute = nil }()
		disks := []string{t.TempDir(), t.TempDir(), t.TempDir()}
		cluster := synccluster.New(t, network, synccluster.MemoryDir)
		cluster.NewMaster = func(i int, cfg master.Config) (*master.Master, error) {
			cfg.Files = ownDisk{filestore.Dir(disks[i])}
			return master.New(cfg)
		}
		addresses := cluster.StartAll()
		defer cluster.StopAll()
		c, err := client.New(client.Config{Masters: addresses})
		require.NoError(t, err)
		defer c.Close()

		unshared := func() (masters []string) {
			time.Sleep(40 * time.Second)
			problems, err := c.Problems(t.Context())
			require.NoError(t, err)
			for _, p := range problems {
				if p.Code == "files-unshared" {
					masters = append(masters, p.Subject)
				}
			}
			return masters
		}
		require.Empty(t, unshared(), "the store was never used")

		_, err = (&files.Client{Transport: c, Patience: time.Minute}).PutBytes(t.Context(), files.KindFile, []byte("text"))
		require.NoError(t, err)
		leader := cluster.Leader()
		repaired, other := (leader+1)%3, (leader+2)%3
		require.ElementsMatch(t, []string{addresses[repaired], addresses[other]}, unshared())

		require.NoError(t, os.CopyFS(disks[repaired], os.DirFS(disks[leader])))
		require.Equal(t, []string{addresses[other]}, unshared())
	})
}
