package slurm

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSrun_GuardsOnlyTasksThatShouldFormAWorld(t *testing.T) {
	startFake(t)
	check := func(line string, want bool) {
		c, _, messages := runWith("", line)
		assert.NotEmpty(t, c.instead, messages)
		for _, name := range []string{"PMIX_NAMESPACE=", "PMI_PORT="} {
			assert.Equal(t, want, strings.Contains(strings.Join(c.instead, " "), name), "%s: %s", line, name)
		}
	}
	check("srun -n2 true", true)
	check("srun -n2 --mpi=PMIx true", true)
	for _, guard := range mpiGuards { // as in a task of that step
		t.Setenv(guard.name, guard.value)
	}
	check("srun true", false)
	check("srun -n2 --mpi=none true", false)
}
