package namespace

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/host/mountns"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func isolator(t *testing.T, cfg Config) *Isolator {
	i, err := New(cfg)
	require.NoError(t, err)
	return i
}

func TestTheNamespaceIsolatorKeepsTheContract(t *testing.T) {
	testenv.Root(t)
	isolationtest.TestIsolator(t, func(t *testing.T) isolation.Isolator { return isolator(t, Config{}) }, func(t *testing.T) int {
		cmd := exec.Command("sleep", "1000")
		require.NoError(t, cmd.Start())
		t.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		})
		return cmd.Process.Pid
	})
}

func TestWhatIsMissingIsSaidInALine(t *testing.T) {
	err := mountns.Detect()
	switch {
	case runtime.GOOS != "linux":
		require.EqualError(t, err, "namespace: needs Linux")
	case os.Geteuid() != 0:
		if err != nil { // the host forbids user namespaces
			require.ErrorContains(t, err, "because it is not root and ")
		}
	case err != nil: // root in a container
		require.ErrorContains(t, err, "namespace: not supported by this system: ")
		require.Error(t, exec.Command("unshare", "--pid", "--fork", "--mount-proc", "true").Run(), "the host has namespaces")
	default:
		before, err := os.Readlink("/proc/self/ns/mnt")
		require.NoError(t, err)
		require.NoError(t, mountns.Detect())
		after, err := os.Readlink("/proc/self/ns/mnt")
		require.NoError(t, err)
		require.Equal(t, before, after)
	}
	_, err = New(Config{HostPaths: []string{"/srv", "srv/../etc"}})
	require.EqualError(t, err, `namespace: config: HostPaths[1] is "srv/../etc" (allowed: an absolute path without '.' and '..')`)
	_, err = New(Config{ShmBytes: -1})
	require.EqualError(t, err, "namespace: config: ShmBytes is -1 (allowed: zero or more)")
}

func TestAPlanSaysWhatAContainerSees(t *testing.T) {
	testenv.Root(t)
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "shown"), 0o755))
	spec := isolationtest.Spec(t, "c", "true")
	spec.Network, spec.Hostname = offer.NetworkNone, "web"
	spec.Image = &offer.Image{Reference: "any"}
	spec.Volumes = []offer.Volume{{ContainerPath: "/a", HostPath: filepath.Join(dir, "shown"), ReadOnly: true}, {ContainerPath: "b", SandboxPath: "c"},
		{ContainerPath: "/etc/key", Secret: offer.Secret("x")}}
	plan := &isolation.Plan{Directory: spec.Sandbox, Environment: []string{"HOME=" + spec.Sandbox, "TMPDIR=/elsewhere", "MESOS_SANDBOX=" + spec.Sandbox}}
	require.NoError(t, isolator(t, Config{HostPaths: []string{dir}}).Prepare(context.Background(), spec, plan))
	require.Equal(t, &isolation.Namespaces{Network: true, Sandbox: spec.Sandbox, ShmBytes: 64 << 20, Masked: masked, ReadOnly: readOnly, Hostname: "web"}, plan.Namespaces)
	require.Equal(t, []isolation.Mount{
		{Field: "volumes[0]", Target: "/a", Source: filepath.Join(dir, "shown"), Within: dir, ReadOnly: true},
		{Field: "volumes[1]", Target: "b", Source: filepath.Join(spec.Sandbox, "c"), Within: spec.Sandbox, Make: true},
		{Field: "volumes[2]", Target: "/etc/key", Secret: []byte("x"), ReadOnly: true},
	}, plan.Mounts)
	require.Equal(t, isolation.SandboxPath, plan.Directory)
	require.Equal(t, []string{"HOME=" + isolation.SandboxPath, "TMPDIR=/elsewhere", "MESOS_SANDBOX=" + isolation.SandboxPath}, plan.Environment)
}

// What an image looks for at a path of its own may lie in a persistent volume, whose path is in the sandbox.
func TestAPathOfTheSandboxMayLieInAnotherVolume(t *testing.T) {
	testenv.Root(t)
	shown := t.TempDir()
	spec := isolationtest.Spec(t, "c", "true")
	spec.Volumes = []offer.Volume{{ContainerPath: "/var/lib/db", SandboxPath: "data"}, {ContainerPath: "/var/lib/log", SandboxPath: "data/log", ReadOnly: true},
		{ContainerPath: "seen", HostPath: shown, ReadOnly: true}, {ContainerPath: "/a", SandboxPath: "seen/a"}, {ContainerPath: "/b", SandboxPath: "database"}}
	persistent := isolation.Mount{Field: `resources: volume "v"`, Target: "data", Source: "/volumes/v"}
	plan := &isolation.Plan{Mounts: []isolation.Mount{persistent}}
	require.NoError(t, isolator(t, Config{HostPaths: []string{shown}}).Prepare(context.Background(), spec, plan))
	require.Equal(t, []isolation.Mount{
		persistent,
		{Field: "volumes[0]", Target: "/var/lib/db", Source: "/volumes/v", Within: "/volumes/v"},
		{Field: "volumes[1]", Target: "/var/lib/log", Source: "/volumes/v/log", Within: "/volumes/v", Make: true, ReadOnly: true},
		{Field: "volumes[2]", Target: "seen", Source: shown, Within: shown, ReadOnly: true},
		{Field: "volumes[3]", Target: "/a", Source: shown + "/a", Within: shown, ReadOnly: true},
		{Field: "volumes[4]", Target: "/b", Source: filepath.Join(spec.Sandbox, "database"), Within: spec.Sandbox, Make: true},
	}, plan.Mounts)
}

