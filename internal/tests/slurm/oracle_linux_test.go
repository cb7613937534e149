//go:build integration

package slurm

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/slurmcluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

const sampleMemory = "\nJobAcctGatherType=jobacct_gather/linux"

// TestCommands_MatchSlurm runs each case of testdata/cases.sh on a real Slurm and on Meros. Both
// must print the same.
func TestCommands_MatchSlurm(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	var slurm, meros *slurmcluster.Cluster
	var slurmErr, merosErr error
	theirs, ours := harness.New(t), harness.New(t)
	together(
		func() {
			slurm, slurmErr = slurmcluster.StartSlurm(t.Context(), theirs, slurmcluster.Eager+sampleMemory)
		},
		func() { meros, merosErr = slurmcluster.StartMeros(t.Context(), ours, 1, "batch") })
	require.NoError(t, slurmErr)
	require.NoError(t, merosErr)

	functions, cases := readCases(t, "testdata/cases.sh")
	compareCases(t, slurm, meros, functions, cases)
}

func readCases(t *testing.T, path string) (functions string, cases []string) {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	parts := strings.Split(string(text), "\n### ")
	return parts[0] + "\n", parts[1:]
}

func compareCases(t *testing.T, slurm, meros *slurmcluster.Cluster, functions string, cases []string) {
	for _, c := range cases {
		name, script, _ := strings.Cut(c, "\n")
		script = functions + script
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var want, got string
			var wantErr, gotErr error
			together(
				func() { want, wantErr = runCase(t.Context(), slurm, name, script) },
				func() { got, gotErr = runCase(t.Context(), meros, name, script) })
			t.Log("Slurm printed:\n" + want)
			require.NoError(t, wantErr, "on Slurm")
			require.NotEmpty(t, want, "the case compares nothing")
			assert.NoError(t, gotErr, "on Meros")
			assert.Equal(t, want, got)
		})
	}
}

func together(fs ...func()) {
	var all sync.WaitGroup
	for _, f := range fs {
		all.Go(f)
	}
	all.Wait()
}

func runCase(ctx context.Context, c *slurmcluster.Cluster, name, script string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 4*testenv.Timeout)
	defer cancel()
	out, err := c.Shell(ctx, name, script)
	ids, _ := os.ReadFile(filepath.Join(c.Home(), name, ".ids")) // missing if the case submits nothing
	return maskIDs(out, strings.Fields(string(ids))), err
}

var firstNumber = regexp.MustCompile(`(?m)^( *)(\d+)(\S*)( *)`)

// maskIDs replaces a job's ID at the start of a line by a letter: A for the first job, and so on. A
// padded column keeps its width, since the two clusters' IDs differ in length.
func maskIDs(out string, ids []string) string {
	return firstNumber.ReplaceAllStringFunc(out, func(match string) string {
		m := firstNumber.FindStringSubmatch(match)
		before, number, rest, after := m[1], m[2], m[3], m[4]
		for i, id := range ids {
			if id != number {
				continue
			}
			padding := strings.Repeat(" ", len(id)-1)
			if before != "" {
				before += padding
			} else if len(after) > 1 {
				after += padding
			}
			return before + string(rune('A'+i)) + rest + after
		}
		return match
	})
}
