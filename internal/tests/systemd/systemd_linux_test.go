//go:build integration

package systemd

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/vm"
)

const aliceSlave = "/usr/local/bin/meros slave --listen 127.0.0.1:5052 --work-dir /var/lib/alice --join-token file:///etc/alice.token --hostname alice"

// Two units of a slave without root. The first must not use its cgroup, and the second is that of
// docs/hosts.md.
const (
	aliceService = "[Service]\nUser=alice\nStateDirectory=alice\nKillMode=process\nDelegate=yes\nExecStart=" + aliceSlave + "\n"
	aliceScope   = "[Service]\nExecStart=systemd-run --scope --uid=alice -p User=alice -p Delegate=yes " + aliceSlave + "\n"
	aliceUnit    = "/etc/systemd/system/alice.service"
)

// newGuest returns a guest that can run deploy/install.
func newGuest(t *testing.T) *vm.Systemd {
	guest := vm.NewSystemd(t, "install", "sed", "dirname", "mv", "cksum", "mktemp", "grep", "systemd-notify", "systemd-run", "systemd-sysusers")
	binary := filepath.Join(t.TempDir(), "meros")
	require.NoError(t, harness.BuildMeros(t.Context(), binary))
	guest.Program("/kit/meros", binary)
	guest.Copy("/deploy", "../../../deploy")
	return guest
}

func TestUnitsInVM(t *testing.T) {
	guest := newGuest(t)
	guest.Write(aliceUnit, aliceService)
	addHostServices(guest)
	guest.Boot("TestFirstBoot")
	guest.Boot("TestSecondBoot")
}

const (
	cgroups = "/sys/fs/cgroup"
	dropIn  = "/etc/systemd/system/meros-slave.service.d/root.conf"
)

func TestFirstBoot(t *testing.T) {
	inGuest(t)
	printed := run(t, "/deploy/install", "/kit", "init", "127.0.0.1")
	token := func(before string) string {
		return regexp.MustCompile(before + ` (meros_\S+)`).FindStringSubmatch(printed)[1]
	}
	// The slave starts with its tasks where the released versions put them.
	command := regexp.MustCompile(`ExecStart=.*`).FindString(read(t, "/deploy/systemd/meros-slave.service"))
	write(t, dropIn, "[Service]\nExecStart=\n"+command+" --cgroup-root meros\n")
	installSlave := func() { run(t, "/deploy/install", "/kit", "slave", "127.0.0.1", token("slave ADDRESS")) }
	withOlderTasksUnit(t, installSlave)
	awaitRegistration(t, 1)
	run(t, "meros", "login", token("meros login"))
	assert.Equal(t, "NRestarts=0\n", run(t, "systemctl", "show", "--property=NRestarts", "meros-master"))
	old := start(t, "old", "guest", "/meros")

	t.Log("an upgrade takes over the task in the old place")
	require.NoError(t, os.Remove(dropIn))
	run(t, "systemctl", "daemon-reload")
	run(t, "systemctl", "restart", "meros-slave")
	awaitRegistration(t, 2)
	fresh := start(t, "new", "guest", "/meros-tasks.service/containers")
	old.requireLimited(t)
	require.NotContains(t, read(t, vm.SystemdLog), "has no cgroup")
	run(t, "meros", "kill", "--wait", "old")
	await(t, "the old place is removed", func() bool { _, err := os.Stat(cgroups + "/meros"); return err != nil })

	t.Log("a task keeps its limits and its memory charges through new units, restarts and crashes")
	charged := read(t, cgroups+fresh.cgroup+"/memory.peak")
	write(t, tasksCgroup+"/containers/memory.low", "max") // as older slaves did
	installSlave()
	fresh.requireLimited(t)
	awaitRegistration(t, 3)
	run(t, "systemctl", "kill", "--kill-who=main", "--signal=KILL", "meros-slave")
	awaitRegistration(t, 4)
	require.Error(t, exec.Command("systemctl", "restart", "meros-tasks").Run(), "it would end the tasks")
	fresh.requireLimited(t)
	require.Equal(t, charged, read(t, cgroups+fresh.cgroup+"/memory.peak"))

	t.Log("the page cache of an ended job gives way to the host's programs")
	checkCacheIsReclaimed(t)

	t.Log("a slave without root leaves alone a cgroup that would block its restart, and uses a scope")
	write(t, "/etc/alice.token", token("slave ADDRESS"))
	run(t, "systemctl", "start", "alice")
	awaitRegistration(t, 5)
	require.Empty(t, read(t, cgroups+"/system.slice/alice.service/cgroup.subtree_control"))
	require.Contains(t, read(t, vm.SystemdLog), "DelegateSubgroup=main")
	write(t, aliceUnit, aliceScope)
	run(t, "systemctl", "daemon-reload")
	run(t, "systemctl", "restart", "alice")
	awaitRegistration(t, 6)
	rootless := start(t, "rootless", "alice", `/system.slice/run-[^/]+\.scope/containers`)
	run(t, "systemctl", "daemon-reload")
	run(t, "systemctl", "restart", "alice")
	awaitRegistration(t, 7)
	rootless.requireLimited(t)
	require.NotContains(t, read(t, vm.SystemdLog), "has no cgroup")
	require.Equal(t, 2, strings.Count(run(t, "meros", "tasks"), "RUNNING"))
	write(t, "/root/slaves", run(t, "meros", "slaves", "--json"))

	t.Log("a task that saves its state on SIGTERM is running at the shutdown")
	saver := exec.Command("meros", "submit", "--on", "hostname=guest", "--cpus", "0.2", "--mem", "48", "--", "sh", "-c", saveOnTerm)
	require.NoError(t, saver.Run())
	await(t, "its trap", func() bool { return inAnySandbox("trapped") })
}

