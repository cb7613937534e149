//go:build integration

package slurm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/slurmcluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

const jobFunction = `job() { sbatch -Q -W -o out "${@:2}" <<<"#!/bin/bash
$1"; cat out; }
export threads='echo ${OMP_NUM_THREADS-unset}'
module() { echo loaded $2; }
`

// TestSurroundings has the cases in which Slurm is no oracle, because it binds tasks to cores or lowers limits.
func TestSurroundings(t *testing.T) {
	testenv.Root(t)
	testenv.Programs(t, "mpirun.openmpi")
	t.Parallel()
	cluster, err := slurmcluster.StartMeros(t.Context(), harness.New(t), 1, "long", "long;partition:debug")
	require.NoError(t, err)

	for _, c := range []struct{ name, script, want string }{
		{"threads-of-a-job", `job nproc -c1; job "$threads" -c2; job "$threads" -n2; srun nproc; srun -c5 sh -c "$threads"`,
			"1\nunset\nunset\n1\nunset\n"},
		{"threads-of-steps", `job 'srun nproc' -N2 -n3; job 'srun -n1 sh -c "$threads"; srun -n1 -c1 nproc' -c6`, "1\n1\n1\nunset\n1\n"},
		{"threads-of-a-whole-node", `job 'srun -n1 sh -c "$threads"; srun --exact -n1 nproc' --exclusive`, "unset\n1\n"},
		{"threads-for-all-of-the-jobs-cpus", `job 'export OMP_NUM_THREADS=4; srun -n1 nproc' -n4`, "4\n"},
		{"threads-of-the-user", `OMP_NUM_THREADS=7 job 'nproc; srun nproc'; job 'OMP_NUM_THREADS=9 srun nproc' -N2
			job 'OMP_NUM_THREADS=$SLURM_CPUS_PER_TASK srun nproc; srun -c1 --export=ALL,OMP_NUM_THREADS=3 nproc' -c3`, "7\n7\n9\n9\n3\n3\n"},
		{"threads-of-nested-jobs", `job 'sbatch -Q -W -c5 -o inner --wrap "$threads"; cat inner
			meros run --inherit-env -- printenv OMP_NUM_THREADS 2>/dev/null || echo unset' -c1`, "unset\nunset\n"},
		{"threads-under-a-cpu-limit", `job 'srun sh -c "$threads"' -n2 --cpu-limit 6
			job 'srun printenv OMP_NUM_THREADS 2>/dev/null || echo ${OMP_NUM_THREADS-unset}' --cpu-limit unlimited`, "unset\nunset\nunset\n"},
		{"ranks", `export -f module; job 'srun --mpi=pmix bash -c "module load \$OMP_NUM_THREADS"' -N2 -n3`, "loaded 1\nloaded 1\nloaded 1\n"},
		{"ranks-of-the-scripts-mpirun", `job 'export OMP_NUM_THREADS=${SLURM_CPUS_PER_TASK:-1}
			mpirun.openmpi --bind-to none nproc' -N2 -n3 -c3`, "3\n3\n3\n"},
		{"limits-on-each-node", `ulimit -s 30000; job 'srun sh -c "echo \$(ulimit -s) \$(ulimit -H -s)"' -N2`, "30000 unlimited\n30000 unlimited\n"},
		{"limits-never-fall", `ulimit -s 4000; job 'ulimit -s'; srun sh -c 'ulimit -s'`, "8192\n8192\n"},
		{"partitions", `job hostname -p debug; job hostname -p long -w s2; srun -p debug hostname; sinfo -h -o '%R %N %f'`,
			"s2\ns2\ns2\nall s[1-2] (null)\ndebug s2 (null)\nlong s[1-2] (null)\n"},
		{"script-of-meros-submit", `export -f module; printf sesame | meros secret set word >&2
			printf '#!/bin/bash\nmodule load $1; printenv a.b db.word; ! env | grep ^_MEROS\n' >script
			meros submit --wait --inherit-env -e a.b=1 --secret word,env=db.word --chdir . --stdout out script solver >&2; cat out`,
			"loaded solver\n1\nsesame\n"},
		{"ranks-that-read-in-turn", `head -c 30M /dev/zero >in
			export turns='until [ $SLURM_PROCID = 0 -o -e read ]; do sleep 0.1; done; wc -c; : >read'
			timeout 60 srun -n2 sh -c "$turns" <in; rm read; job 'timeout 60 srun sh -c "$turns" <in' -n2`,
			"31457280\n31457280\n31457280\n31457280\n"},
		{"ranks-of-meros-run", `meros run --mpi --count 2 -e a.b=1 -- env | grep -e ^a.b= -e ^_MEROS`, "a.b=1\na.b=1\n"},
		{"ranks-of-a-script", `printf '#!/bin/bash\nprintenv a.b >>out\n' >script
			meros submit --wait --mpi --count 2 -e a.b=1 --chdir . script >&2; cat out`, "1\n1\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := runCase(t.Context(), cluster, c.name, jobFunction+c.script)
			assert.NoError(t, err)
			assert.Equal(t, c.want, got)
		})
	}
}
