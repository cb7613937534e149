//go:build integration

package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestScripts_APrefixMatchesNothing(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startAppsCluster(t)
	c.write("all.yaml", `[{id: /webshop, cmd: exec sleep 900, cpus: 0.1, mem: 16},
  {name: backup-purge, command: "true", schedule: "R/2999-01-01T00:00:00Z/P1D"}]`)
	c.sh(0, "meros apply all.yaml")
	instance := c.tasks()[0].ID
	c.sh(0, "meros submit --id train10 --name train10 --cpus 0.1 --mem 16 -- sleep 900")
	testenv.Eventually(t, "both run", func() bool { return c.running("webshop")+c.running("train10") == 2 })

	for _, line := range []string{"kill train1", "kill --yes task:train1", "logs train1", "status train1", "exec train1 -- true", "apps scale web 0",
		"apps show web", "jobs run backup", "jobs pause backup", "status " + instance[:len("webshop.1234567")]} {
		assert.Contains(t, c.sh(1, "meros "+line), "no such", line)
	}
	assert.Contains(t, c.sh(2, "meros deactivate s-"), "only abbreviates s-1")
	assert.Contains(t, c.sh(0, "meros status "+instance[:len("webshop.12345678")]), instance)

	require.Zero(t, onScreen(t, c.args("status", "train1")...).job.wait())
	for _, args := range [][]string{c.args("kill", "--yes", "train1"), append([]string{"jobs"}, c.args("run", "backup")...)} {
		s := onScreen(t, args...)
		s.shows("Go on?")
		s.types("n\n")
		require.Equal(t, 1, s.job.wait())
	}
	require.Equal(t, 2, c.running("webshop")+c.running("train10"))

	s := onScreen(t, append([]string{"apps"}, c.args("scale", "web", "0")...)...)
	s.shows("web is only the beginning of the app /webshop. Go on?")
	s.types("y\n")
	require.Zero(t, s.job.wait())
	c.sh(0, "meros kill --wait train10")
}

func TestScripts_GetAllOutputOrFail(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startAppsCluster(t)
	const submit = "meros submit --cpus 0.1 --mem 16 "
	c.sh(0, submit+"--id large --wait --keep-output 10 -- head -c 12000000 /dev/zero")
	assert.Contains(t, c.sh(1, "meros logs large >/dev/null"), "some output is missing")
	c.sh(1, "meros logs -f task:large >/dev/null")
	c.sh(0, "meros logs large --tail 1 >/dev/null")

	const members = 103
	c.sh(0, submit+fmt.Sprintf("--id array --array 1-%d --store-logs -- echo hi", members))
	for _, line := range []string{"logs -f array", "logs array"} { // from the slave, and then from the store
		assert.Equal(t, members, strings.Count(c.sh(0, "meros "+line), " | hi\n"), line)
	}
	assert.Equal(t, members, strings.Count(c.sh(0, "meros batch list array --json"), `"parent"`))
	assert.Equal(t, 3, strings.Count(c.sh(0, "meros batch list array --json --limit 3"), `"parent"`))

	s := onScreen(t, append([]string{"batch"}, c.args("list", "array")...)...)
	s.shows("these are the first 50")
	require.Zero(t, s.job.wait())
}

func TestScripts_EachTaskOfSrunGetsTheInput(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startAppsCluster(t)
	c.sh(0, "meros slurm install bin; seq 300000 >rows; mkfifo idle")
	const srun = "bin/srun -Q -D / -n 2 --mem 32 "

	assert.Equal(t, "300000\n300000\n", c.sh(0, srun+"wc -l <rows"))
	assert.Equal(t, "300000\n", c.sh(0, "cat rows | "+srun+`sh -c '[ $SLURM_PROCID = 0 ] || wc -l'`), "one task ends without reading")
	assert.Equal(t, "hi\nhi\n", c.sh(0, srun+"echo hi <>idle"), "an inherited pipe that stays open")
}
