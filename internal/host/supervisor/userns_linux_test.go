package supervisor

import (
	"context"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/host/cgrouptree"
	"github.com/meros-project/meros/internal/host/mountns"
	"github.com/meros-project/meros/internal/host/privilege"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/function"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/isolation/namespace"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	nobody = 65534
	idBase = namespace.DefaultIDBase
)

// withImageUser returns a bench whose tasks run as user in a user namespace, with a persistent
// volume at /data, and that volume's directory.
func withImageUser(t *testing.T, user isolation.User, programs ...string) (*bench, string) {
	testenv.Root(t)
	root, volume := makeRoot(t, programs...), publicDir(t)
	require.NoError(t, filepath.WalkDir(root, func(path string, _ fs.DirEntry, _ error) error { return os.Lchown(path, nobody, nobody) }))
	image := &planner{Isolator: isolationtest.Isolator{Gives: []isolation.Feature{isolation.FeatureImage}},
		change: func(spec *isolation.Spec, plan *isolation.Plan) error {
			plan.Rootfs = root
			plan.Mounts = append(plan.Mounts, isolation.Mount{Field: "volume", Target: "/data", Source: volume, Persistent: true})
			if err := plan.SetContainerUser(&user); err != nil {
				return err
			}
			return privilege.Own(spec.Sandbox, plan.User)
		}}
	return newApart(t, namespace.Config{}, image), volume
}

func ownerOf(t *testing.T, path ...string) [2]uint32 {
	st, err := os.Lstat(filepath.Join(path...))
	require.NoError(t, err)
	sys := st.Sys().(*syscall.Stat_t)
	return [2]uint32{sys.Uid, sys.Gid}
}

// A zombie's namespace must be like the one in which the layers are mapped, and of one container alone.
func TestUserNamespaceOfZombie(t *testing.T) {
	testenv.Root(t)
	testenv.Programs(t, "nsenter")
	m := isolation.IDMap{RootUID: nobody, RootGID: nobody - 1, Base: idBase, Size: 1 << 16}
	names := map[string]bool{}
	describe := func(ns *os.File, err error) string {
		require.NoError(t, err)
		t.Cleanup(func() { _ = ns.Close() })
		cmd := exec.Command("nsenter", "--user=/proc/self/fd/3", "sh", "-c", "cd /proc/self; readlink ns/user; cat uid_map gid_map setgroups")
		cmd.ExtraFiles = []*os.File{ns}
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		name, maps, _ := strings.Cut(string(out), "\n")
		names[name] = true
		return maps
	}
	want := describe(mountns.NewUserNamespace(m))
	require.Equal(t, want, describe(userNamespaceOfZombie(m)))
	require.Equal(t, want, describe(userNamespaceOfZombie(m)))
	require.Len(t, names, 3)
	_, err := unix.Wait4(-1, nil, unix.WCLONE|unix.WNOHANG, nil)
	require.ErrorIs(t, err, unix.ECHILD, "no zombie is left")
}

func TestUserNamespaceRoot(t *testing.T) {
	t.Parallel()
	b, volume := withImageUser(t, isolation.User{Name: "root"}, "sh", "cat", "id", "grep", "chown", "stat", "setpriv", "chroot", "sleep", "mknod", "mount")
	const facts = `id -u; id -G; grep -E '^Cap(Inh|Eff|Bnd|Amb)' /proc/self/status; `
	s := b.rootedSpec("a", `set -e; `+facts+`
echo x > /data/root; echo x > /data/db; chown 999:998 /data/db /data /made/here; echo x > here
stat -c '%u:%g' /dev /made /etc /key; chroot / cat /key
setpriv --reuid 5 --regid 6 --clear-groups sh -c 'grep CapEff /proc/self/status > /dev/stdout'
for denied in 'kill -0 1' 'cat /proc/1/environ' 'mknod /dev/node c 1 3' 'mount -t tmpfs tmpfs /made'; do
	if $denied 2>/dev/null; then echo "allowed: $denied"; fi
done
readlink() { stat -L -c %i "$1"; }; readlink /proc/self/ns/user > ns; echo done > /dev/stdout; exec sleep 1000`)
	s.Volumes = []offer.Volume{{ContainerPath: "/key", Secret: offer.Secret("secret\n")}, {ContainerPath: "/made/here", SandboxPath: "own"}}
	b.r.Start(s, false)
	b.started("a")
	testenv.Eventually(t, "the script has run", func() bool { return strings.Contains(b.output("a", "stdout"), "done") || len(b.events) > 0 })
	const none, usual = "0000000000000000\n", "00000000800405fb\n"
	const root = "0\n0\nCapInh:\t" + none + "CapEff:\t" + usual + "CapBnd:\t" + usual + "CapAmb:\t" + none
	require.Equal(t, root+strings.Repeat("0:0\n", 4)+"secret\nCapEff:\t"+none+"done\n", b.output("a", "stdout"), b.output("a", "stderr"))
	require.Equal(t, [2]uint32{nobody, nobody}, ownerOf(t, volume, "root"))
	require.Equal(t, [2]uint32{nobody, nobody}, ownerOf(t, s.Sandbox, "here"))
	require.Equal(t, [2]uint32{idBase + 999, idBase + 998}, ownerOf(t, volume, "db"))

	out, errs, exit := b.exec("a", shell(facts+"stat -L -c %i /proc/self/ns/user"))
	require.True(t, exit.Success(), errs)
	require.Equal(t, root+b.output("a", "ns"), out, "exec has the same rights in the same namespace")
	b.r.Kill("a", false)
	require.Equal(t, offer.Exit{Signal: 15}, b.exited("a").Exit)
}

