package disk

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/dirtree"
	"github.com/meros-project/meros/internal/testutil/vm"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestMain(m *testing.M) {
	vm.Main()
	os.Exit(m.Run())
}

// Few kernels and file systems have project quotas, so that these tests bring theirs.
func TestProjectQuotas(t *testing.T) { vm.Run(t, "^TestQuota$", "mke2fs", "mkfs.xfs", "head") }

func TestQuota(t *testing.T) {
	if !vm.Inside() {
		t.Skip("runs in a guest, from TestProjectQuotas")
	}
	for kind, format := range map[string][]string{
		"ext4": {"mke2fs", "-q", "-t", "ext4", "-O", "quota,project", "-E", "quotatype=prjquota"}, "xfs": {"mkfs.xfs", "-q"}} {
		t.Run(kind, func(t *testing.T) {
			image, dir := filepath.Join(t.TempDir(), "disk"), t.TempDir()
			require.NoError(t, os.WriteFile(image, nil, 0o600))
			require.NoError(t, os.Truncate(image, 320<<20))
			do := func(command ...string) {
				out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
				require.NoError(t, err, "%v: %s", command, out)
			}
			do(append(format, image)...)
			do("mount", "-t", kind, "-o", "loop,prjquota", image, dir)
			defer do("umount", dir)
			t.Setenv("TMPDIR", dir)
			require.NoError(t, os.Chmod(filepath.Dir(dir), 0o755))
			for name, test := range map[string]func(t *testing.T, dir string){"it ends what a task writes": quotaEndsWrites, "it is found again and goes with the files": quotaIsFoundAgain,
				"it is not for tasks that could leave it": quotaIsForSealed, "the isolator keeps the contract": quotaContract} {
				t.Run(name, func(t *testing.T) {
					own := t.TempDir()
					require.NoError(t, os.Chmod(filepath.Dir(own), 0o755))
					test(t, own)
				})
			}
		})
	}
}

// sealed is the plan of a container whose filter keeps it from leaving its project.
func sealed() *isolation.Plan { return &isolation.Plan{Seccomp: &isolation.Seccomp{}} }

const nobody = 65534

func sandbox(t *testing.T, dir, container, resources string) *isolation.Spec {
	spec := &isolation.Spec{Container: container, Sandbox: filepath.Join(dir, container), Resources: resource.Must(resources)}
	require.NoError(t, os.Mkdir(spec.Sandbox, 0o700))
	require.NoError(t, os.Chown(spec.Sandbox, nobody, nobody))
	return spec
}

