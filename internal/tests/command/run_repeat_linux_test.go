//go:build integration

package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// One drain meets several runs, whose standard output goes to different places.
func TestRun_StartsOverAfterADrainUnlessItsOutputIsData(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c, dir := startCluster(t, 1, 2), t.TempDir()
	c.awaitSlaves()
	const rest = "; case $MESOS_TASK_ID in *.*) echo ended;; *) exec sleep 1000;; esac"
	runs := []struct {
		name, flags, first string
		mode               int // of the file; zero means a pipe
		status             int
		want               string
		*backgroundRun
	}{
		{name: "pipe", first: "echo started", status: 1, want: "started\n"},
		{name: "file", first: "echo started", mode: os.O_WRONLY, status: 1, want: "started\n"},
		{name: "gang", flags: "--count 2", first: "test $MEROS_RANK = 0 || echo started", status: 1, want: "started\n"},
		{name: "copies", flags: "--count 2 --independent", first: "test $MEROS_RANK = 0 || echo started", status: 1, want: "started\nended\n"},
		{name: "append", first: "echo started", mode: os.O_WRONLY | os.O_APPEND, want: "started\nstarted\nended\n"},
		{name: "idle input", flags: "--count 2 -i", first: "test $MEROS_RANK = 0 || echo started >&2", want: "ended\nended\n"},
		{name: "silent", first: "echo started >&2", want: "ended\n"},
	}
	output := func(i int) string {
		text, _ := os.ReadFile(filepath.Join(dir, runs[i].name))
		return string(text) + runs[i].stdout.String()
	}

	u := newUser(t)
	u.env = append(u.env, "MEROS_MASTER="+c.seeds)
	u.must("deactivate", "slave-2")
	for i := range runs {
		r := &runs[i]
		args := append(strings.Fields("--cpus 0.1 --mem 32 "+r.flags), "--", "sh", "-c", r.first+rest)
		r.backgroundRun = &backgroundRun{t: t, cmd: exec.Command(binary, c.args("run", args...)...)}
		r.cmd.Stdout, r.cmd.Stderr = &r.stdout, &r.stderr
		if r.mode != 0 {
			file, err := os.OpenFile(filepath.Join(dir, r.name), r.mode|os.O_CREATE, 0o600)
			require.NoError(t, err)
			defer file.Close()
			r.cmd.Stdout = file
		}
		r.process = harness.Background(t, r.cmd)
		testenv.Eventually(t, r.name+" runs", func() bool { return strings.Contains(output(i)+r.stderr.String(), "started\n") })
	}
	u.must("reactivate", "slave-2")
	u.must("drain", "slave-1")

	for i, r := range runs {
		assert.Equal(t, r.status, r.wait(), "%s: %s", r.name, r.stderr.String())
		assert.Equal(t, r.want, output(i), r.name)
		if r.status == 0 {
			assert.Contains(t, r.stderr.String(), "(slave-1) is being drained; the command is queued again")
		} else {
			assert.Regexp(t, `is being drained; the command is not repeated.*>>.*submit --wait`, r.stderr.String())
		}
	}
}
