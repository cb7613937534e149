//go:build integration

package slave

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

func TestInlineSecrets_AreNotOnDisk(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	dir := workDir(t)
	s := startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network})
	<-s.Ready()
	task := command("t-1", `test "$(cat key) $PASSWORD" = "hunter""-2 hunter""-2" && exec sleep 1000`) // the command is stored
	task.Command.Environment = []offer.Variable{{Name: "PASSWORD", Value: "hunter-2"}}
	task.Command.SecretVariables = []string{"PASSWORD"}
	task.Volumes = []offer.Volume{{ContainerPath: "key", Secret: offer.Secret("hunter-2")}}
	m.send(launch(task))
	m.state("t-1", offer.Running)
	var found []string
	require.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		if err != nil || !bytes.Contains(content, []byte("hunter-2")) && !bytes.Contains(content, []byte("aHVudGVyLTI")) { // or in base 64, as JSON has it
			return err
		}
		found = append(found, path)
		return nil
	}))
	require.Empty(t, found)
	require.FileExists(t, filepath.Join(dir, "meta/journal"))

	lost := command("t-2", "true") // as a journal or a store gives it back
	lost.Volumes = task.Volumes
	m.send(launch(*lost.Redacted()))
	require.Contains(t, m.state("t-2", offer.Failed).Message, `the inline secret for the file "key" is gone`)
	m.send(&message.Kill{Framework: "f-1", Task: "t-1"})
	m.state("t-1", offer.Killing)
	m.state("t-1", offer.Killed)
	s.stop()
}
