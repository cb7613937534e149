package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A site runs the meros command, with a home directory for each user.
type site struct {
	*testing.T
	cluster  *harness.Cluster
	dir, bin string
}

func (s site) command(user string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(s.bin, "meros"), args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + filepath.Join(s.dir, user)}
	return cmd
}

func (s site) run(user string, args ...string) string {
	s.Helper()
	return harness.MustOutput(s, s.command(user, args...))
}

func (s site) start(name string, args ...string) *proc.Process {
	return s.cluster.MustStart(s, name, harness.Local, s.command(name, args...))
}

// processes returns the processes of the example's program that have a flag.
func (s site) processes(flag string) []int {
	return proc.Where(func(dir string) bool {
		program, _ := os.Readlink(filepath.Join(dir, "exe"))
		args, _ := os.ReadFile(filepath.Join(dir, "cmdline"))
		return program == filepath.Join(s.bin, "workers") && strings.Contains(string(args), flag)
	})
}

// awaitScheduler returns a scheduler other than old, once it has found so many workers and has
// heard from two.
func (s site) awaitScheduler(old, found int) (pid int) {
	testenv.Eventually(s, "the scheduler hears from its workers", func() bool {
		pids := slices.DeleteFunc(s.processes("-count"), func(pid int) bool { return pid == old })
		if len(pids) != 1 {
			return false
		}
		pid = pids[0]
		out, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cwd/stdout", pid))
		require.NotContains(s, string(out), "was refused")
		return strings.Contains(string(out), fmt.Sprintf("found %d workers", found)) && len(answers(string(out))) == 2
	})
	return pid
}

func TestWorkers_UnderMarathon(t *testing.T) {
	testenv.Root(t)
	bin, err := os.MkdirTemp("/var/lib", "meros-test-") // tasks have a /tmp of their own
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(bin) })
	require.NoError(t, os.Chmod(bin, 0o755))
	require.NoError(t, harness.BuildMeros(t.Context(), filepath.Join(bin, "meros")))
	require.NoError(t, harness.Build(t.Context(), bin, "./examples/workers"))
	c := harness.New(t)
	s := site{t, c, c.Dir, bin}

	masters := map[string]*proc.Process{}
	first := harness.Address(t)
	var tokens struct {
		Master string `json:"master_token"`
		Slave  string `json:"slave_token"`
		Admin  string `json:"admin_token"`
	}
	require.NoError(t, json.Unmarshal([]byte(s.run("admin", "init", "--json", "--work-dir", s.dir+"/m0", "--listen", first)), &tokens))
	masters[first] = s.start("m0", "master", "--work-dir", s.dir+"/m0", "--listen", first)
	for _, name := range []string{"m1", "m2"} {
		address := harness.Address(t)
		masters[address] = s.start(name, "master", "--work-dir", s.dir+"/"+name, "--listen", address, "--join-token", tokens.Master)
	}
	s.start("slave", "slave", "--work-dir", s.dir+"/slave", "--listen", harness.Address(t), "--join-token", tokens.Slave,
		"--discovery", "off", "--isolation", "process,namespace", "--resources", "cpus:2;mem:1024;disk:1024")
	s.run("admin", "login", tokens.Admin)
	var members harness.Members
	testenv.Eventually(t, "three masters vote", func() bool {
		members = nil
		require.NoError(t, json.Unmarshal([]byte(s.run("admin", "members", "--json")), &members))
		return members.Voters() == 3 && members.Leader() != ""
	})
	token := s.run("admin", "token", "create", "marathon", "--join", "--group", "framework")
	// Marathon is given only the master that dies below, and must learn of the others.
	s.start("marathon", "marathon", "--master", members.Leader(),
		"--http", harness.Address(t), "--tls-dir", s.dir+"/marathon", "--join-token", strings.TrimSpace(token))

	var tenant struct{ Token struct{ Token string } }
	require.NoError(t, json.Unmarshal([]byte(s.run("admin", "tenant", "add", "shop", "--user", "nobody", "--json")), &tenant))
	s.run("shop", "login", tenant.Token.Token)
	app := filepath.Join(s.dir, "app.json")
	readme, err := os.ReadFile("README.md")
	require.NoError(t, err)
	text := strings.Replace(string(regexp.MustCompile(`\{"id".*`).Find(readme)), "/opt", bin, 1)
	require.NoError(t, os.WriteFile(app, []byte(text), 0o644))
	testenv.Eventually(t, "Marathon refuses the principal", func() bool {
		out, _ := s.command("shop", "apply", "-f", app).CombinedOutput()
		return strings.Contains(string(out), "is not allowed principal.use")
	})
	s.run("admin", "tenant", "add", "shop", "--user", "nobody", "--frameworks")
	testenv.Eventually(t, "Marathon takes the app", func() bool { return s.command("admin", "apply", "-f", app).Run() == nil })
	scheduler := s.awaitScheduler(0, 0)
	workers := s.processes("-executor")
	require.Len(t, workers, 2)

	masters[members.Leader()].Kill()
	require.NoError(t, syscall.Kill(scheduler, syscall.SIGKILL))
	s.awaitScheduler(scheduler, 2)
	require.Equal(t, workers, s.processes("-executor"))
	require.EventuallyWithT(t, func(t *assert.CollectT) { // Marathon caches the tenant's old rules for seconds
		out, err := s.command("shop", "apply", "-f", app).CombinedOutput()
		assert.NoError(t, err, "the tenant may apply it too: %s", out)
	}, testenv.Timeout, 100*time.Millisecond)
}
