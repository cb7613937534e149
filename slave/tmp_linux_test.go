//go:build integration

package slave

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/disk"
	"github.com/meros-project/meros/isolation/namespace"
	"github.com/meros-project/meros/offer"
)

// queues sees to it that the machine shows its message queues where most do.
func queues(t *testing.T) {
	const at = "/dev/mqueue"
	if os.Mkdir(at, 0o755) != nil {
		return
	}
	require.NoError(t, unix.Mount("mqueue", at, "mqueue", 0, ""))
	t.Cleanup(func() {
		require.NoError(t, unix.Unmount(at, 0))
		require.NoError(t, os.Remove(at))
	})
}

func TestATaskHasTemporaryFoldersOfItsOwn(t *testing.T) {
	testenv.Root(t)
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	cfg := Config{WorkDir: workDirIn(t, "/var/lib"), Masters: []string{"master:5050"}, Network: network, Disk: disk.Config{Every: 30 * time.Millisecond}}
	s := startSlave(t, cfg)
	<-s.Ready()
	run := func(task offer.Task) string {
		m.send(launch(task))
		at := m.state(task.ID, offer.Running).Container.Sandbox
		m.state(task.ID, offer.Finished)
		return at
	}
	names := map[string]string{}
	for _, tmp := range []string{"/tmp", "/var/tmp"} {
		f, err := os.CreateTemp(tmp, "ms")
		require.NoError(t, err)
		require.NoError(t, f.Close())
		require.NoError(t, os.Chmod(f.Name(), 0o666))
		t.Cleanup(func() { require.NoError(t, os.Remove(f.Name())) })
		names[tmp] = f.Name()
	}
	plain := command("plain", "")
	named := command("named", "") // whose mounts another process makes
	named.Hostname = "named"
	within := command("within", "") // a folder of which is a volume, that nobody has made
	within.Volumes = []offer.Volume{{ContainerPath: "/tmp/a/key", Secret: offer.Secret("hunter-2")}}
	queues(t)
	for _, task := range []offer.Task{plain, named, within} {
		task.Command.Value = fmt.Sprintf(`if test -e %s || test -e %s; then exit 3; fi
			echo one > /tmp/name && ln -s name /tmp/link && echo two > /var/tmp/name && test "$(cat /tmp/link)" = one && test "$(stat -c %%a /tmp)" = 1777 || exit 4
			if rm -rf .meros-tmp/* .meros-tmp; then exit 5; fi
			echo one > /tmp/name && touch /dev/mqueue/queue`, names["/tmp"], names["/var/tmp"])
		at := run(task)
		for name, want := range map[string]string{".meros-tmp/name": "one\n", ".meros-var-tmp/name": "two\n"} {
			text, err := os.ReadFile(filepath.Join(at, name))
			require.NoError(t, err)
			require.Equal(t, want, string(text))
		}
	}
	require.NoFileExists(t, "/tmp/name")
	require.NoFileExists(t, "/dev/mqueue/queue")
	over := command("over", "echo one > /tmp/name")
	over.Volumes = []offer.Volume{{ContainerPath: "/tmp", SandboxPath: "mine"}}
	require.FileExists(t, filepath.Join(run(over), "mine/name"))

	// What it has there is in its sandbox, and bounded with it.
	m.send(launch(sized(command("fills", "sleep 0.3; head -c 3145728 /dev/zero > /tmp/data; exec sleep 1000"), "cpus:0.1;disk:2")))
	m.state("fills", offer.Running)
	require.Equal(t, offer.ReasonContainerLimitationDisk, m.state("fills", offer.Failed).Reason)

	s.stop()

	cfg.Namespace = namespace.Config{SharedTmp: true}
	s = startSlave(t, cfg)
	<-s.Ready()
	run(command("meets", "echo here > "+names["/tmp"]))
	text, err := os.ReadFile(names["/tmp"])
	require.NoError(t, err)
	require.Equal(t, "here\n", string(text))
	s.stop()
}
