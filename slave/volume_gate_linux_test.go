//go:build integration

package slave

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// Another account cannot read a new volume or an old one, while its task can throughout.
func TestVolumeGate(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	for name, isolators := range map[string][]string{"Mounted": {"process", "namespace"}, "Linked": {"process"}} {
		t.Run(name, func(t *testing.T) {
			network := memtransport.New()
			m := newMaster(t, network, "master:5050", 1)
			cfg := Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, Isolators: isolators,
				Resources: resource.Must("cpus:1;mem:64;disk(db):64")}
			s := startSlave(t, cfg)
			<-s.Ready()
			take(t, "a registration", m.register)
			role := filepath.Join(cfg.WorkDir, "volumes/roles/db")
			readAsAnother := func() error {
				cat := exec.CommandContext(t.Context(), "cat", role+"/v-1/rows")
				cat.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 54321, Gid: 54321}}
				return cat.Run()
			}
			m.send(onVolume("t", "echo 1 >data/rows; until [ -e data/end ]; do cat data/rows || exit 1; sleep 0.1; done", volumeAt(t, m)("data", false)))
			m.state("t", offer.Running)
			testenv.Eventually(t, "the task has written", func() bool { return len(globbed(role+"/v-1/rows")) == 1 })
			require.Error(t, readAsAnother())

			s.stop()
			require.NoError(t, os.Chmod(role, 0o711)) // as release 4 left it
			_ = syscall.Removexattr(role, "system.posix_acl_access")
			require.NoError(t, readAsAnother())
			s = startSlave(t, cfg)
			<-s.Ready()
			require.Error(t, readAsAnother())
			require.NoError(t, os.WriteFile(role+"/v-1/end", nil, 0o644))
			m.state("t", offer.Finished)
			s.stop()
		})
	}
}

// Without ACLs a linked volume stays usable, and the slave says that it is open meanwhile.
func TestVolumeGate_WithoutACLs(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	cfg := Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, Isolators: []string{"process"},
		Resources: resource.Must("cpus:1;mem:64;disk(db):64")}
	s := startSlave(t, cfg)
	<-s.Ready()
	take(t, "a registration", m.register)
	role := filepath.Join(cfg.WorkDir, "volumes/roles/db")
	require.NoError(t, workdir.MakeDirs(role))
	require.NoError(t, syscall.Mount("ramfs", role, "ramfs", 0, "mode=0700"))
	t.Cleanup(func() { _ = syscall.Unmount(role, syscall.MNT_DETACH) })

	m.send(onVolume("t", "echo 1 >data/rows || exit 1; until [ -e data/end ]; do sleep 0.1; done", volumeAt(t, m)("data", false)))
	m.state("t", offer.Running)
	m.awaitProblem("volumes-exposed")
	require.NoError(t, os.WriteFile(role+"/v-1/end", nil, 0o644))
	m.state("t", offer.Finished)
	testenv.Eventually(t, "the problem clears", func() bool {
		return !slices.ContainsFunc(m.pong.Load().Problems, func(p offer.Problem) bool { return p.Code == "volumes-exposed" })
	})
	st, err := os.Stat(role)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o700), st.Mode().Perm())
	s.stop()
}