// saveOnTerm dies of a second SIGTERM. It counts before it forks, because systemd also signals the
// processes that appear while it sends the first.
const saveOnTerm = `trap 'trap - TERM; i=0; while [ $i -lt 20000 ]; do i=$((i+1)); done; sleep 2; ` +
	`cat /usr/lib/network.up && : > had-network; cat /usr/lib/remote-fs.up && : > had-mounts; : > saved; exit' TERM; : > trapped; sleep 1000 & wait`

func inAnySandbox(file string) bool {
	found, _ := filepath.Glob("/var/lib/meros-slave/slaves/*/frameworks/*/tasks/*/" + file)
	return len(found) > 0
}

func TestSecondBoot(t *testing.T) {
	inGuest(t)
	require.True(t, inAnySandbox("saved"), "the shutdown let the task save its state")
	awaitRegistration(t, 8)
	checkUnitOrder(t)
	start(t, "after", "guest", "/meros-tasks.service/containers")
	require.NotRegexp(t, ` new +TASK_`, run(t, "meros", "tasks"), "the reboot has ended it")
	ids := regexp.MustCompile(`"id": *"[^"]+"`)
	require.Subset(t, ids.FindAllString(read(t, "/root/slaves"), -1), ids.FindAllString(run(t, "meros", "slaves", "--json"), -1), "the slave keeps its ID")
	require.Empty(t, run(t, "systemctl", "list-units", "--failed", "--no-legend"))
	require.NoDirExists(t, cgroups+"/meros")
	checkSharedFiles(t)
}

