package slave

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/host/cgrouptree"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave/internal/workdir"
)

func TestInContainer_Size(t *testing.T) {
	small := cgrouptree.Capacity{CPUs: 0.5, Memory: 512 << 20}
	const machine = "cpus:8;disk:100;mem:15000"
	for name, c := range map[string]struct {
		limits           cgrouptree.Capacity
		registered, want string
		oversized        bool
	}{
		"NoLimits":        {want: machine},
		"New":             {limits: small, want: "cpus:1;disk:100;mem:256"},
		"Restarted":       {limits: small, registered: "cpus:1;mem:256", want: "cpus:1;disk:100;mem:256"},
		"Raised":          {limits: cgrouptree.Capacity{CPUs: 2.5, Memory: 4 << 30}, registered: "cpus:1;mem:256", want: "cpus:2.5;disk:100;mem:3072"},
		"AboveTheMachine": {limits: cgrouptree.Capacity{CPUs: 64, Memory: 1 << 40}, want: machine},
		"Existing":        {limits: small, registered: "cpus:6;cpus(ops):2;mem:15000", want: machine, oversized: true},
	} {
		t.Run(name, func(t *testing.T) {
			got, problem := sizing{DetectableResources(), c.limits}.fit(resource.Must(machine), resource.Must(c.registered))
			require.Equal(t, c.want, got.String())
			require.Equal(t, c.oversized, problem != nil)
		})
	}
	given, problem := sizing{[]string{resource.CPUs}, small}.fit(resource.Must(machine), nil)
	require.Equal(t, "cpus:1;disk:100;mem:15000", given.String())
	require.Nil(t, problem)
}

func TestInContainer_RestartOnAGroupWritableVolume(t *testing.T) {
	t.Parallel()
	dir := workDir(t)
	contained := func(s *Slave) {
		s.cfg.Leave = false
		s.cfg.TasksEndWithNode = true
	}
	m, s := startChecked(t, dir, contained)
	m.send(launch(command("t", "sleep 200")))
	m.state("t", offer.Running)
	s.stop()
	m.state("t", offer.Killing)
	require.Equal(t, offer.ReasonSlaveRestarted, m.state("t", offer.Gone).Reason)

	require.NoError(t, exec.Command("chmod", "-R", "g+rwX", dir).Run())
	m, s = startChecked(t, dir)
	require.IsType(t, &message.SlaveReregister{}, take(t, "a registration", m.register))
	m.send(launch(command("later", "true")))
	m.state("later", offer.Running)
	m.state("later", offer.Finished)
	require.Nil(t, m.pong.Load(), "it has no problem to report")
	for name, want := range map[string]fs.FileMode{".": 0o711, "meta": 0o700, "run": 0o711, "slaves/s-1/frameworks/f-1/tasks": 0o711} {
		info, err := os.Stat(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, want, info.Mode().Perm(), name)
	}
	s.stop()
}

// Two slaves have different volumes at the same path, and share the host's cgroups and /run.
func TestInContainer_SlavesWithOnePathKeepTheirTasks(t *testing.T) {
	needsCgroups(t)
	testenv.Programs(t, "unshare", "mount")
	t.Parallel()
	dir := workDir(t)
	require.NoError(t, os.Mkdir(dir, 0o711))
	start := func(m *scriptedMaster, volume string) (kill func()) {
		child := testenv.Child("MEROS_TEST_SLAVE="+dir, "MEROS_TEST_MASTER="+m.address)
		child.Args = []string{"sh", "-c", `exec unshare -m sh -c 'mount --bind "$1" "$2" && exec "$0"' "$0" "$@"`, child.Path, volume, dir}
		child.Path = "/bin/sh"
		child.Stderr = os.Stderr
		require.NoError(t, child.Start())
		kill = func() {
			_ = child.Process.Kill()
			_ = child.Wait()
		}
		t.Cleanup(kill)
		take(t, "a registration", m.register)
		return kill
	}
	var masters []*scriptedMaster
	for range 2 {
		m := newMaster(t, transport.TCP(), "127.0.0.1:0", 1)
		masters = append(masters, m)
		volume := filepath.Dir(workDir(t))
		kill := start(m, volume)
		task := command("t", "sleep 200")
		task.Kill.Grace = time.Minute
		m.send(launch(task))
		m.state("t", offer.Running)
		kill()
		start(m, volume)
	}
	for _, m := range masters {
		m.send(&message.Kill{Framework: "f-1", Task: "t"})
		m.state("t", offer.Killing)
		require.Equal(t, &offer.Exit{Signal: 15}, m.state("t", offer.Killed).Exit)
	}
}

func TestInContainer_PinnedNameFixture(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "meta"), 0o700))
	require.Equal(t, "8a5edab28263", workdir.PathName("/"), "as in release 4")
	for line, pinned := range map[string]bool{
		proctree.BootID() + " " + workdir.PathName(dir) + " 0123456789ab\n": true,
		proctree.BootID() + " 8a5edab28263 0123456789ab\n":                  false,
		"another-boot " + workdir.PathName(dir) + " 0123456789ab\n":         false,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "meta/instance"), []byte(line), 0o600))
		workdir.PinInstanceName(dir)
		require.Equal(t, pinned, workdir.InstanceName(dir) == "0123456789ab", line)
	}
}
