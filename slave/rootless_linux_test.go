package slave

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/isolation/namespace"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const asUserVariable = "MEROS_TEST_AS_USER"

// TestRootless runs the tests below in a copy of this program, as an ordinary user whose home
// directory is in /var/tmp. The work directories are there too, so tasks share the host's /var/tmp,
// and the home directory is hidden for its own sake.
func TestRootless(t *testing.T) {
	t.Parallel()
	testenv.Integration(t)
	home := workDirIn(t, "/var/tmp")
	self, err := os.ReadFile("/proc/self/exe")
	require.NoError(t, err)
	for name, content := range map[string][]byte{".ssh/id": []byte("private"), "notes": []byte("private"), "bin/node": self,
		"project/input": []byte("input"), "project/key": []byte("private"), "models/m": []byte("model")} {
		path := filepath.Join(home, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		syscall.ForkLock.RLock() // a child of a parallel test would keep the program open for writing
		err := os.WriteFile(path, content, 0o755)
		syscall.ForkLock.RUnlock()
		require.NoError(t, err)
	}
	require.NoError(t, os.Chmod(filepath.Join(home, "project/key"), 0o600))
	cmd := exec.Command(filepath.Join(home, "bin/node"), "-test.v", "-test.run=^TestAsUser_", "-test.timeout=5m")
	cmd.Dir, cmd.Env = filepath.Join(home, "project"), []string{"HOME=" + home, "PATH=" + os.Getenv("PATH"), asUserVariable + "=1"}
	if os.Geteuid() == 0 {
		const user = 54321
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}}
		require.NoError(t, filepath.WalkDir(home, func(path string, _ fs.DirEntry, err error) error { return cmp.Or(err, os.Chown(path, user, user)) }))
	}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "--- PASS: TestAsUser_")
	require.NotContains(t, string(out), "--- SKIP")
}

// A userSlave is a slave without root, and its master.
type userSlave struct {
	*runningSlave
	t         *testing.T
	m         *scriptedMaster
	home, dir string
	log       bytes.Buffer // read it only after stop
	tasks     int
}

func needsUser(t *testing.T) (home string) {
	if os.Getenv(asUserVariable) == "" {
		t.Skip("runs as an ordinary user, from TestRootless")
	}
	return os.Getenv("HOME")
}

func startUserSlave(t *testing.T, cfg Config) *userSlave {
	network := memtransport.New()
	s := &userSlave{t: t, home: needsUser(t), m: newMaster(t, network, "master:5050", 1)}
	s.dir = cmp.Or(cfg.WorkDir, workDirIn(t, "/var/tmp"))
	cfg.WorkDir, cfg.Masters, cfg.Network, cfg.Logger = s.dir, []string{"master:5050"}, network, slog.New(slog.NewTextHandler(&s.log, nil))
	s.runningSlave = startSlave(t, cfg)
	take(t, "a registration", s.m.register)
	return s
}

// run runs a shell script, which must succeed, and returns its output.
func (s *userSlave) run(script string, change ...func(*offer.Task)) string {
	s.t.Helper()
	s.tasks++
	task := command(offer.TaskID(fmt.Sprint("t-", s.tasks)), "exec 2>&1; "+script+"; :")
	for _, f := range change {
		f(&task)
	}
	s.m.send(launch(task))
	s.m.state(task.ID, offer.Running)
	s.m.state(task.ID, offer.Finished)
	return strings.TrimSpace(stdoutOf(s.t, s.dir, task.ID))
}

// usable returns those of the paths that pass a shell test of "$f" in a task.
func (s *userSlave) usable(test string, paths ...string) []string {
	s.t.Helper()
	return strings.Fields(s.run("for f in " + strings.Join(paths, " ") + "; do (" + test + ") >/dev/null 2>&1 && echo $f; done"))
}

const canRead, canWrite = `cat "$f"`, `: >>"$f"`

func TestAsUser_TasksAreKeptFromTheUserAndTheSlave(t *testing.T) {
	s := startUserSlave(t, Config{})
	journal, program := s.dir+"/meta/journal", s.home+"/bin/node"
	input, output := s.home+"/project/input", s.home+"/project/output"
	require.Equal(t, []string{input, program}, s.usable(canRead, s.home+"/.ssh/id", s.home+"/notes", s.home+"/project/key", journal, input, program,
		"/proc/1/root"+s.home+"/notes", "/proc/1/cwd/key"))
	require.Equal(t, []string{output, "own"}, s.usable(canWrite, s.home+"/.profile", s.home+"/project/key", journal, s.dir+"/new", program, output, "own"))
	require.FileExists(t, output)
	require.Equal(t, "1", s.run("ls .. | wc -l"), "no other sandbox")
	require.Equal(t, "t-4", s.run("ls "+s.dir+"/slaves/s-1/frameworks/f-1/tasks"), "nor by its long path")
	require.Empty(t, s.usable("kill -0 $f", fmt.Sprint(os.Getpid())))
	require.Regexp(t, fmt.Sprintf(`^%d\nCapEff:\s+0+\nCapAmb:\s+0+$`, os.Getuid()), s.run("id -u; grep -E 'Cap(Eff|Amb)' /proc/self/status"))
	outside := t.TempDir()
	require.Empty(t, s.usable(`test -e "$f"`, outside), "/tmp is the task's own")

	s.m.send(launch(offer.Task{ID: "f", Function: "greet", Data: []byte("user"), Resources: resource.Must("cpus:1;mem:256")}))
	s.m.state("f", offer.Running)
	s.m.state("f", offer.Finished)
	require.Equal(t, "hello user\n", stdoutOf(t, s.dir, "f"))
	s.stop()
	require.Contains(t, s.log.String(), "isolators=process,namespace,image")
	require.Contains(t, s.log.String(), "hidden="+s.home)
	require.Contains(t, s.log.String(), "Delegate=yes", "how to get limits")
}