// checkSharedFiles follows docs/files.md on a master that has run as another user.
func checkSharedFiles(t *testing.T) {
	const shared, unit = "/srv/meros-files", "/etc/systemd/system/meros-master.service"
	write(t, "/etc/passwd", read(t, "/etc/passwd")+"\nmeros:x:900:900::/:/bin/sh\n")
	write(t, "/etc/group", read(t, "/etc/group")+"\nmeros:x:900:\n")
	require.NoError(t, os.MkdirAll(shared, 0o755))
	require.NoError(t, os.Chown(shared, 900, 900))
	write(t, unit+".d/shared-files.conf", read(t, "/deploy/systemd/shared-files.conf"))
	write(t, unit, strings.Replace(read(t, unit), " --listen ", " --files "+shared+" --listen ", 1))
	run(t, "systemctl", "daemon-reload")
	run(t, "systemctl", "restart", "meros-master")
	awaitRegistration(t, 9)
	require.Contains(t, run(t, "meros", "run", "--mem", "48", "--cpus", "0.2", "--in", "/etc/os-release", "--", "cat", "os-release"), "ID=guest")
	stored, _ := filepath.Glob(shared + "/*/*/*")
	require.NotEmpty(t, stored)
}

func inGuest(t *testing.T) {
	if !vm.Inside() {
		t.Skip("runs in the VM")
	}
	t.Cleanup(func() {
		if t.Failed() {
			kernel := make([]byte, 1<<14) // the end of its log, which systemd writes to
			n, _ := unix.Klogctl(unix.SYSLOG_ACTION_READ_ALL, kernel)
			t.Log(string(kernel[:max(n, 0)]), read(t, vm.SystemdLog))
		}
	})
}

// await polls rarely and briefly, because emulation is expensive. The guest's clock does not run
// slower on a busy host.
func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(15 * time.Second); !done(); time.Sleep(100 * time.Millisecond) {
		require.True(t, time.Now().Before(deadline), "timed out waiting for %s", what)
	}
}

// awaitRegistration waits until slaves have registered n times in all.
func awaitRegistration(t *testing.T, n int) {
	t.Helper()
	registered := regexp.MustCompile(`registered.* slave=\S+ cluster=\S+ reign=`)
	await(t, fmt.Sprint("registration ", n), func() bool { return len(registered.FindAllString(read(t, vm.SystemdLog), -1)) >= n })
}

// A task is a running sleep.
type task struct{ proc, cgroup string }

// start starts a task on a slave, and requires its cgroup to be a child of one that matches parent.
func start(t *testing.T, name, host, parent string) task {
	t.Helper()
	seconds := fmt.Sprint(time.Now().UnixNano()%1e9 + 1e9) // tells this task from the others
	cmd := exec.Command("meros", "run", "--name", name, "--on", "hostname="+host, "--cpus", "0.2", "--mem", "48", "--", "sleep", seconds)
	log, err := os.OpenFile(vm.SystemdLog, os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(t, cmd.Start()) // it ends with the guest
	var k task
	await(t, "task "+name, func() bool {
		lines, _ := filepath.Glob("/proc/[0-9]*/cmdline")
		for _, path := range lines {
			if b, _ := os.ReadFile(path); bytes.Equal(b, []byte("sleep\x00"+seconds+"\x00")) {
				k.proc = filepath.Dir(path)
			}
		}
		return k.proc != ""
	})
	k.cgroup = strings.TrimPrefix(read(t, k.proc+"/cgroup"), "0::")
	require.Regexp(t, "^"+parent+"$", filepath.Dir(k.cgroup))
	k.requireLimited(t)
	return k
}

// requireLimited requires that the task still runs in its cgroup, with its limits.
func (k task) requireLimited(t *testing.T) {
	t.Helper()
	require.Equal(t, "0::"+k.cgroup, read(t, k.proc+"/cgroup"))
	for file, want := range map[string]string{"memory.max": fmt.Sprint(48 << 20), "cpu.max": "20000 100000", "pids.max": "4096"} {
		require.Equal(t, want, read(t, filepath.Join(cgroups, k.cgroup, file)), file)
	}
}

func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	require.NoError(t, err, "%s %s: %s", name, args, out)
	return string(out)
}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	return strings.TrimSpace(string(b))
}

func write(t *testing.T, path, content string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(content), 0o644))
}
