package supervisor

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/host/mpi"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/namespace"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
)

// job returns a container that truncates its output file and appends to its error file.
func (b *bench) job(id, dir, stdout, stderr string, argv ...string) *isolation.Spec {
	s := b.spec(id, "")
	args := []string{jobvars.Starter, dir, jobvars.Truncate, stdout, jobvars.Append, stderr, argv[0]}
	s.Command = &offer.Command{Value: jobvars.Starter, Arguments: append(args, argv...)}
	return s
}

// bothStarters returns a bench whose children set jobs up themselves, and one that needs the starter.
func bothStarters(t *testing.T) (inline, starter *bench) {
	inline, starter = newApart(t, namespace.Config{}), newBench(t)
	starter.apart(process.Config{Capabilities: []string{"net_bind_service"}}, namespace.Config{})
	return inline, starter
}

func TestJobSetup_EqualsTheStarter(t *testing.T) {
	t.Parallel()
	inline, starter := bothStarters(t)
	sh := func(line string) []string { return []string{"sh", "-c", line} }
	const facts = `pwd; umask; ls /proc/$$/fd; grep -h flags /proc/$$/fdinfo/[012]; grep 'Sig[BI]' /proc/self/status
tr '\0' '\n' </proc/$$/environ; echo oops >&2`

	for n, c := range []struct {
		name, dir, stdout, stderr string
		argv                      []string
		status                    int
		want                      string
	}{
		{"Everything", "DIR", "out", "err", sh(facts), 0, "err: old\noops\n"},
		{"OneFile", "DIR", "out", "out", sh("echo a; echo b >&2; echo c; exit 3"), 3, "out: a\nb\nc\n"},
		{"NewFile", "", "DIR/new", "", sh("stat -c '%a %U' DIR/new; " + facts), 0, "new: 644 nobody\n"},
		{"InSandbox", "", "mine", "", sh("echo a; cat mine >&2"), 0, "goes to SANDBOX/mine on inside\n"},
		{"OnlyErrors", "", "", "DIR/err", sh(facts), 0, "err: old\noops\n"},
		{"OnlyDirectory", "DIR", "", "", sh(facts), 0, "PWD=DIR\n"},
		{"RelativeDirectory", "..", "", "", sh("true"), 0, ""},
		{"NoDirectory", "DIR/none", "out", "", sh("true"), jobvars.ExitDirectory, "does not exist on inside"},
		{"ClosedDirectory", "DIR/closed", "out", "", sh("true"), jobvars.ExitDirectory, "cannot enter"},
		{"RootsFile", "DIR", "roots", "", sh("true"), jobvars.ExitOutput, "roots: old\n"},
		{"SecondFileFails", "DIR", "out", "none/err", sh("true"), jobvars.ExitOutput, "cannot write the output file DIR/none/err"},
		{"NoProgram", "DIR", "out", "err", []string{"no-such-program"}, 127, "err: old\nmeros: no-such-program: "},
		{"NotExecutable", "DIR", "out", "err", []string{"./roots"}, 127, "permission denied"},
		{"WrongFormat", "DIR", "out", "err", []string{"./junk"}, 126, "exec format error"},
		{"NoInterpreter", "DIR", "out", "err", []string{"./script"}, 126, `./script: its interpreter "/no/bash"`},
		{"StandardStream", "DIR", "out", "/dev/stdout", sh(facts), 0, "on inside\noops\n"},
		{"Null", "", "/dev/null", "/dev/null", sh("echo a"), 0, "goes to /dev/null"},
	} {
		outcome := func(b *bench) string {
			id, dir := fmt.Sprint(n), publicDir(t)
			for name, mode := range map[string]os.FileMode{"out": 0o666, "err": 0o666, "roots": 0o644, "junk": 0o755} {
				require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("old\n"), 0))
				require.NoError(t, os.Chmod(filepath.Join(dir, name), mode))
			}
			require.NoError(t, os.WriteFile(filepath.Join(dir, "script"), []byte("#!/no/bash\n"), 0o755))
			require.NoError(t, os.Mkdir(filepath.Join(dir, "closed"), 0o700))
			s := b.job(id, c.dir, c.stdout, c.stderr, c.argv...)
			for i, arg := range s.Command.Arguments {
				s.Command.Arguments[i] = strings.ReplaceAll(arg, "DIR", dir)
			}
			s.Hostname = "inside"
			s.Command.Environment = []offer.Variable{{Name: roleVariable, Value: "of the user"}}

			b.r.Start(s, false)
			b.started(id)
			require.Equal(t, offer.Exit{Code: c.status}, b.exited(id).Exit, "%s: %s", c.name, b.output(id, "stderr"))

			all := "stdout: " + b.output(id, "stdout") + "stderr: " + b.output(id, "stderr")
			for _, name := range []string{"out", "err", "new", "roots"} {
				text, _ := os.ReadFile(filepath.Join(dir, name))
				all += name + ": " + string(text)
			}
			return strings.NewReplacer(dir, "DIR", s.Sandbox, "SANDBOX", b.base, "BASE").Replace(all)
		}
		got := outcome(inline)
		require.Equal(t, outcome(starter), got, c.name)
		require.Contains(t, got, c.want, c.name)
		require.NotContains(t, got, roleVariable, c.name)
	}
}

