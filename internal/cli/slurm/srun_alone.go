package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// aloneScript gives a copy of meros run the directory in $0 and the variables of a task.
const aloneScript = `cd "$0" 2>/dev/null || { echo "srun: error: cannot enter $0 on this slave: the job needs a shared file system" >&2; exit 1; }
export SLURM_PROCID=$MEROS_RANK SLURM_NTASKS=$MEROS_COUNT SLURM_NPROCS=$MEROS_COUNT SLURM_LOCALID=$MEROS_LOCAL_RANK
export SLURM_NODEID=$MEROS_HOST_RANK SLURM_NNODES=$MEROS_HOST_COUNT SLURM_JOB_NUM_NODES=$MEROS_HOST_COUNT
`

// labelScript puts the rank before each line of a program's output, and keeps its exit status.
const labelScript = `exec 3>&1
exit $({ { "$@" 4>&-; echo $? >&4; } | sed "s/^/$MEROS_RANK: /" >&3; } 4>&1)`

// runAlone turns an srun outside a job into meros run, with a copy for each task. The environment stays
// in this process, where other users cannot see it.
func (c *call) runAlone(r *reader, s *shape, limit time.Duration) error {
	for _, name := range strings.Fields(`output error input exclusive exclude ntasks-per-node ntasks-per-gpu gpus-per-node cpus-per-gpu
		mem-per-gpu mincpus`) {
		if r.has(name) {
			return &optionError{fmt.Errorf("--%s is not supported on Meros outside a job; use it in a script of sbatch", name)}
		}
	}
	count := cmp.Or(s.tasks, s.nodes, 1)
	switch gpus := s.gpus + s.gpusPerNode; {
	case count > 1 && (s.nodes > 0 || gpus > 0), len(s.hosts) > 1, len(s.partitions) > 1:
		return errors.New("outside a job, srun cannot divide several tasks among nodes: give --ntasks, --gpus-per-task and " +
			"at most one node and partition, or use sbatch")
	case r.has("pty") && count > 1:
		return errors.New("--pty needs a step of one task")
	}
	directory, err := filepath.Abs(r.last("chdir"))
	priority := readPriority(r)
	if err = cmp.Or(err, r.err); err != nil {
		return err
	}
	var me cmdutil.Whoami
	err = c.connect(changeWait, func() error {
		slaves, err := c.slaves()
		if err != nil {
			return err
		}
		if _, err := s.arrange(slaves); err != nil {
			return err
		}
		s.memoryPerCPU = cmp.Or(s.memoryPerCPU, s.defaultMemory(slaves))
		return c.master.Do(c.ctx, http.MethodGet, "/access/whoami", nil, &me)
	})
	if err != nil {
		return err
	}
	args := []string{"meros", "run"}
	add := func(flag string, value any) {
		if text := fmt.Sprint(value); text != "" {
			args = append(args, "--"+flag+"="+text)
		}
	}
	cpus := max(s.cpusPerTask, 1)
	add("count", count)
	add("cpus", cpus)
	add("mem", cmp.Or(s.memory, cpus*s.memoryPerCPU))
	add("disk", s.disk)
	add("gpus", max(s.gpus, s.gpusPerNode, s.gpusPerTask))
	add("max-time", limit)
	add("priority", priority)
	add("name", cmp.Or(r.last("job-name"), filepath.Base(c.args[0])))
	add("role", r.last("account"))
	if me.Name == "" { // with credentials, the policy decides
		add("user", cmp.Or(r.last("uid"), ownAccount()))
	} else {
		add("user", r.last("uid"))
	}
	add("stdin", count == 1)
	add("terminal", r.has("pty"))
	for _, host := range s.hosts {
		add("on", "hostname="+host)
	}
	for _, name := range s.partitions {
		if name != everySlave {
			add("on", partitionAttribute+"="+name)
		}
	}
	for _, feature := range strings.FieldsFunc(r.last("constraint"), func(r rune) bool { return r == '&' || r == ',' }) {
		if !strings.Contains(feature, "=") {
			return badValue("constraint", feature, "must be NAME=VALUE outside a job")
		}
		add("on", feature)
	}
	v := c.inherited()
	v["SLURM_CPUS_ON_NODE"] = strconv.Itoa(cpus)
	v.set("SLURM_CPUS_PER_TASK", s.cpusPerTask)
	for _, entry := range v.environ() {
		add("env", entry)
	}
	script := aloneScript + `exec "$@"`
	if r.has("label") {
		script = aloneScript + labelScript
	}
	c.instead = append(append(args, "--", "/bin/sh", "-c", script, directory), c.args...)
	return nil
}