// as runs a shell line as a user without rights, and returns what it says.
func as(t *testing.T, dir, line string) (string, error) {
	cmd := exec.Command("sh", "-c", line)
	cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func quotaEndsWrites(t *testing.T, dir string) {
	i := newIsolator(t, Config{Dir: dir})
	require.Empty(t, i.Lacks())
	spec := sandbox(t, dir, "c-1", "disk:8")
	require.NoError(t, i.Prepare(t.Context(), spec, sealed()))
	other := sandbox(t, dir, "c-2", "disk:8")
	require.NoError(t, i.Prepare(t.Context(), other, sealed()))

	out, err := as(t, spec.Sandbox, "head -c 8380416 /dev/zero >most")
	require.NoError(t, err, out)
	found, _ := watch(t, i, "c-1")
	u, err := i.Usage(t.Context(), "c-1")
	require.NoError(t, err)
	require.Equal(t, isolation.Usage{DiskBytes: 8380416, DiskLimit: 8 * mebi}, u)
	require.Empty(t, found, "within its limit")

	out, err = as(t, spec.Sandbox, "head -c 16000000 /dev/zero >more")
	require.Error(t, err)
	require.Regexp(t, "Disk quota exceeded|No space left on device", out) // XFS says the latter of projects
	l := take(t, found)
	require.Equal(t, offer.ReasonContainerLimitationDisk, l.Reason)
	require.Regexp(t, `^disk limit of 8\.0 MiB exceeded: the sandbox holds [89]\.[0-9] MiB in 2 files$`, l.Message)

	over, cancel := context.WithCancel(t.Context())
	cancel()
	out, err = as(t, other.Sandbox, "head -c 8450000 /dev/zero >file") // a little over
	require.NoError(t, err, out)
	_, err = i.Watch(over, "c-2")
	require.ErrorIs(t, err, context.Canceled, "it has done its work")
	_, err = as(t, other.Sandbox, "head -c 8450000 /dev/zero >more")
	require.Error(t, err)
	l, err = i.Watch(over, "c-2")
	require.NoError(t, err, "it could write no more, and has ended before anybody looked")
	require.Contains(t, l.Message, "disk limit of 8.0 MiB exceeded: ")
}

func limitsOf(t *testing.T, dir string, project uint32) (r record) {
	require.NoError(t, onFolder(dir, func(fd int) error {
		if err := quotactl(fd, getQuota, project, unsafe.Pointer(&r)); !errors.Is(err, unix.ENOENT) {
			return err
		}
		return nil
	}))
	return r
}

func quotaIsFoundAgain(t *testing.T, dir string) {
	cfg := Config{Dir: dir, Every: time.Hour, Volume: func(r resource.Resource) (string, error) { return filepath.Join(dir, r.Volume.ID), nil }}
	i := newIsolator(t, cfg)
	require.NoError(t, os.Mkdir(filepath.Join(dir, "one"), 0o777))
	fill(t, filepath.Join(dir, "one/of/an/earlier/run"), 3*mebi)
	spec := sandbox(t, dir, "c-1", "disk:8")
	require.NoError(t, os.Symlink("nowhere", filepath.Join(spec.Sandbox, "link")))
	spec.Resources, _ = resource.New(append(spec.Resources, volume("one", 4))...)
	require.NoError(t, i.Prepare(t.Context(), spec, sealed()))
	places := i.get("c-1").places
	require.Len(t, places, 2)
	require.NotZero(t, places[0].project)
	require.NotZero(t, places[1].project)
	require.NotEqual(t, places[0].project, places[1].project)
	fill(t, filepath.Join(spec.Sandbox, "file"), mebi)

	next := newIsolator(t, cfg)
	require.NoError(t, next.Recover(t.Context(), []isolation.Recovered{{Spec: spec, PID: 7}}))
	require.Equal(t, places, next.get("c-1").places)
	for n, want := range []uint64{mebi, 3*mebi + 3*4096} {
		f := next.look(t.Context(), places[n])
		require.NoError(t, f.err)
		require.True(t, f.held)
		require.InDelta(t, want, f.bytes, 3*4096+1) // XFS keeps small folders in their inodes
	}
	larger, err := resource.New(resource.NewScalar(resource.Disk, resource.Units(16)), volume("one", 4))
	require.NoError(t, err)
	limit := func(project uint32) (bytes, files uint64) {
		r := limitsOf(t, dir, project)
		return r.hard << 10, r.hardFiles
	}
	require.NoError(t, next.Update(t.Context(), "c-1", larger, nil))
	bytes, files := limit(places[0].project)
	require.EqualValues(t, 17*mebi, bytes)
	require.EqualValues(t, 4_001_024, files)

	require.NoError(t, next.Cleanup(t.Context(), "c-1"))
	bytes, files = limit(places[0].project)
	require.Zero(t, bytes+files)
	bytes, _ = limit(places[1].project)
	require.EqualValues(t, 5*mebi, bytes, "a volume outlives who uses it")
	gone := filepath.Join(dir, "deleted", "7")
	require.NoError(t, os.Mkdir(filepath.Dir(gone), 0o700))
	require.NoError(t, os.Rename(spec.Sandbox, gone))
	require.NoError(t, dirtree.Empty(t.Context(), filepath.Dir(gone)))
	require.Eventually(t, func() bool {
		r := limitsOf(t, dir, places[0].project)
		return r.space+r.files == 0
	}, 20*time.Second, time.Millisecond, "another container may have it")
}

func quotaIsForSealed(t *testing.T, dir string) {
	log := &lines{}
	i := newIsolator(t, Config{Dir: dir, Logger: slog.New(slog.NewTextHandler(log, nil))})
	for name, plan := range map[string]*isolation.Plan{"open": {}, "ioctl": {Seccomp: &isolation.Seccomp{Allow: []string{"ioctl"}}}} {
		require.NoError(t, i.Prepare(t.Context(), sandbox(t, dir, name, "disk:1"), plan))
		require.Zero(t, i.get(name).places[0].project)
		fill(t, filepath.Join(dir, name, "file"), 4*mebi)
		found, _ := watch(t, i, name)
		require.Contains(t, take(t, found).Message, "the sandbox holds 4.0 MiB in 1 files")
	}
	many := sandbox(t, dir, "many", "disk:1")
	for n := range adoptable + 1 {
		require.NoError(t, os.WriteFile(filepath.Join(many.Sandbox, string(rune(n+0x4e00))), nil, 0o600))
	}
	require.NoError(t, i.Prepare(t.Context(), many, sealed()))
	require.Zero(t, i.get("many").places[0].project)
	require.Equal(t, 1, log.count("measuring it by scans"))
}

func quotaContract(t *testing.T, dir string) {
	isolationtest.TestIsolator(t, func(t *testing.T) isolation.Isolator { return quotaAlways{newIsolator(t, Config{Dir: dir})} }, nil)
}

// quotaAlways prepares containers as if they were sealed.
type quotaAlways struct{ *Isolator }

func (q quotaAlways) Prepare(ctx context.Context, spec *isolation.Spec, _ *isolation.Plan) error {
	if err := q.Isolator.Prepare(ctx, spec, sealed()); err != nil {
		return err
	}
	if q.get(spec.Container).places[0].project == 0 {
		return errNone
	}
	return nil
}

func TestWhereThereAreNoQuotasItIsSaid(t *testing.T) {
	dir := t.TempDir()
	i := newIsolator(t, Config{Dir: dir})
	if i.projects != nil {
		t.Skip("this machine's temporary folder has project quotas")
	}
	require.Len(t, i.Lacks(), 1)
	require.Regexp(t, `^no project quotas \(.*\), so a limit can be exceeded between two scans$`, i.Lacks()[0])
	require.Empty(t, newIsolator(t, Config{}).Lacks())
}
