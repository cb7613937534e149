package journal

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestReservationBackup_Fixture(t *testing.T) {
	t.Parallel()
	b := &ReservationBackup{Path: "testdata/reservations", Log: slog.New(slog.DiscardHandler)}
	records, restored, err := b.Restore(nil)
	require.NoError(t, err)
	require.True(t, restored)
	was := records[0].(*slavecore.Registered)
	disk, err := resource.Must("disk:64").Reserve(resource.Reservation{Type: resource.Dynamic, Role: "db",
		Labels: []resource.Label{{Key: "owner", Value: "postgres"}}})
	require.NoError(t, err)
	volume, err := disk.WithVolume(resource.Volume{ID: "v-1", ContainerPath: "data"})
	require.NoError(t, err)
	require.Equal(t, offer.SlaveID("s-1"), was.Slave.ID)
	require.Equal(t, offer.ClusterID("cluster-1"), was.Cluster)
	require.False(t, was.Proof.IsZero())
	require.True(t, was.Slave.Resources.Volumes().Equal(volume), "%v", was.Slave.Resources)

	file, err := os.ReadFile(b.Path)
	require.NoError(t, err)
	b.Path = filepath.Join(t.TempDir(), "reservations")
	for at := range file {
		damaged := bytes.Clone(file)
		damaged[at] ^= 1
		require.NoError(t, os.WriteFile(b.Path, damaged, 0o600))
		_, _, err := b.Restore(nil)
		require.ErrorContains(t, err, b.Path, "byte %d", at)
		_, restored, err = b.Restore(records)
		require.NoError(t, err, "an intact journal does not need it")
		require.False(t, restored)
	}
}
