package supervisor

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/namespace"
	"github.com/meros-project/meros/offer"
)

const ownMountsVariable = "MEROS_TEST_OWN_MOUNTS"

// inOwnMounts runs a top-level test again in a private mount namespace with an empty /var/lib, and
// returns true there.
func inOwnMounts(t *testing.T) bool {
	testenv.Root(t)
	if os.Getenv(ownMountsVariable) != "" {
		detachOtherTestsMounts(t)
		mountMemory(t, "/var/lib")
		return true
	}
	if os.Getenv(apartVariable) != "" {
		t.Skip("has run already")
	}

	t.Parallel()
	cmd := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), ownMountsVariable+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS} // which makes all mounts private
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "--- PASS: "+t.Name())
	t.Logf("%s", out)
	return false
}

// detachOtherTestsMounts keeps the table steady: when another test removes its mount point, the
// kernel unmounts that in every namespace.
func detachOtherTestsMounts(t *testing.T) {
	_, paths, err := mountPoints()
	require.NoError(t, err)
	for _, path := range paths {
		temporary := strings.HasPrefix(path, "/tmp/") || strings.HasPrefix(path, "/var/tmp/") || strings.HasPrefix(path, "/run/netns/")
		needed := strings.HasPrefix(os.TempDir()+"/", path+"/")
		if temporary && !needed {
			_ = unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) // it may have gone with the one above
		}
	}
}

// mountMemory mounts a tmpfs with a file "here".
func mountMemory(t *testing.T, dir string) {
	require.NoError(t, os.MkdirAll(dir, 0o755))
	require.NoError(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "mode=0777"))
	require.NoError(t, os.WriteFile(dir+"/here", []byte("here\n"), 0o644))
}