func TestUserNamespaceOtherUser(t *testing.T) {
	t.Parallel()
	b, volume := withImageUser(t, isolation.User{Name: "db", UID: 999, GID: 998, Groups: []int{7}}, "sh", "cat", "id", "grep")
	// What the same image wrote without a user namespace.
	require.NoError(t, os.Mkdir(filepath.Join(volume, "old"), 0o700))
	for name, uid := range map[string]int{"old/file": 999, "foreign": 1234} {
		require.NoError(t, os.WriteFile(filepath.Join(volume, name), []byte("kept\n"), 0o600))
		require.NoError(t, os.Chown(filepath.Join(volume, name), uid, 998))
	}
	require.NoError(t, os.Chown(filepath.Join(volume, "old"), 999, 998))
	s := b.rootedSpec("a", "set -e; id -u; id -G; grep CapEff /proc/self/status; cat /data/old/file key; echo x > here")
	s.Volumes = []offer.Volume{{ContainerPath: "key", Secret: offer.Secret("secret\n")}}
	require.Equal(t, "999\n998 7\nCapEff:\t0000000000000000\nkept\nsecret\n", b.run(s))
	require.Equal(t, [2]uint32{idBase + 999, idBase + 998}, ownerOf(t, s.Sandbox, "here"))
	require.Equal(t, [2]uint32{idBase + 999, idBase + 998}, ownerOf(t, volume))
	require.Equal(t, [2]uint32{1234, 998}, ownerOf(t, volume, "foreign"))
}

// Service discovery mounts its resolv.conf in the same way as these volumes.
func TestRootfs_MountsReplaceHostNameFiles(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	b := rooted(t, makeRoot(t, "sh", "cat"))
	s := b.rootedSpec("a", "cat /etc/resolv.conf /etc/hosts /etc/hostname")
	s.Hostname = "web-1" // as every task on the bridge has one
	s.Volumes = []offer.Volume{
		{ContainerPath: "/etc/resolv.conf", Secret: offer.Secret("nameserver 192.0.2.53\n")},
		{ContainerPath: "/etc/hosts", Secret: offer.Secret("192.0.2.1 db\n")},
		{ContainerPath: "/etc/hostname", Secret: offer.Secret("own\n")},
	}
	require.Equal(t, "nameserver 192.0.2.53\n192.0.2.1 db\nown\n", b.run(s))
}

func TestRootfsWithDanglingLinks(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	host, err := os.ReadFile("/etc/resolv.conf")
	require.NoError(t, err)
	for _, target := range []string{"../run/systemd/resolve/stub-resolv.conf", "/run/second"} {
		root := makeRoot(t, "sh", "cat")
		for _, dir := range []string{"etc", "run"} {
			require.NoError(t, os.MkdirAll(filepath.Join(root, dir), 0o755))
		}
		require.NoError(t, os.Symlink(target, filepath.Join(root, "etc/resolv.conf")))
		require.NoError(t, os.Symlink("../../../new/file", filepath.Join(root, "run/second")))
		b := rooted(t, root)
		require.Equal(t, string(host), b.run(b.rootedSpec("a", "cat /etc/resolv.conf")), target)
	}

	root := makeRoot(t, "sh")
	require.NoError(t, os.Symlink("missing/../etc", filepath.Join(root, "etc")))
	b := rooted(t, root)
	b.r.Start(b.rootedSpec("a", "true"), false)
	require.Equal(t, isolation.StartFailed, b.next().Kind, "a link that becomes a loop")
}