func TestPathsOfTheMachineThatTasksMayNotSeeAreRefused(t *testing.T) {
	testenv.Root(t)
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "shown"), 0o755))
	require.NoError(t, os.Symlink("/etc", filepath.Join(dir, "shown", "out")))
	require.NoError(t, os.Symlink("../../../../etc", filepath.Join(dir, "shown", "up")))
	shown := filepath.Join(dir, "shown")
	for _, c := range []struct {
		allowed []string
		path    string
		reason  offer.Reason
		want    string
	}{
		{nil, "/etc", offer.ReasonForbidden, `volumes[0].hostPath "/etc": may not be seen by tasks of this slave (allowed: none)`},
		{[]string{shown}, dir, offer.ReasonForbidden, "(allowed: what is in " + shown + ")"},
		{[]string{shown}, shown + "-not", offer.ReasonForbidden, "may not be seen"},
		{[]string{shown}, shown + "/missing", offer.ReasonInvalidField, "no such file or directory"},
		{[]string{shown}, shown + "/out", offer.ReasonInvalidField, "leads out of its allowed directory"},
		{[]string{shown}, shown + "/up/passwd", offer.ReasonInvalidField, "leads out of its allowed directory"},
	} {
		spec := isolationtest.Spec(t, "c", "true")
		spec.Volumes = []offer.Volume{{ContainerPath: "/a", HostPath: c.path}}
		err := isolator(t, Config{HostPaths: c.allowed}).Prepare(context.Background(), spec, &isolation.Plan{})
		require.ErrorIs(t, err, &offer.Refusal{Reason: c.reason})
		require.ErrorContains(t, err, c.want)
	}
}

func TestHostRoot_HoldsLinks(t *testing.T) {
	testenv.Root(t)
	srv := t.TempDir()
	for _, dir := range []string{"disk/a/v1", "disk/b"} {
		require.NoError(t, os.MkdirAll(filepath.Join(srv, dir), 0o755))
	}
	for name, target := range map[string]string{"a": "disk/a", "disk/a/in": "v1", "disk/a/out": "../b", "up": "..",
		"disk/a/back": "../a/v1", "disk/a/absolute": srv + "/a/v1"} {
		require.NoError(t, os.Symlink(target, filepath.Join(srv, name)))
	}

	// open mounts the host path read-only, and then a path in that volume.
	open := func(root, path, inside string) error {
		spec := isolationtest.Spec(t, "c", "true")
		spec.Volumes = []offer.Volume{{ContainerPath: "seen", HostPath: srv + path, HostRoot: root, ReadOnly: true},
			{ContainerPath: "/a", SandboxPath: "seen" + inside}}
		plan := &isolation.Plan{}
		if err := isolator(t, Config{HostPaths: []string{srv}}).Prepare(t.Context(), spec, plan); err != nil {
			return err
		}
		return mountns.CheckSource(plan.Mounts[1])
	}
	const leadsOut = "leads out of its allowed directory"
	require.NoError(t, open(srv+"/a", "/a", "/in"), "through the operator's link")
	for _, inside := range []string{"/a/in", "/a/back", "/a/absolute"} {
		require.NoError(t, open(srv+"/a", inside, ""))
	}
	require.NoError(t, open("", "/a/out", ""), "an unrestricted task")
	require.NoError(t, open("/", "/a/out", ""))
	require.ErrorContains(t, open(srv+"/a", "/a/out", ""), leadsOut)
	require.ErrorContains(t, open(srv+"/a", "/a", "/out"), leadsOut)
	require.ErrorContains(t, open(srv+"/up", "/up", ""), leadsOut, "a root does not widen the slave's list")
	require.ErrorContains(t, open("/", "/up", ""), leadsOut)
}

func TestVolumesDoNotCoverPersistentOnes(t *testing.T) {
	testenv.Root(t)
	spec := isolationtest.Spec(t, "c", "true")
	spec.Volumes = []offer.Volume{{ContainerPath: filepath.Join(spec.Sandbox, "data"), SandboxPath: "x"}}
	plan := &isolation.Plan{Mounts: []isolation.Mount{{Field: `resources: volume "v"`, Target: "data/here"}}}
	err := isolator(t, Config{}).Prepare(context.Background(), spec, plan)
	require.ErrorContains(t, err, `overlaps that of resources: volume "v"`)
}

func TestShmFollowsMemory(t *testing.T) {
	size := func(cfg Config, resources string, limits ...offer.Limit) int64 {
		return (&Isolator{cfg: cfg}).shmBytes(&isolation.Spec{Resources: resource.Must(resources), Limits: limits})
	}
	require.EqualValues(t, 64<<20, size(Config{}, "mem:32"))
	require.EqualValues(t, 2<<30, size(Config{}, "mem:2048"))
	require.EqualValues(t, 4<<30, size(Config{}, "mem:2048", offer.Limit{Name: resource.Mem, Amount: resource.Must("mem:4096").Mem()}))
	require.EqualValues(t, 2<<30, size(Config{}, "mem:2048", offer.Limit{Name: resource.Mem, Amount: offer.NoLimit}))
	require.EqualValues(t, 1<<20, size(Config{ShmBytes: 1 << 20}, "mem:2048"))
}

func TestShmSizeOfATask(t *testing.T) {
	for asked, want := range map[uint64]int64{0: 64 << 20, 1 << 30: 1 << 30, 1 << 63: maxShmBytes} {
		spec, plan := isolationtest.Spec(t, "c", "true"), &isolation.Plan{}
		spec.ShmSize = asked
		require.NoError(t, (&Isolator{cfg: Config{ShmBytes: 64 << 20}}).Prepare(t.Context(), spec, plan))
		require.Equal(t, want, plan.Namespaces.ShmBytes)
	}
}
