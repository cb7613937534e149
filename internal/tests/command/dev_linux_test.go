package command

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestDev_RefusesOtherUsers(t *testing.T) {
	testenv.Root(t)
	testenv.Programs(t, "setpriv", "curl")
	t.Parallel()
	const sudoer, stranger = "42421", "42422"
	dir, at := folder(t), reservePorts(t, 5)
	dev := startNodeWithEnv(t, []string{"TMPDIR=" + dir, "SUDO_UID=" + sudoer}, dir, "dev", "dev",
		"--listen", at[0], "--slave-listen", at[1], "--marathon", at[2], "--chronos", at[3], "--insecure-console", at[4])
	testenv.Eventually(t, "it is ready", func() bool { return strings.Contains(dev.said(), "try: ") })
	as := func(uid string, command ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "setpriv", slices.Concat([]string{"--reuid=" + uid, "--regid=" + uid, "--clear-groups"}, command)...)
		cmd.Env = []string{"HOME=/nonexistent", "PATH=" + os.Getenv("PATH")}
		out, err := cmd.CombinedOutput()
		return string(out), err
	}

	const refusal = "user " + stranger + " may not use this cluster"
	for _, url := range []string{at[0] + "/tasks", at[1] + "/metrics", at[2] + "/v2/apps", at[3] + "/v1/scheduler/jobs", at[4] + "/tasks"} {
		awaitPage(t, "http://"+url)
		out, err := as(sudoer, "curl", "-sSf", "http://"+url)
		require.NoError(t, err, "%s: %s", url, out)
		out, _ = as(stranger, "curl", "-sS", "http://"+url)
		require.Contains(t, out, refusal, url)
	}

	run := []string{binary, "run", "--master", at[0], "--cpus", "0.1", "--mem", "32", "--", "curl", "-sSf", "http://" + at[0] + "/slaves"}
	out, err := as(sudoer, run...)
	require.NoError(t, err, "a task may still read: %s", out)
	out, err = as(stranger, run...)
	require.Error(t, err, out)
	require.Contains(t, out, refusal)

	dev.signal(os.Interrupt)
	require.Zero(t, dev.exit())
}