func init() {
	testFuncs["listen on 80"] = func(context.Context, function.Task) error {
		_, err := net.Listen("tcp", "127.0.0.1:80")
		return err
	}
}

// testCgroups returns a cgroup isolator for one test.
func testCgroups(t *testing.T, name string) *cgrouptree.Isolator {
	testenv.Root(t)
	cg, err := cgrouptree.New(cgrouptree.Config{Root: "meros-test-" + name, Slave: fmt.Sprint(os.Getpid())})
	require.NoError(t, err)
	return cg
}

func TestOwnNetworkSeesItsCgroupAndBindsPort80(t *testing.T) {
	t.Parallel()
	b := newApart(t, namespace.Config{}, testCgroups(t, "view"))
	const setting = "/proc/sys/net/ipv4/ip_unprivileged_port_start"
	before, err := os.ReadFile(setting)
	require.NoError(t, err)
	const look = `cd /sys/fs/cgroup; cat memory.max memory/memory.limit_in_bytes 2>/dev/null; grep -E '^0::|:memory:' /proc/self/cgroup | grep -vc ':/$'
(mkdir x || mkdir memory/x) 2>&1 | grep -vc Read-only; `
	s := b.spec("a", look+"exec sleep 1000")
	s.Network, s.Resources = offer.NetworkNone, resource.Must("cpus:1;mem:512")
	b.r.Start(s, false)
	b.started("a")
	testenv.Eventually(t, "it has looked", func() bool { return strings.Count(b.output("a", "stdout"), "\n") >= 3 })
	require.Regexp(t, "^536870912\n0\n[01]\n$", b.output("a", "stdout"))
	out, _, _ := b.exec("a", shell(look))
	require.Equal(t, b.output("a", "stdout"), out)
	b.r.Kill("a", true)
	b.exited("a")

	s = b.spec("b", "")
	s.Function, s.Network, s.Resources = "listen on 80", offer.NetworkNone, resource.Must("cpus:1;mem:512")
	b.run(s)
	after, err := os.ReadFile(setting)
	require.NoError(t, err)
	require.Equal(t, before, after, "the host's setting")
}

// The made-up device has no driver: opening it gives ENXIO if the cgroup allows it, else EPERM.
func TestPlannedDevicesAreMadeAndAllowed(t *testing.T) {
	t.Parallel()
	cg := testCgroups(t, "devices")
	root, onHost := makeRoot(t, "sh", "cat", "stat"), filepath.Join(publicDir(t), "node")
	require.NoError(t, os.WriteFile(onHost, nil, 0o644))
	devices := func(spec *isolation.Spec) []isolation.Device {
		if spec.Image != nil {
			return []isolation.Device{{Path: "/dev/gpu/0", Major: 4000, Minor: 1}}
		}
		return []isolation.Device{{Path: onHost, Major: 4000, Minor: 1, Access: spec.Name}}
	}
	b := newApart(t, namespace.Config{}, &planner{Isolator: isolationtest.Isolator{Gives: []isolation.Feature{isolation.FeatureImage}},
		change: func(spec *isolation.Spec, plan *isolation.Plan) error {
			if plan.Devices = devices(spec); spec.Image != nil {
				plan.Rootfs = root
			}
			return nil
		}}, cg)
	run := func(s *isolation.Spec) string {
		s.Command.Value = fmt.Sprintf("stat -c '%%a %%t:%%T' %[1]s; cat %[1]s 2>&1; true", devices(s)[0].Path)
		s.Resources = resource.Must("cpus:1;mem:64")
		return b.run(s)
	}
	require.Regexp(t, "^666 fa0:1\n.*No such device or address\n$", run(b.rootedSpec("a", "true")))
	require.Regexp(t, "^666 fa0:1\n.*No such device or address\n$", run(b.spec("b", "true")))
	s := b.spec("c", "true")
	s.Name = "w"
	require.Regexp(t, "Operation not permitted\n$", run(s))
}