// The child shares the supervisor's memory, so only a user whom file modes keep out of it qualifies.
func TestJobSetup_IsOnlyForUnprivilegedTasks(t *testing.T) {
	t.Parallel()
	inline := func(change func(*child)) bool {
		c := &child{plan: &isolation.Plan{User: &isolation.User{UID: 65534},
			Argv: []string{jobvars.Starter, "/d", jobvars.Append, "out", jobvars.Append, "", "true", "true"}}}
		change(c)
		return c.canSetUpJob()
	}
	require.Equal(t, os.Geteuid() == 0, inline(func(*child) {}))

	for name, change := range map[string]func(*child){
		"root":               func(c *child) { c.plan.User.UID = 0 },
		"the slave's user":   func(c *child) { c.plan.User = nil },
		"a capability":       func(c *child) { c.plan.Capabilities = []string{"dac_override"} },
		"a user namespace":   func(c *child) { c.plan.ContainerUser = &isolation.User{} },
		"an exec command":    func(c *child) { c.enter = &namespaces{} },
		"a function":         func(c *child) { c.function = "f" },
		"relative directory": func(c *child) { c.plan.Argv[1] = "d" },
		"MPI":                func(c *child) { c.plan.Argv[6] = mpi.Program },
		"Slurm":              func(c *child) { c.plan.Argv[6] = slurmAgentName },
		"too few arguments":  func(c *child) { c.plan.Argv = c.plan.Argv[:7] },
	} {
		require.False(t, inline(change), name)
	}
}

// What the starter opens is its own, and not the supervisor's.
func TestJobSetup_LeavesItsOwnFilesToTheStarter(t *testing.T) {
	t.Parallel()
	b := newApart(t, namespace.Config{})
	for n, c := range []struct {
		path      string
		byStarter bool
	}{{"plain", false}, {"/proc/self/mem", true}, {"/dev/fd/4", true}, {"/dev/stderr", true}} {
		s := b.job(fmt.Sprint(n), "", c.path, "", "true")
		s.Command.Environment = []offer.Variable{{Name: "GODEBUG", Value: "inittrace=1"}} // only the starter is Go
		b.r.Start(s, false)
		b.started(s.Container)
		b.exited(s.Container)
		require.Equal(t, c.byStarter, strings.Contains(b.output(s.Container, "stderr"), "init runtime"), c.path)
	}
}

func TestJobSetup_RefusesANulByte(t *testing.T) {
	t.Parallel()
	b := newApart(t, namespace.Config{})
	b.r.Start(b.job("a", "", "o\x00ut", "", "true"), false)
	require.Equal(t, isolation.StartFailed, b.next().Kind)
}

func TestJobSetup_FIFOs(t *testing.T) {
	t.Parallel()
	b, dir := newApart(t, namespace.Config{}), publicDir(t)
	for _, name := range []string{"out", "err"} {
		require.NoError(t, syscall.Mkfifo(filepath.Join(dir, name), 0))
		require.NoError(t, os.Chmod(filepath.Join(dir, name), 0o666))
	}
	open := func(name string) *os.File {
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDONLY|syscall.O_NONBLOCK, 0)
		require.NoError(t, err)
		t.Cleanup(func() { _ = f.Close() })
		return f
	}
	out := open("out")

	b.r.Start(b.job("a", dir, "out", "err", "sh", "-c", "ls /proc/$$/fd"), false)
	b.started("a") // although nobody reads err yet
	raw, err := out.SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(fd uintptr) { _, err = syscall.Read(int(fd), make([]byte, 1)) }))
	require.ErrorIs(t, err, syscall.EAGAIN, "the reader sees no end while the starter takes over")

	open("err")
	text, err := io.ReadAll(out)
	require.NoError(t, err)
	require.Equal(t, []string{"0", "1", "2"}, strings.Fields(string(text)))
	require.True(t, b.exited("a").Exit.Success())
}

func TestJobSetup_OnADeadFileSystemCanBeKilled(t *testing.T) {
	if !inOwnMounts(t) {
		return
	}
	dead := mountDeadFileSystem(t, "/var/lib/dead")
	plain := newBench(t)
	for _, b := range []*bench{plain, newApart(t, namespace.Config{})} {
		b.r.Start(b.job("hung", "", dead+"/out", "", "true"), false)
		testenv.Eventually(t, "the child waits in its open", func() bool {
			var first proctree.ID
			if readRecord(b.r.dir("hung"), processKind, &first) != nil {
				return false
			}
			call, _ := os.ReadFile(fmt.Sprintf("/proc/%d/syscall", first.PID))
			return slices.Index(strings.Fields(string(call)), fmt.Sprint(unix.SYS_OPENAT2)) == 0
		})
		require.Equal(t, "ok\n", b.run(b.spec("other", "echo ok")), "its supervisor goes on")

		b.r.Kill("hung", false)
		require.Equal(t, offer.Exit{Signal: int(syscall.SIGKILL)}, b.exitedAfterAll("hung").Exit)
	}
}