func TestAsUser_ShortHome(t *testing.T) {
	s := startUserSlave(t, Config{})
	require.Equal(t, s.dir+"/links\nsame\nread-only",
		s.run(`dirname $(pwd -P); : >$TMPDIR/a && ln $HOME/a b && echo same; touch $HOME/../other 2>&- || echo read-only`))
	s.stop()
}

func TestAsUser_PathsAreShownAndHiddenOnRequest(t *testing.T) {
	home := needsUser(t)
	require.NoError(t, os.Symlink(filepath.Dir(workDirIn(t, "/var/tmp")), home+"/link"))
	s := startUserSlave(t, Config{WorkDir: home + "/link/work", Namespace: namespace.Config{Shown: []string{home + "/notes"},
		ShownReadOnly: []string{home + "/models"}, Hidden: []string{home + "/project/input"}}})
	paths := []string{home + "/notes", home + "/models/m", home + "/project/input", home + "/.ssh/id", s.dir + "/meta/journal"}
	require.Equal(t, paths[:2], s.usable(canRead, paths...))
	require.Equal(t, paths[:1], s.usable(canWrite, paths...))
	require.Equal(t, "real\nsame", s.run(`[ "$HOME" = "$(pwd -P)" ] && echo real
		[ . -ef `+s.dir+`/slaves/s-1/frameworks/f-1/tasks/$MESOS_TASK_ID ] && echo same`))
	s.stop()

	s = startUserSlave(t, Config{WorkDir: home + "/work", Namespace: namespace.Config{Shown: []string{"/"}}})
	require.Equal(t, []string{home + "/.ssh/id"}, s.usable(canRead, home+"/.ssh/id", s.dir+"/meta/journal"))
	s.stop()
}

func TestAsUser_VolumesSecretsAndSessions(t *testing.T) {
	home := needsUser(t)
	s := startUserSlave(t, Config{Sessions: true, Namespace: namespace.Config{HostPaths: []string{home + "/models"}}})
	require.Equal(t, "hunter-2 model web 1\nread-only", s.run(`echo $(cat key) $(cat models/m) $(uname -n) $(ls /sys/class/net | wc -l); touch models/x 2>&- || echo read-only`,
		func(task *offer.Task) {
			task.Hostname, task.Network = "web", offer.NetworkNone
			task.Volumes = []offer.Volume{{ContainerPath: "key", Secret: offer.Secret("hunter-2")}, {ContainerPath: "models", HostPath: home + "/models", ReadOnly: true}}
		}))
	s.m.send(launch(command("long", "exec sleep 1000")))
	s.m.state("long", offer.Running)
	server := httptest.NewServer(s.Handler())
	defer server.Close()
	session, _, _ := ask(t, server, execIn("long", "test -e "+home+"/notes || echo hidden"))
	stdout, _, _ := session.rest()
	session.close()
	require.Equal(t, "hidden\n", stdout)
	s.m.send(&message.Kill{Framework: "f-1", Task: "long"})
	s.m.state("long", offer.Killing)
	s.m.state("long", offer.Killed)
	s.stop()
}

func TestAsUser_Images(t *testing.T) {
	needsUser(t)
	layout := isolationtest.Image{Programs: []string{"sh", "id", "stat", "cat"}, Config: map[string]any{"WorkingDir": "/app"},
		Files: map[string]string{"etc/passwd": "root:x:0:0::/root:/bin/sh\napp:x:70:71::/app:/bin/sh\n"}}.Write(t)
	for _, copied := range []bool{false, true} {
		s := startUserSlave(t, Config{Image: image.Config{Copy: copied, Store: image.StoreConfig{Folders: []string{layout}}}})
		for user, ids := range map[string]string{"": "0:0", "app": "70:71"} {
			out := s.run(`echo x >/new >/dev/null; echo $(id -u):$(id -g) $(stat -c %u:%g /bin/sh) $PWD $(cat /key); stat -f -c %T /`, func(task *offer.Task) {
				task.Image, task.Command.User = &offer.Image{Reference: "layout:" + layout}, user
				task.Volumes = []offer.Volume{{ContainerPath: "/key", Secret: offer.Secret("hunter-2"), Owner: "5:6"}}
			})
			seen, kind, _ := strings.Cut(out, "\n")
			require.Equal(t, ids+" "+ids+" /app hunter-2", seen)
			require.Equal(t, !copied, kind == "overlayfs", kind)
		}
		testenv.Eventually(t, "the root directories are removed", func() bool { return len(leftRoots(t, s.dir)) == 0 })
		s.stop()
	}
}

func TestAsUser_FallsBackToPlainProcesses(t *testing.T) {
	needsUser(t)
	for why, cfg := range map[string]Config{
		"user namespaces are turned off":            {Namespace: namespace.Config{NoUserNamespaces: true}},
		"a trial launch in a user namespace failed": {WorkDir: workDirIn(t, "/dev/shm")}, // the task's own /dev/shm covers its sandbox
	} {
		s := startUserSlave(t, cfg)
		require.Equal(t, "private", s.run("cat "+s.home+"/notes"))
		s.stop()
		require.Contains(t, s.log.String(), why)
		require.Contains(t, s.log.String(), "image: needs root or the namespace isolator")
	}
}
