package work

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSubmit_RefusesDirectivesThatNoFlagReplaces(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		lines, flags string
		refused      bool
	}{
		{"#SBATCH --array=1-5", "", true},
		{"#SBATCH --reservation x -a 1-5", "--count 2", true},
		{"#SBATCH --array=1-5", "--array 1-5", false},
		{"#SBATCH -n4", "", true},
		{"#SBATCH --nodes 2", "", true},
		{"#SBATCH --ntasks-per-node=2", "", true},
		{"#SBATCH -n4", "--count 1", false},
		{"#SBATCH -n 1 -N 1-2 -c 4 --mem 1G", "", false},
		{"#SBATCH --depend=afterok:7", "", true},
		{"#SBATCH -d afterok:7", "--after-any 7", false},
		{"##SBATCH -a 1-5\n#SBATCH -t 5 # -a 1-5\ncat <<EOF\n#SBATCH -a 1-5\nEOF", "", false},
	} {
		cmd := newSubmit()
		cmd.SetIn(strings.NewReader("#!/bin/sh\n" + c.lines + "\ntrue\n"))
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		cmd.SetArgs(append(strings.Fields(c.flags), "--master", "not an address", "-"))
		want := "--master"
		if c.refused {
			want = "use sbatch"
		}
		assert.ErrorContains(t, cmd.ExecuteContext(t.Context()), want, "%+v", c)
	}
}

func TestSubmit_RefusesAnArrayOfAnotherScheduler(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ line, flags, want string }{
		{"#PBS -J 1-3", "", "give --array"},
		{`#BSUB -J "x[1-3]"`, "", "give --array"},
		{"#PBS -J 1-3", "--array 1-3", "--master"},
		{"#PBS -N x", "", "--master"},
	} {
		cmd := newSubmit()
		cmd.SetIn(strings.NewReader("#!/bin/sh\n" + c.line + "\ntrue\n"))
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		cmd.SetArgs(append(strings.Fields(c.flags), "--master", "not an address", "-"))
		assert.ErrorContains(t, cmd.ExecuteContext(t.Context()), c.want, "%+v", c)
	}
}
