package slurm

import (
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/shellword"
)

// deviceVariable has the network device at which the other nodes of a job reach a task's node.
const deviceVariable = "MEROS_SLURM_DEVICE"

// rankScript gives a rank of mpirun the variables of a task. It takes the first rank of each node.
// Left alone, Open MPI tries every device, and hangs on those that have one address on all hosts.
const rankScript = `export SLURM_PROCID=${PMIX_RANK-$PMI_RANK} SLURM_LOCALID=${OMPI_COMM_WORLD_LOCAL_RANK-$MPI_LOCALRANKID} SLURM_NODEID=-1
for first in %s; do [ $SLURM_PROCID -lt $first ] || SLURM_NODEID=$((SLURM_NODEID + 1)); done
[ -z "$MEROS_SLURM_DEVICE" ] || [ "$OMPI_MCA_btl_tcp_if_include$OMPI_MCA_btl_tcp_if_exclude" ] || export OMPI_MCA_btl_tcp_if_include=$MEROS_SLURM_DEVICE
`

// gpuScript narrows the GPUs of a node's ranks to those of one. It takes their number.
const gpuScript = `[ -z "$CUDA_VISIBLE_DEVICES" ] || CUDA_VISIBLE_DEVICES=$(echo "$CUDA_VISIBLE_DEVICES" | awk -F, -v n=%d -v rank=$SLURM_LOCALID '
  { for (i = 0; i < n && i < NF; i++) printf "%%s%%s", (i ? "," : ""), $((rank * n + i) %% NF + 1) }')
`

// programScript takes a program and its arguments. Like lookPath, it tries the working directory last.
const programScript = `set -- "$(PATH=$PATH:.; command -v %[1]s || printf %%s %[1]s)" %[2]s
`

// abortScript runs a rank's script, and turns its failure into death by a signal. Hydra ends the ranks
// on other nodes only for that, and would leave them waiting for ever. It also misses a node that is
// still starting, which a rank cannot see, so the script gives the other nodes time.
const abortScript = `trap : HUP INT TERM USR1 USR2
(%s)
status=$?
[ $status != 0 ] || exit 0
echo "srun: error: $SLURMD_NODENAME: task ${PMIX_RANK-$PMI_RANK}: Exited with exit code $status" >&2
sleep 2
kill -KILL $$`

// withoutCMA keeps the ranks of a node from reading each other's memory (cross-memory attach), which
// slaves deny by default.
var withoutCMA = variables{"MPIR_CVAR_CH4_CMA_ENABLE": "0", "UCX_TLS": "^cma", "OMPI_MCA_btl_vader_single_copy_mechanism": "none"}

// handToMpirun replaces the tasks of an MPI step by the library's mpirun, on the first of their nodes.
// V has the variables that the tasks have in common.
func (s *step) handToMpirun(v variables, hosts []string, counts []int) {
	library, mpirun := s.findMpirun(v)
	if library == nil {
		return
	}
	first := s.tasks[0]
	if slices.ContainsFunc(s.tasks, func(t *task) bool { return t.outputs != first.outputs }) {
		s.warn("the tasks cannot form an MPI world while --output or --error names several files; --label tells their lines apart")
		return
	}

	var slots []string
	for i, host := range hosts {
		slots = append(slots, host+":"+strconv.Itoa(counts[i]))
	}
	argv := slices.Concat([]string{mpirun}, library.options, []string{"-host", strings.Join(slots, ","), "-n", strconv.Itoa(len(s.tasks))})
	if ip, _, err := net.SplitHostPort(first.address); err == nil && library == mpich {
		argv = append(argv, "-localhost", ip) // the other nodes may not resolve its name
	}
	gpus := first.request.GPUs
	script := s.rankCommand(v, counts, gpus)
	if library == mpich && len(hosts) > 1 {
		script = fmt.Sprintf(abortScript, script)
	}
	argv = append(argv, "/bin/sh", "-c", script)

	own := mpirunVariables(v, mpirun)
	if gpus > 0 { // each node's agent chooses the GPUs for all its ranks
		first.request.GPUs = gpus * counts[0]
		own.set("SLURM_GPUS_PER_TASK", gpus*slices.Max(counts))
	}
	first.request.Argv, first.request.Environment = convert[[]byte](argv), convert[[]byte](own.environ())
	s.tasks = s.tasks[:1]
	delete(s.options, "label") // the ranks do it
}

// mpirunVariables make mpirun take the step for its job, and start its daemons with Meros' srun.
func mpirunVariables(common variables, mpirun string) variables {
	v := maps.Clone(withoutCMA)
	maps.Copy(v, common)
	v.removeMPIGuard()
	for _, name := range []string{"SLURM_LABELIO", "SLURM_WAIT", "SLURM_CPUS_PER_TASK"} {
		delete(v, name)
	}
	v.set("SLURM_NODELIST SLURM_JOB_NODELIST", v["SLURM_STEP_NODELIST"])
	v.set("SLURM_TASKS_PER_NODE", v["SLURM_STEP_TASKS_PER_NODE"])
	v.set("SLURM_OVERLAP OMPI_ALLOW_RUN_AS_ROOT OMPI_ALLOW_RUN_AS_ROOT_CONFIRM", 1)
	v.set("OMPI_MCA_orte_keep_fqdn_hostnames PRTE_MCA_prte_keep_fqdn_hostnames", 1)
	v["PATH"] = strings.Join([]string{binDirectory(v[jobFileVariable]), v["PATH"], filepath.Dir(mpirun), "/usr/bin:/bin"}, ":")
	return v
}

// rankCommand returns the shell script of a rank. The program's words are part of it, so that mpirun
// does not take any for its own. It adds to v the variables that the script reads.
func (s *step) rankCommand(v variables, counts []int, gpus int) string {
	var firstRanks []int
	for i := range counts {
		firstRanks = append(firstRanks, sum(counts[:i]))
	}
	script := fmt.Sprintf(rankScript, strings.Join(texts(firstRanks), " "))
	for _, name := range strings.Fields(stepVariables) {
		if value, has := v[name]; has {
			script += "export " + name + "=" + shellword.Quote(value) + "\n"
		} else {
			script += "unset " + name + "\n"
		}
	}
	if gpus != allGPUs {
		script += fmt.Sprintf(gpuScript, gpus)
	}

	script += fmt.Sprintf(programScript, shellword.Quote(s.args[0]), shellword.Join(s.args[1:]...))
	script += v.carry()
	if s.options.has("label") {
		return script + labelScript
	}
	return script + `exec "$@"`
}

// stepVariables are changed by mpirunVariables, or by the step of mpirun's daemons.
const stepVariables = `SLURM_STEP_ID SLURM_STEPID SLURM_STEP_NODELIST SLURM_STEP_NUM_NODES SLURM_STEP_NUM_TASKS SLURM_STEP_TASKS_PER_NODE
	SLURM_NNODES SLURM_NTASKS SLURM_NPROCS SLURM_TASKS_PER_NODE SLURM_NTASKS_PER_NODE SLURM_CPUS_PER_TASK SLURM_GPUS_PER_TASK
	SLURM_NODELIST SLURM_JOB_NODELIST SLURM_OVERLAP SLURM_GTIDS ` + jobclient.ThreadsVariable + " " + jobclient.ThreadsMark
