package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// aloneScript gives a copy of meros run the variables of a task. Its $0 names srun in the shell's errors.
const aloneScript = `export SLURM_PROCID=$MEROS_RANK SLURM_NTASKS=$MEROS_COUNT SLURM_NPROCS=$MEROS_COUNT SLURM_LOCALID=$MEROS_LOCAL_RANK
export SLURM_NODEID=$MEROS_HOST_RANK SLURM_NNODES=$MEROS_HOST_COUNT SLURM_JOB_NUM_NODES=$MEROS_HOST_COUNT
`

// labelScript puts the rank before each line of a program's output, and keeps its exit status.
const labelScript = `exec 3>&1
exit $({ { "$@" 4>&-; echo $? >&4; } | sed "s/^/$SLURM_PROCID: /" >&3; } 4>&1)`

// runAlone turns an srun outside a job into meros run, with a copy for each task. The environment stays
// in this process, where other users cannot see it.
func (c *call) runAlone(r *reader, s *shape, limit time.Duration) error {
	for _, name := range strings.Fields("output error input exclusive ntasks-per-gpu cpus-per-gpu mem-per-gpu mincpus") {
		if r.has(name) && (name != "input" || r.last(name) != "none") {
			return &optionError{fmt.Errorf("--%s is not supported on Meros outside a job; use it in a script of sbatch", name)}
		}
	}
	nodes := cmp.Or(s.nodes, len(s.hosts))
	count := cmp.Or(s.tasks, s.impliedTasks, max(nodes, 1)*max(s.perNode, 1))
	if s.gpus == count*s.gpusPerTask { // the tasks account for all
		s.gpus = 0
	}
	if s.overcommit && count > 1 {
		c.warn("--overcommit is ignored outside a job, where each task has its own cpus")
	}
	if disablesGPUBinding(r.last("gpu-bind")) && count > 1 {
		c.warn("--gpu-bind is ignored outside a job, where each task has its own GPUs")
	}
	spread := count <= nodes || s.perNode == 1 // each task has a node of its own
	oneHost := len(s.hosts) == 1 && nodes == 1
	switch {
	case len(s.hosts) > 0 && len(s.hosts) < nodes, count > 1 && s.gpus > 0,
		count > 1 && !spread && (s.gpusPerNode > 0 || s.perNode > 0 || nodes > 0 && !oneHost):
		return errors.New("outside a job, srun cannot divide several tasks among nodes: give --ntasks alone or one task for each node, " +
			"and --gpus-per-task, or use sbatch")
	case r.has("pty") && count > 1:
		return errors.New("--pty needs a step of one task")
	}
	directory, err := absolutePath(r.last("chdir"))
	priority := readPriority(r)
	if err = cmp.Or(err, r.err); err != nil {
		return err
	}
	cpus := max(s.cpusPerTask, 1)
	cpuLimit, err := cpuLimitFlag(s.cpuLimit, cpus)
	if err != nil {
		return err
	}
	threads := threadsFor(cpus, s.cpuLimit)
	s.cpuLimit = 0 // here it is a task's, and not a node's
	var me cmdutil.Whoami
	err = c.connect(changeWait, func() error {
		if me, err = c.whoami(); err != nil {
			return err
		}
		slaves, err := c.slavesFor(s, r.last("account"), me)
		if err != nil {
			return err
		}
		if _, err := s.arrange(slaves); err != nil {
			return err
		}
		if err := s.constrainGPUType(slaves); err != nil {
			return err
		}
		s.memoryPerCPU = cmp.Or(s.memoryPerCPU, s.defaultMemory(slaves))
		return nil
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
	add("count", count)
	add("cpus", cpus)
	add("cpu-limit", cpuLimit)
	add("mem", cmp.Or(s.memory, cpus*s.memoryPerCPU))
	add("disk", s.disk)
	add("gpus", max(s.gpus, s.gpusPerNode, s.gpusPerTask))
	add("max-time", limit)
	add("priority", priority)
	add("name", cmp.Or(r.last("job-name"), filepath.Base(c.args[0])))
	add("role", r.last("account"))
	user := cmp.Or(r.last("uid"), me.DefaultUser)
	c.warnOfUser(user)
	add("user", user)
	add("chdir", directory)
	info, err := os.Stdin.Stat()
	isRedirected := err == nil && info.Mode()&os.ModeCharDevice == 0
	add("stdin", !r.has("input") && (count == 1 || isRedirected))
	add("terminal", r.has("pty"))
	if spread {
		add("per-host", 1)
	}
	on := func(test string, values []string) {
		if len(values) > 0 {
			add("on", test+strings.Join(values, ","))
		}
	}
	on(gpuTypeAttribute+"=", splitList(s.gpuType))
	on("hostname=", s.hosts)
	on("hostname!=", read(r, "exclude", expandHosts))
	if !slices.Contains(s.partitions, everySlave) {
		on(partitionAttribute+"=", s.partitions)
	}
	for _, feature := range splitFeatures(r.last("constraint")) {
		if !strings.Contains(feature, "=") {
			return badValue("constraint", feature, "must be NAME=VALUE outside a job")
		}
		add("on", feature)
	}
	v := c.inherited()
	if err := c.refuseMPIAlone(v, directory, count); err != nil {
		return err
	}
	c.guardMPI(v, count)
	v["SLURM_CPUS_ON_NODE"] = strconv.Itoa(cpus)
	v.set("SLURM_CPUS_PER_TASK", s.cpusPerTask)
	v.describeSubmitter()
	v.setThreads(threads)
	setUp := aloneScript + c.propagatedLimits().script() + fmt.Sprintf("umask %03o\n", ownUmask())
	setUp += v.carry()
	for _, entry := range v.environ() {
		add("env", entry)
	}
	script := setUp + `exec "$@"`
	if r.has("label") {
		script = setUp + labelScript
	}
	c.instead = append(append(args, "--", "/bin/sh", "-c", script, "srun"), c.args...)
	return nil
}
