package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
)

// format4Flags give a master a file store outside its work directory, and a provider without machines.
func (c *storedCluster) format4Flags() []string {
	provider := filepath.Join(c.t.TempDir(), "provider")
	require.NoError(c.t, os.WriteFile(provider, []byte("#!/bin/sh\ncat >/dev/null\necho '{\"machines\": []}'\n"), 0o755))
	require.NoError(c.t, os.MkdirAll(c.path("shared"), 0o700))
	return []string{"--files", c.path("shared"), "--pool-provider", "stub=" + provider}
}

// slurm runs one of Slurm's commands. The environment is bare, because sbatch stores it.
func (c *storedCluster) slurm(name string, args ...string) string {
	link := filepath.Join(c.t.TempDir(), name)
	require.NoError(c.t, os.Symlink(binary, link))
	cmd := exec.CommandContext(c.t.Context(), link, args...)
	cmd.Dir = "/"
	cmd.Env = []string{"MEROS_MASTER=" + c.seeds}
	return strings.TrimSpace(harness.MustOutput(c.t, cmd))
}

func (c *storedCluster) sbatchHeld(name string) (number int) {
	number, err := strconv.Atoi(c.slurm("sbatch", "--parsable", "--hold", "--mem", "32", "-J", name, "--wrap", "true"))
	require.NoError(c.t, err)
	return number
}

// The numbers that the fixtures' jobs of sbatch have.
const (
	heldJobNumber      = 5
	cancelledJobNumber = 6
)

// writeFormat4 adds a held job with an input file, a pool whose machines are too small for any job,
// and two jobs of sbatch. Objects and workflows are in the fixture of the root package.
func (c *storedCluster) writeFormat4() {
	dir := c.t.TempDir()
	input := filepath.Join(dir, "input.txt")
	require.NoError(c.t, os.WriteFile(input, []byte("données\n"), 0o644))
	c.operate("submit", "--id", "reader", "--hold", "--cpus", "0.1", "--mem", "32", "--in", input, "--", "cat", "input.txt")

	provider := "stub"
	if c.kind == "standalone" {
		provider = "local"
	}
	pool := filepath.Join(dir, "pool.yaml")
	text := "name: burst\nmax: 3\nprovider: " + provider + "\ntypes: [{name: tiny, resources: 'cpus:0.05;mem:32', price: 0.25}]\n"
	require.NoError(c.t, os.WriteFile(pool, []byte(text), 0o644))
	c.output("", "pool", "set", pool)

	require.Equal(c.t, heldJobNumber, c.sbatchHeld("held"))
	require.Equal(c.t, cancelledJobNumber, c.sbatchHeld("cancelled"))
	c.slurm("scancel", strconv.Itoa(cancelledJobNumber))
}

func (c *storedCluster) checkFormat4() {
	c.output(`"tiny"`, "pool", "show", "burst", "--json")
	require.Equal(c.t, "held PENDING", c.slurm("squeue", "-h", "-o", "%j %T", "-j", strconv.Itoa(heldJobNumber)))
	require.Greater(c.t, c.sbatchHeld("next"), cancelledJobNumber)
	c.output("", "batch", "release", "reader")
	c.output("données", "logs", "reader")
}
