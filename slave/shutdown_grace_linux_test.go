package slave

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The unit's own script runs with a sleep that takes no time, and prints a dot for each second.
func TestLongGraces_ProlongAShutdown(t *testing.T) {
	unit, err := os.ReadFile("../deploy/systemd/meros-tasks.service")
	require.NoError(t, err)
	require.Contains(t, string(unit), fmt.Sprintf("TimeoutStopSec=%.0f\n", tasksUnitWait.Seconds()))
	cgroup := t.TempDir()
	script := strings.NewReplacer("/sys/fs/cgroup/meros-tasks.service/containers", cgroup, "$$", "$", "systemd-notify", "notify").Replace(regexp.MustCompile(`-c '([^']*)'`).FindStringSubmatch(string(unit))[1])
	g := longGraces{dir: t.TempDir()}
	waited := func() int {
		cmd := exec.Command("sh", "-c", "sleep() { :; }; notify() { printf .; }; "+script)
		cmd.Env = []string{"RUNTIME_DIRECTORY=" + g.dir}
		out, err := cmd.Output()
		require.NoError(t, err)
		return len(out)
	}
	start := func(container string, grace time.Duration, pid int) {
		g.expect(container, grace)
		g.list(container, pid)
	}
	start("short", time.Minute, os.Getpid())
	require.Zero(t, waited())
	require.NoError(t, os.WriteFile(cgroup+"/cgroup.events", []byte("populated 1\nfrozen 0\n"), 0o600))
	require.Equal(t, 90, waited(), "any task has this long before systemd's second SIGTERM")
	start("ended", time.Hour, 1<<30)
	start("long", 5*time.Minute, os.Getpid())
	start("endless", time.Hour, os.Getpid())
	require.Equal(t, 1200, waited())
	g.unlist("endless")
	require.Equal(t, 300, waited())
}
