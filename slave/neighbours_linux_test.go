//go:build integration

package slave

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// TestATaskSeesNoSandboxAndNoVolumeButItsOwn has the same user run all of them, which is what happens by default, and everybody know every path.
func TestATaskSeesNoSandboxAndNoVolumeButItsOwn(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	dir := workDir(t)
	s := startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network})
	<-s.Ready()
	m.send(launch(command("victim", `echo secret > key; chmod 666 key; exec sleep 1000`)))
	victim := m.state("victim", offer.Running).Container.Sandbox
	volume := filepath.Join(dir, "volumes/roles/r/v")
	require.NoError(t, workdir.MakeDirs(filepath.Dir(volume)))
	require.NoError(t, os.Mkdir(volume, 0o700))
	require.NoError(t, os.Chmod(volume, 0o777))
	require.NoError(t, os.WriteFile(filepath.Join(volume, "key"), []byte("secret"), 0o644))

	plain := command("plain", "")
	named := command("named", "") // whose mounts another process makes
	named.Hostname = "named"
	for _, task := range []offer.Task{plain, named} {
		task.Command.Value = fmt.Sprintf(`for d in %s %s; do
				if cat $d/key; then exit 3; fi
				if touch $d/more; then exit 4; fi
			done
			if touch ../more; then exit 5; fi
			echo mine > own && test "$(cat $MESOS_SANDBOX/own)" = mine`, victim, volume)
		m.send(launch(task))
		m.state(task.ID, offer.Running)
		m.state(task.ID, offer.Finished)
		require.FileExists(t, filepath.Join(filepath.Dir(victim), string(task.ID), "own"))
	}
	require.NoFileExists(t, filepath.Join(victim, "more"))
	require.NoFileExists(t, filepath.Join(volume, "more"))
	m.send(&message.Kill{Framework: "f-1", Task: "victim"})
	m.state("victim", offer.Killing)
	m.state("victim", offer.Killed)
	s.stop()
}
