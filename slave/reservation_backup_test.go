package slave

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var writeBackupFixture = flag.Bool("write-backup-fixture", false, "write internal/journal/testdata/reservations")

// reservedVolume returns a dynamic reservation, and the volume that is made of it.
func reservedVolume(t *testing.T) (disk, volume resource.Resources) {
	disk, err := resource.Must("disk:64").Reserve(resource.Reservation{Type: resource.Dynamic, Role: "db",
		Labels: []resource.Label{{Key: "owner", Value: "postgres"}}})
	require.NoError(t, err)
	volume, err = disk.WithVolume(resource.Volume{ID: "v-1", ContainerPath: "data"})
	require.NoError(t, err)
	return disk, volume
}

func TestReservationBackup_VolumeOutlivesTheJournal(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	cfg := Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, Isolators: []string{"process"}, ReadySupervisors: -1}
	journal, backup := filepath.Join(cfg.WorkDir, "meta", "journal"), filepath.Join(cfg.WorkDir, "meta", "reservations")
	var operations byte
	apply := func(op offer.Operation) {
		operations++
		uuid := offer.UUID{operations}
		m.send(&message.Apply{Framework: "f-1", UUID: uuid, Operation: op})
		for {
			if done, ok := take(t, "the outcome", m.others).(*message.OperationUpdate); ok && done.Status.UUID == uuid {
				require.Equal(t, offer.OperationFinished, done.Status.State, done.Status.Message)
				return
			}
		}
	}
	disk, volume := reservedVolume(t)
	run := func(id offer.TaskID, line string) {
		m.send(onVolume(string(id), line, volume))
		m.state(id, offer.Running)
		m.state(id, offer.Finished)
	}

	s := startSlave(t, cfg)
	take(t, "a registration", m.register)
	apply(offer.Reserve(disk))
	apply(offer.Create(volume))
	run("t-1", "echo kept > data/file")
	s.stop()
	if *writeBackupFixture {
		file, err := os.ReadFile(backup)
		require.NoError(t, err)
		require.NoError(t, os.MkdirAll("testdata", 0o755))
		require.NoError(t, os.WriteFile("internal/journal/testdata/reservations", file, 0o644))
	}

	require.NoError(t, os.Remove(journal))
	s = startSlave(t, cfg)
	back, ok := take(t, "a registration", m.register).(*message.SlaveReregister)
	require.True(t, ok, "it registers under its old ID")
	require.Equal(t, offer.SlaveID("s-1"), back.Slave.ID)
	require.True(t, back.Slave.Resources.Contains(volume), "%v", back.Slave.Resources)
	run("t-2", "grep -q kept data/file")
	apply(offer.Destroy(volume))
	apply(offer.Unreserve(disk))
	s.stop()

	// With nothing left to recover, a slave without its journal is a new one.
	require.NoError(t, os.Remove(journal))
	s = startSlave(t, cfg)
	require.IsType(t, &message.SlaveRegister{}, take(t, "a registration", m.register))
	s.stop()
}
