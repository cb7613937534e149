//go:build integration

package slave

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

func TestVolumes_PersistentVolumeOfAnotherTask(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	cfg := Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, Leave: true}
	s := startSlave(t, cfg)
	defer s.stop()
	<-s.Ready()
	data := filepath.Join(cfg.WorkDir, "volumes", "roles", "db", "v-1")
	_, volume := volumeOf("db", "v-1", 1)
	s.volumes.Apply(volume, nil)
	run := func(id offer.TaskID, role, line string, readOnly bool) {
		task := command(id, line)
		task.Volumes = []offer.Volume{{ContainerPath: "data", Persistent: "v-1", ReadOnly: readOnly}}
		order := launch(task)
		order.Role = role
		m.send(order)
	}

	run("writer", "db", "echo kept > data/file", false)
	m.state("writer", offer.Running)
	m.state("writer", offer.Finished)
	text, err := os.ReadFile(filepath.Join(data, "file"))
	require.NoError(t, err)
	require.Equal(t, "kept\n", string(text))

	run("reader", "db", "grep -q kept data/file && ! touch data/other", true)
	m.state("reader", offer.Running)
	m.state("reader", offer.Finished)

	run("foreign", "web", "true", false)
	require.Contains(t, m.state("foreign", offer.Failed).Message, `persistent "v-1": is not on this slave`)

	require.NoError(t, os.RemoveAll(data))
	run("late", "db", "true", false)
	require.Contains(t, m.state("late", offer.Failed).Message, "its directory is missing")
}
