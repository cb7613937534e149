package command

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
)

func TestUsage_CommandsOfThePage(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 1)
	c.awaitSlaves()
	for _, role := range []string{"research/vision", "=1+1"} {
		_, errs, code := runMeros(t, c.args("run", "--role", role, "--cpus", "0.5", "--mem", "32", "--", "true")...)
		require.Zero(t, code, errs)
	}
	var totals []client.RoleUsage
	testenv.Eventually(t, "both roles have use", func() bool {
		totals = list[client.RoleUsage](t, c.args("usage", "--total")...)
		return len(totals) == 2
	})
	require.InEpsilon(t, 0.5/(32.0/1024), totals[1].CPUHours/totals[1].MemGiBHours, 1e-6)

	var outputs []string
	for _, line := range commandsOf(t, "docs/usage.md#Usage by role") {
		arguments := strings.Fields(line)[2:]
		outputs = append(outputs, shell(t, strings.Join(slices.Concat([]string{binary}, c.args("usage"), arguments), " ")))
	}
	require.Len(t, outputs, 4)
	require.Regexp(t, `^DAY +ROLE +CPU-HOURS .*\n20\S+ +=1\+1 +<?0\.\d\d +<?0\.\d\d +0 +0\n`, outputs[0])
	require.Regexp(t, `^DAY .*\nall +research/vision .*\n$`, outputs[1])
	require.Regexp(t, `^role,day,cpu_hours,.*\n"'=1\+1",20`, outputs[2])
	require.JSONEq(t, "[]", outputs[3])
}

func TestUsage_RefusesBadFlags(t *testing.T) {
	t.Parallel()
	for want, args := range map[string][]string{
		`--since "24h": must be a date`:                         {"--since", "24h"},
		`--since "2026-02-01": must not be after the last day,`: {"--since", "2026-02-01", "--until", "2026-01-31"},
		`--csv and --json: only one is allowed`:                 {"--csv", "--json"},
	} {
		_, errs, code := runMeros(t, append([]string{"usage", "--master", reservePorts(t, 1)[0]}, args...)...)
		require.Equal(t, 2, code, errs)
		require.Contains(t, errs, want)
	}
}
