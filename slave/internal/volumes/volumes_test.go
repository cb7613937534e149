package volumes

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func volumeOf(role, id string, size int64) (free, made resource.Resources) {
	disk := resource.NewScalar("disk", resource.Units(size))
	disk.Reservations = []resource.Reservation{{Type: resource.Static, Role: role}}
	free, _ = resource.New(disk)
	disk.Volume = &resource.Volume{ID: id, ContainerPath: "data"}
	made, _ = resource.New(disk)
	return free, made
}

func TestADestroyedVolumeIsFoundInTheJournalAndALostOneIsNot(t *testing.T) {
	t.Parallel()
	free, one := volumeOf("db", "v-1", 64)
	_, two := volumeOf("db", "v-2", 32)
	registered := &slavecore.Registered{Slave: offer.Slave{Resources: one.Add(two)}}
	total := func(rs resource.Resources) slavecore.Record { return &slavecore.Resources{Total: rs} }
	require.Empty(t, destroyedVolumes(nil))
	require.Empty(t, destroyedVolumes([]slavecore.Record{registered, total(one.Add(two))}))
	require.Equal(t, one, destroyedVolumes([]slavecore.Record{registered, total(free.Add(two))}))
	require.Empty(t, destroyedVolumes([]slavecore.Record{registered, total(free.Add(two)), total(one.Add(two))}), "made again")
	require.Equal(t, one.Add(two), destroyedVolumes([]slavecore.Record{registered, total(one), total(free)}))
	require.Empty(t, destroyedVolumes([]slavecore.Record{registered, &slavecore.Registered{Slave: offer.Slave{Resources: free}}}), "nobody destroyed it")
}
