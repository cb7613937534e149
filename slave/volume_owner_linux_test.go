//go:build integration

package slave

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// Only the writable launch of a volume's holder gets the volume, and only while it is empty and root's.
func TestVolumeOwner(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	layout := isolationtest.Image{Programs: []string{"sh"}}.Write(t)
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	cfg := Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, Resources: resource.Must("cpus:1;mem:64;disk(db):64"),
		Image: image.Config{Store: image.StoreConfig{Folders: []string{layout}}}}
	s := startSlave(t, cfg)
	take(t, "a registration", m.register)
	at, data := volumeAt(t, m), filepath.Join(cfg.WorkDir, "volumes/roles/db/v-1")
	ownerAfter := func(order *message.Launch, user string) int {
		task := &order.Tasks[0]
		task.Command.User = user
		m.send(order)
		m.state(task.ID, offer.Running)
		m.state(task.ID, offer.Finished)
		info, err := os.Stat(data)
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o777), info.Mode().Perm())
		uid, _ := workdir.OwnerOf(info)
		return uid
	}

	require.Zero(t, ownerAfter(onVolume("reader", ":", at("data", true)), "1001"))
	borrower := onVolume("borrower", ": >data/file", nil)
	borrower.Tasks[0].Volumes = []offer.Volume{{ContainerPath: "data", Persistent: "v-1"}}
	require.Zero(t, ownerAfter(borrower, "1001"))
	require.Zero(t, ownerAfter(onVolume("finds-data", "rm data/file", at("data", false)), "1001"))
	require.Equal(t, 1001, ownerAfter(onVolume("first", "chmod 777 data", at("data", false)), "1001"))
	require.Equal(t, 1001, ownerAfter(onVolume("second", ":", at("data", false)), "1002"))

	require.NoError(t, os.Chown(data, 0, 0))
	require.NoError(t, os.Mkdir(data+"/lost+found", 0o700))
	inImage := onVolume("image", ":", at("data", false))
	inImage.Tasks[0].Image = &offer.Image{Reference: "layout:" + layout}
	require.Equal(t, 1003, ownerAfter(inImage, "1003"), "the user that is chosen with the image")
	s.stop()
}