func TestJobSetup_RefusesAFileInAPrivateDirectory(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	shown, err := os.MkdirTemp("/var/tmp", "mr")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(shown)) })
	require.NoError(t, os.Chmod(shown, 0o777))
	shared := publicDir(t)
	require.NoError(t, os.Symlink("/var/tmp", shared+"/scratch"))
	b := newBench(t)
	b.apart(process.Config{}, namespace.Config{Sandboxes: filepath.Dir(b.spec("any", "").Sandbox), HostPaths: []string{shown}})

	for n, c := range []struct {
		dir, stdout, stderr string
		refused             bool
	}{
		{stdout: "/var/tmp/x", refused: true},
		{stderr: "/var/tmp/x", refused: true},
		{dir: "/var/tmp", stdout: "x", refused: true},
		{stdout: shared + "/scratch/x", refused: true},
		{dir: shared + "/scratch", stdout: "x", refused: true},
		{dir: "/var/tmp"},
		{stdout: "/var/tmp/volume/x"},
		{stdout: shared + "/x"}, // the sandboxes are below /tmp, so it is not private
	} {
		s := b.job(fmt.Sprint(n), c.dir, c.stdout, c.stderr, "true")
		s.Environment = append(s.Environment, offer.Variable{Name: "MESOS_SANDBOX", Value: s.Sandbox})
		s.Volumes = []offer.Volume{{HostPath: shown, ContainerPath: "/var/tmp/volume"}}
		b.r.Start(s, false)
		b.started(s.Container)
		status, said := b.exited(s.Container).Exit.Code, b.output(s.Container, "stderr")
		if c.refused {
			require.Equal(t, jobvars.ExitOutput, status, "%+v", c)
			require.Contains(t, said, "/var/tmp/x would be lost")
		} else {
			require.Zero(t, status, "%+v: %s", c, said)
		}
	}
	require.FileExists(t, shown+"/x")
}

func TestJobSetup_RefusesAFileInAPrivateShm(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	hosts, err := os.MkdirTemp("/dev/shm", "mr")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(hosts)) })
	require.NoError(t, os.Chmod(hosts, 0o777))

	confined := newApart(t, namespace.Config{})
	confined.r.Start(confined.job("private", "/dev/shm", "x", "", "true"), false)
	confined.started("private")
	require.Equal(t, jobvars.ExitOutput, confined.exited("private").Exit.Code)
	require.Contains(t, confined.output("private", "stderr"), "/dev/shm/x would be lost")

	plain := newBench(t)
	plain.run(plain.job("host", "", hosts+"/host", "", "true"))
	require.FileExists(t, hosts+"/host")

	image := rooted(t, makeRoot(t, "sh", "true"))
	for path, status := range map[string]int{"/dev/shm/own/x": 0, "/dev/shm/x": jobvars.ExitOutput} {
		id := fmt.Sprint(status)
		s := image.rootedSpec(id, "")
		s.Command = image.job(id, "", path, "", "true").Command
		s.Command.Arguments[2] = jobvars.Replace // which needs the starter
		s.Volumes = []offer.Volume{{ContainerPath: "/dev/shm/own", SandboxPath: "own"}}
		image.r.Start(s, false)
		image.started(id)
		require.Equal(t, status, image.exited(id).Exit.Code, "%s: %s", path, image.output(id, "stderr"))
	}
}

func TestJobSetup_RefusesAFileInTheImage(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	root := makeRoot(t, "sh", "true")
	require.NoError(t, os.Mkdir(root+"/logs", 0o777))
	require.NoError(t, os.Chmod(root+"/logs", 0o777))
	require.NoError(t, os.Symlink("/volume", root+"/link"))
	b := rooted(t, root)

	n := 0
	for path, status := range map[string]int{"/logs/x": jobvars.ExitOutput, "/volume/x": 0, "/link/x": 0, "x": 0, "/dev/null": 0} {
		n++
		s := b.rootedSpec(fmt.Sprint(n), "")
		s.Command = b.job(s.Container, "", path, "", "true").Command
		s.Volumes = []offer.Volume{{ContainerPath: "/volume", SandboxPath: "own"}}
		b.r.Start(s, false)
		b.started(s.Container)
		require.Equal(t, status, b.exited(s.Container).Exit.Code, "%s: %s", path, b.output(s.Container, "stderr"))
	}
}
