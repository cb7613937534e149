package work

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestRunFlags_VolumesAndNetwork(t *testing.T) {
	key := filepath.Join(t.TempDir(), "a=key")
	require.NoError(t, os.WriteFile(key, []byte("hunter2"), 0o600))
	f := &runFlags{cpus: "1", mem: "64", disk: "0", output: 10, network: "none", hostname: "web-1",
		volumes: []string{"host:/srv/data=/data,ro", "sandbox:cache=/var/cache", "secret:" + key + "=etc/key"}}
	task, err := f.task([]string{"true"})
	require.NoError(t, err)
	require.Equal(t, offer.NetworkNone, task.Network)
	require.Equal(t, "web-1", task.Hostname)
	require.Equal(t, []offer.Volume{{ContainerPath: "/data", HostPath: "/srv/data", ReadOnly: true}, {ContainerPath: "/var/cache", SandboxPath: "cache"},
		{ContainerPath: "etc/key", Secret: offer.Secret("hunter2")}}, task.Volumes)
}