// mountDeadFileSystem mounts a FUSE file system whose server never answers.
func mountDeadFileSystem(t *testing.T, dir string) string {
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	testenv.Require(t, err)
	t.Cleanup(func() { _ = unix.Close(fd) })
	require.NoError(t, os.MkdirAll(dir, 0o755))
	require.NoError(t, unix.Mount("dead", dir, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0,allow_other", fd)))
	return dir
}

const enginesMount = "/var/lib/docker/overlay2/0"

func mountEngines(t *testing.T, n int) {
	for i := range n {
		mountMemory(t, fmt.Sprint("/var/lib/docker/overlay2/", i))
	}
}

func ownMountTable(t *testing.T) string {
	table, err := os.ReadFile("/proc/thread-self/mountinfo")
	require.NoError(t, err)
	return string(table)
}

// tableFrom returns the mounts of a thread that has entered the template, if it could.
func tableFrom(template *mountTemplate) string {
	result := make(chan string)
	go inThread(func() {
		template.enter()
		table, _ := os.ReadFile("/proc/thread-self/mountinfo")
		result <- string(table)
	})
	return <-result
}

// builtTemplate returns a template whose build has ended, whatever its result.
func builtTemplate(t *testing.T) *mountTemplate {
	template, done := &mountTemplate{}, make(chan struct{})
	go inThread(func() {
		template.build()
		close(done)
	})
	select {
	case <-done:
	case <-time.After(testenv.Timeout):
		require.Fail(t, "the build hangs")
	}
	t.Cleanup(template.expire)
	return template
}

func TestMountTemplate_LacksOnlyTheEnginesMounts(t *testing.T) {
	if !inOwnMounts(t) {
		return
	}
	kept := []string{"/var/lib/kubelet", "/var/lib/docker-data/a", "/var/lib/nfs"}
	for _, dir := range kept {
		mountMemory(t, dir)
	}
	mountEngines(t, minEngineMounts)
	mountMemory(t, enginesMount) // on top of the first
	mountMemory(t, "/var/lib/kubelet/pods/with space")
	mountMemory(t, "/var/lib/kubelet/pods/dead/below")
	mountDeadFileSystem(t, "/var/lib/kubelet/pods/dead")
	require.NoError(t, unix.Mount("", "/", "", unix.MS_SHARED|unix.MS_REC, "")) // as under systemd
	before := ownMountTable(t)

	table := tableFrom(builtTemplate(t))

	require.Equal(t, before, ownMountTable(t), "the host keeps its mounts")
	require.NotContains(t, table, "/var/lib/docker/")
	require.NotContains(t, table, "fuse")
	for _, dir := range kept {
		require.Contains(t, table, " "+dir+" ")
	}
}

func TestMountTemplate_IsNotBuilt(t *testing.T) {
	if !inOwnMounts(t) {
		return
	}
	mountEngines(t, minEngineMounts/2)
	if engines, _, _ := mountPoints(); len(engines) < minEngineMounts { // the machine may have its own
		require.Nil(t, builtTemplate(t).ns, "for few mounts")
	}
	mountEngines(t, minEngineMounts)
	require.NotNil(t, builtTemplate(t).ns)

	root := "/var/lib/root"
	require.NoError(t, os.Mkdir(root, 0o755))
	require.NoError(t, unix.Mount("/", root, "", unix.MS_BIND|unix.MS_REC, ""))
	result := make(chan error)
	go inThread(func() {
		if err := errors.Join(unix.Unshare(unix.CLONE_FS), unix.Chroot(root)); err != nil {
			result <- err
			return
		}
		ns, err := copyMountNamespace()
		closeFiles(ns)
		result <- err
	})
	require.ErrorContains(t, <-result, "leaves the supervisor's chroot")

	// Once the outer mount is gone, the path of the inner one leads to the host's data.
	mountMemory(t, "/var/lib/data/inner")
	require.NoError(t, os.MkdirAll("/var/lib/docker/outer", 0o755))
	require.NoError(t, os.Symlink("/var/lib/data", "/var/lib/docker/outer/link"))
	mountMemory(t, "/var/lib/docker/outer")
	mountMemory(t, "/var/lib/docker/outer/link/inner")
	require.Nil(t, builtTemplate(t).ns, "if it has lost another mount")
	require.FileExists(t, "/var/lib/data/inner/here")
}

func TestMountTemplate_EndsWithAnyChangeOfTheHost(t *testing.T) {
	if !inOwnMounts(t) {
		return
	}
	mountEngines(t, minEngineMounts)
	const disk = "/var/lib/disk"
	for _, c := range []struct {
		name   string
		change func() error
	}{
		{"mount", func() error { mountMemory(t, disk); return nil }},
		{"remount", func() error { return unix.Mount("", disk, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY, "") }},
		{"mount_setattr", func() error {
			return unix.MountSetattr(unix.AT_FDCWD, disk, 0, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_NOEXEC})
		}},
		{"unmount", func() error { return unix.Unmount(disk, 0) }},
	} {
		template := builtTemplate(t)
		require.NotContains(t, tableFrom(template), enginesMount, c.name)
		require.NoError(t, c.change())
		for range 2 { // the kernel reports the change only to the first
			require.Equal(t, ownMountTable(t), tableFrom(template), c.name)
		}
	}
}

func TestMountTemplate_LivesOnlyWhileStartsAreFrequent(t *testing.T) {
	if !inOwnMounts(t) {
		return
	}
	mountEngines(t, minEngineMounts)
	template := &mountTemplate{lifetime: time.Hour}
	const copiesPerBuild = 7 // measured, with 2,000 mounts
	for range 3 {
		for range copiesPerBuild {
			require.False(t, template.await(), "so few starts do not pay for a build")
			require.Nil(t, template.built)
		}
		template.since = template.since.Add(-2 * time.Hour)
	}

	template = &mountTemplate{lifetime: time.Second}
	for range 2 {
		testenv.Eventually(t, "it is built", template.await)
		testenv.Eventually(t, "its namespace is closed", func() bool {
			links, _ := filepath.Glob("/proc/self/fd/*")
			return !slices.ContainsFunc(links, func(link string) bool {
				target, _ := os.Readlink(link)
				return strings.HasPrefix(target, "mnt:")
			})
		})
	}
}

func TestMountTemplate_StartsDoNotWaitForABlockedBuild(t *testing.T) {
	if !inOwnMounts(t) {
		return
	}
	mountEngines(t, minEngineMounts)
	mountMemory(t, "/var/lib/kubelet/pods/below")
	mountDeadFileSystem(t, "/var/lib/kubelet") // which stays, so the build has to look into it
	b := newApart(t, namespace.Config{})
	b.running("keeps the supervisor")
	for n := range templateStarts + 1 {
		require.Contains(t, b.run(b.spec(fmt.Sprint(n), "cat /proc/self/mountinfo")), enginesMount)
	}
}

func TestMountTemplate_TasksKeepWhatTheyNeed(t *testing.T) {
	if !inOwnMounts(t) {
		return
	}
	mountEngines(t, minEngineMounts)
	require.NoError(t, os.Symlink(enginesMount, "/var/lib/link"))
	var change func(*isolation.Plan)
	b := newApart(t, namespace.Config{}, &planner{change: func(_ *isolation.Spec, p *isolation.Plan) error {
		change(p)
		return nil
	}})
	change = func(*isolation.Plan) {}
	b.running("keeps the supervisor")
	n := 0
	table := func(c func(*isolation.Plan)) string {
		change = c
		n++
		return b.run(b.spec(fmt.Sprint(n), "cat /proc/self/mountinfo"))
	}
	pruned := func() bool { return !strings.Contains(table(func(*isolation.Plan) {}), "/var/lib/docker/") }
	volume := func(m isolation.Mount) func(*isolation.Plan) {
		return func(p *isolation.Plan) { p.Mounts = append(p.Mounts, m) }
	}

	for name, c := range map[string]func(*isolation.Plan){
		"root":             func(p *isolation.Plan) { p.User = nil; p.Directory = "/" },
		"a capability":     func(p *isolation.Plan) { p.Capabilities = []string{"dac_read_search"} },
		"setuid programs":  func(p *isolation.Plan) { p.NoNewPrivileges = false },
		"host's cgroups":   func(p *isolation.Plan) { p.Cgroups.Folder = "/sys/fs/cgroup/none" },
		"everything shown": func(p *isolation.Plan) { p.Namespaces.Shown = []string{"/"} },
		"shown read-only":  func(p *isolation.Plan) { p.Namespaces.ShownReadOnly = []string{"/var/lib/docker"} },
		"its directory":    func(p *isolation.Plan) { p.Directory = enginesMount },
		"an argument":      func(p *isolation.Plan) { p.Argv = append(p.Argv, "--in="+enginesMount+"/here") },
		"a variable":       func(p *isolation.Plan) { p.Setenv("DATA", "/var/lib/docker") },
		"its sandbox":      func(p *isolation.Plan) { p.Namespaces.Sandbox = enginesMount },
		"a volume below":   volume(isolation.Mount{Target: "v", Source: enginesMount}),
		"a volume above":   volume(isolation.Mount{Target: "v", Source: "/var/lib"}),
		"a volume by link": volume(isolation.Mount{Target: "v", Source: "/var/lib/link"}),
		"a mount point":    volume(isolation.Mount{Target: enginesMount + "/here", Secret: offer.Secret("s")}),
	} {
		testenv.Eventually(t, "tasks start from the template", pruned)
		require.Contains(t, table(c), "/var/lib/docker/overlay2/1 ", name)
	}

	testenv.Eventually(t, "tasks start from the template", pruned)
	mountMemory(t, "/var/lib/later")
	require.Equal(t, "here\n", b.run(b.spec("later", "cat /var/lib/later/here")), "although / is private")
}

// A running task that came from the template gets the host's later mounts, like any other.
func TestMountTemplate_KeepsPropagation(t *testing.T) {
	if !inOwnMounts(t) {
		return
	}
	mountEngines(t, minEngineMounts)
	require.NoError(t, unix.Mount("", "/", "", unix.MS_SHARED|unix.MS_REC, ""))
	b := newApart(t, namespace.Config{})
	var id string
	n := 0
	testenv.Eventually(t, "a task starts from the template", func() bool {
		n++
		id = fmt.Sprint(n)
		table, err := os.ReadFile(fmt.Sprintf("/proc/%d/mountinfo", b.running(id)))
		require.NoError(t, err)
		return !strings.Contains(string(table), enginesMount)
	})

	mountMemory(t, "/var/lib/later")
	out, errs, _ := b.exec(id, shell("cat /var/lib/later/here"))
	require.Equal(t, "here\n", out, errs)
}
