//go:build integration

package slave

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/vm"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
)

// TestContainersInVM runs whole slaves on an older kernel, with cgroup v2.
func TestContainersInVM(t *testing.T) {
	t.Parallel()
	tests := []string{
		"TestATaskThatUsesTooMuchMemoryFailsWithTheNumbers",
		"TestOOMPolicy_CommandOutlivesItsChild",
		"TestHostileTasksAreKilledToTheLastProcess",
		"TestATaskRunsInItsImage",
		"TestCgroupView",
		"TestImageRootOnEachFileSystem",
		"TestAKilledSlaveLosesNoRootFolder",
		"TestATaskBehindItsMachineIsReachedAtThePortsThatLeadToIt",
		"TestAPersistentVolumeIsMountedWhereTheTaskWantsItAndReadOnlyIfSo",
	}
	vm.Run(t, "^("+strings.Join(tests, "|")+")$", "dd", "grep", "head", "id", "ls", "mkfs.ext4", "chown", "nft", "sed", "setsid", "stat", "true")
}

// On the VM's kernel /tmp (ext4) has ID-mapped mounts and /dev/shm (tmpfs) has not. The image is
// copied there, as on any file system before Linux 5.19.
func TestImageRootOnEachFileSystem(t *testing.T) {
	testenv.Root(t)
	if !vm.Inside() {
		t.Skip("runs in the VM, from TestContainersInVM")
	}
	layout := isolationtest.Image{Programs: []string{"sh", "id", "chown", "stat"}, Files: map[string]string{"file": ""}}.Write(t)
	for _, parent := range []string{"/tmp", "/dev/shm"} {
		dir, err := os.MkdirTemp(parent, "ms")
		require.NoError(t, err)
		require.NoError(t, os.Chmod(dir, 0o755))
		network := memtransport.New()
		m := newMaster(t, network, "master:5050", 1)
		s := startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network,
			Image: image.Config{Store: image.StoreConfig{Folders: []string{layout}}}})
		take(t, "a registration", m.register)
		m.send(launch(ofImage("t-1", "layout:"+layout, offer.Command{Shell: true, Value: "set -e; id -u; chown 5:6 /file; stat -c %u:%g / /bin/sh /file; stat -f -c %T /"})))
		m.state("t-1", offer.Running)
		m.state("t-1", offer.Finished)
		want := "^0\n0:0\n0:0\n5:6\noverlayfs\n$"
		if parent == "/dev/shm" { // which newer kernels can map too
			want = strings.Replace(want, "overlayfs", "(tmpfs|overlayfs)", 1)
		}
		require.Regexp(t, want, stdoutOf(t, dir, "t-1"))
		t.Logf("%s: %q", parent, stdoutOf(t, dir, "t-1"))
		s.stop()
	}
}
