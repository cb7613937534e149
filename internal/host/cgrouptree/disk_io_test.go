package cgrouptree

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/vm"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestDiskIOInVM(t *testing.T) { vm.Run(t, "^TestDiskIO$", "dd", "mkfs.ext4") }

// Each command needs 4 s at its limit. A slow machine can only make it take longer.
func TestDiskIO(t *testing.T) {
	if !vm.Inside() {
		t.Skip("needs cgroup v2 and a disk of its own; TestDiskIOInVM runs it")
	}
	i := real(t)
	require.Contains(t, i.Enforces(), isolation.FeatureDiskIO)
	for name, c := range map[string]struct {
		limit    offer.DiskIO
		group    *isolation.Group
		dd, want string
	}{
		"BufferedWrites":   {offer.DiskIO{Bandwidth: 1}, nil, "bs=1M count=4 conv=fsync", "rbps=1048576 wbps=1048576 riops=max wiops=max"},
		"OperationsInAPod": {offer.DiskIO{IOPS: 10}, &isolation.Group{ID: "pod", Shared: true}, "bs=4k count=40 oflag=direct", "wbps=max riops=10 wiops=10"},
	} {
		t.Run(name, func(t *testing.T) {
			// The task must create its file: Linux charges buffered writes to the cgroup that dirtied it first.
			dir, err := os.MkdirTemp("", "disk-io")
			require.NoError(t, err)
			require.NoError(t, os.Chmod(dir, 0o777))
			write := func(container string, limit offer.DiskIO) time.Duration {
				k := run(t, i, &isolation.Spec{Container: container, Resources: resource.Must("cpus:1;mem:64"), DiskIO: limit, Group: c.group,
					Command: &offer.Command{Value: fmt.Sprintf("dd if=/dev/zero of=%s/%s %s", dir, container, c.dd)}})
				began := time.Now()
				require.NoError(t, k.wait(t), k.output())
				return time.Since(began)
			}
			limited, free := write("limited", c.limit), write("free", offer.DiskIO{})
			t.Logf("%v with the limit, %v without", limited, free)
			require.Greater(t, limited, 2500*time.Millisecond)

			rates, err := os.ReadFile(i.file(t, "limited", memory, "io.max"))
			require.NoError(t, err)
			require.Contains(t, string(rates), c.want)
			rates, err = os.ReadFile(i.file(t, "free", memory, "io.max"))
			require.NoError(t, err)
			require.Empty(t, rates)

			if name == "BufferedWrites" {
				testenv.Eventually(t, "the written file counts as page cache", func() bool {
					u, err := i.Resample("free", isolation.Usage{})
					return err == nil && u.CacheBytes >= 3*mebi && u.CacheBytes <= u.MemoryBytes
				})
			}
		})
	}
}
