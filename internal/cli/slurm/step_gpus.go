package slurm

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
)

// The values of taskRequest.GPUs that are not counts.
const (
	allGPUs = 0
	noGPUs  = -1
)

// nodeGPUOptions ask for GPUs that the tasks of a node share.
var nodeGPUOptions = []string{"gres", "gpus", "gpus-per-node"}

func hasGPUOption(o options) bool {
	return o.has("gpus-per-task") || slices.ContainsFunc(nodeGPUOptions, o.has)
}

func jobGPUsPerTask() int {
	request, _ := parseGPUs(os.Getenv("SLURM_GPUS_PER_TASK")) // none if it is not set
	return request.count
}

// disablesGPUBinding reports whether a value of --gpu-bind is none, the only one that has an effect.
func disablesGPUBinding(value string) bool {
	return strings.TrimPrefix(strings.ToLower(value), "verbose,") == "none"
}

func (c *call) warnOfGPUBinding() {
	if value := c.options.last("gpu-bind"); value != "" && !disablesGPUBinding(value) {
		c.warn("--gpu-bind %.40q is ignored: only none has an effect on Meros", value)
	}
}

// requestGPUs adds the GPUs that a step holds while it runs. The job's own --gpus-per-task does not count,
// or a step that names no GPUs could wait for ever behind the one that has started it.
func (j *jobFile) requestGPUs(want *stepRequest, s *shape) error {
	if j.GPUs == nil {
		return nil
	}
	if s.gpuType != "" && j.GPUType != "" && !strings.EqualFold(s.gpuType, j.GPUType) {
		return fmt.Errorf("invalid GPU type %.80q for a step (allowed: the job's, %s)", s.gpuType, j.GPUType)
	}
	if s.gpus > sum(j.GPUs) {
		return fmt.Errorf("--gpus %d: the job has only %d", s.gpus, sum(j.GPUs))
	}
	want.GPUsPerTask = s.gpusPerTask
	want.GPUsPerNode = s.gpusPerNode
	if nodes := min(cmp.Or(want.Nodes, len(want.Hosts), len(j.Hosts)), want.Tasks); nodes == 1 {
		want.GPUsPerNode = max(want.GPUsPerNode, s.gpus)
	}
	return nil
}

// gpusOfTask returns taskRequest.GPUs. It warns of the options that would limit a step, whose tasks here
// share all that the job has on a node.
func (s *step) gpusOfTask(size *shape, tasksByNode []int) int {
	s.warnOfSharing(memoryOptions)
	asked := hasGPUOption(s.options)
	if asked && size.gpus+size.gpusPerNode+size.gpusPerTask == 0 {
		return noGPUs
	}
	if slices.Max(tasksByNode) == 1 { // the task has all of the step's GPUs on its node
		share := (size.gpus + len(tasksByNode) - 1) / len(tasksByNode)
		if gpus := cmp.Or(size.gpusPerTask, size.gpusPerNode, share, jobGPUsPerTask()); gpus > 0 {
			return gpus
		}
	} else if size.gpusPerTask == 0 {
		s.warnOfSharing(nodeGPUOptions)
	}
	if disablesGPUBinding(cmp.Or(s.options.last("gpu-bind"), os.Getenv("SLURM_GPU_BIND"))) {
		return allGPUs
	}
	if gpus := cmp.Or(size.gpusPerTask, jobGPUsPerTask()); gpus > 0 {
		return gpus
	}
	// A smaller step, such as that of mpirun's daemons, may start the real tasks itself.
	if os.Getenv("SLURM_NTASKS_PER_GPU") != "" && slices.Equal(tasksByNode, s.job.Tasks) {
		return 1
	}
	return allGPUs
}

func (s *step) warnOfSharing(names []string) {
	for _, name := range names {
		if s.options.has(name) {
			s.warn("--%s does not limit this step on Meros: its tasks share what the job has on their node", name)
		}
	}
}
