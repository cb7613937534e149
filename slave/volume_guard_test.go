package slave

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestVolumeGuard_RefusesOperationsThatHarmContent(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	free, volume := volumeOf("db", "v-1", 4)
	cfg := Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, Resources: free.Add(resource.Must("cpus:1"))}
	s := startSlave(t, cfg)
	defer s.stop()
	take(t, "a registration", m.register)
	var uuid offer.UUID
	failure := func(kind offer.OperationKind, rs resource.Resources) string {
		uuid[0]++
		m.send(&message.Apply{Framework: "f-1", UUID: uuid, Operation: offer.Operation{ID: "op", Kind: kind, Resources: rs}})
		for {
			if up, is := take(t, "the outcome", m.others).(*message.OperationUpdate); is && up.Status.UUID == uuid {
				return up.Status.Message
			}
		}
	}
	require.Empty(t, failure(offer.OperationCreate, volume))
	file := filepath.Join(cfg.WorkDir, "volumes/roles/db/v-1/file")
	freed, half := volumeOf("db", "v-1", 2)

	require.NoError(t, os.WriteFile(file, bytes.Repeat([]byte("x"), 5<<19), 0o600))
	require.Equal(t, "volume v-1: holds 3 MiB, more than the new size of 2", failure(offer.OperationShrinkVolume, half.Add(freed)))
	require.NoError(t, os.Truncate(file, 0))
	require.Empty(t, failure(offer.OperationShrinkVolume, half.Add(freed)))

	require.Equal(t, "volume v-1: is not empty", failure(offer.OperationDestroyEmpty, half))
	require.NoError(t, os.Remove(file))
	require.Empty(t, failure(offer.OperationDestroyEmpty, half))
	require.NoDirExists(t, filepath.Dir(file))
}
