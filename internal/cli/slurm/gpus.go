package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/resource"
)

// gpuTypeAttribute is the attribute of slaves that names the type of their GPUs.
const gpuTypeAttribute = "gpu_type"

type gpuRequest struct {
	gpuType string // empty for any
	count   int
}

var gpuSyntax = lazy.Regexp(`^(?:(?:([\w.-]+):)?(\+?\d+)|([A-Za-z][\w.-]*))$`)

// parseGPUs reads NUMBER, TYPE:NUMBER or TYPE.
func parseGPUs(text string) (gpuRequest, error) {
	m := gpuSyntax().FindStringSubmatch(text)
	if m == nil {
		return gpuRequest{}, errors.New("must be a number, or one type and a number, as in 2 and a100:2")
	}
	count, err := between(0, maxGPUs)(cmp.Or(m[2], "1"))
	return gpuRequest{cmp.Or(m[1], m[3]), count}, err
}

func parseGRES(text string) (gpuRequest, error) {
	switch kind, rest, more := strings.Cut(strings.TrimPrefix(strings.ToLower(text), "gres:"), ":"); {
	case kind == "none" && !more:
		return gpuRequest{}, nil
	case kind != "gpu" || strings.Contains(rest, ","):
		return gpuRequest{}, errors.New("must be one gpu[:TYPE][:NUMBER]; there are no other generic resources")
	case more:
		return parseGPUs(rest)
	}
	return gpuRequest{count: 1}, nil
}

func (s *shape) readGPUs(r *reader) {
	count := func(name string, parse func(string) (gpuRequest, error)) int {
		switch request := read(r, name, parse); {
		case request.gpuType == "" || request.count == 0:
			return request.count
		case s.gpuType != "" && !strings.EqualFold(s.gpuType, request.gpuType):
			r.err = cmp.Or(r.err, badValue(name, r.last(name), "must have the type of the job's other GPUs, "+s.gpuType))
			return 0
		default:
			s.gpuType = request.gpuType
			return request.count
		}
	}
	s.gpus = count("gpus", parseGPUs)
	s.gpusPerTask = count("gpus-per-task", parseGPUs)
	s.gpusPerNode = max(count("gpus-per-node", parseGPUs), count("gres", parseGRES))
	if s.perGPU > 0 && !hasGPUOption(r.options) {
		if s.tasks%s.perGPU != 0 {
			r.err = cmp.Or(r.err, fmt.Errorf("--ntasks-per-gpu %d: must divide the %d tasks", s.perGPU, s.tasks))
		}
		s.gpus = s.tasks / s.perGPU
	}
}

// gpus returns the number of GPUs by node.
func (l *layout) gpus() []int {
	counts := make([]int, len(l.members))
	for i := range l.members {
		counts[i] = int(l.members[i].Task.Resources.Scalar(resource.GPUs).Float())
	}
	return counts
}

// gresPerNode returns what squeue shows as TRES_PER_NODE, or "".
func (s *shape) gresPerNode() string {
	switch {
	case s.gpusPerNode == 0:
		return ""
	case s.gpuType == "":
		return fmt.Sprintf("gres:gpu:%d", s.gpusPerNode)
	}
	return fmt.Sprintf("gres:gpu:%s:%d", s.gpuType, s.gpusPerNode)
}

func gpuTypeOf(s *client.Slave) string {
	if value, has := s.Attributes[gpuTypeAttribute]; has {
		return fmt.Sprint(value)
	}
	return ""
}

// constrainGPUType keeps the job to the slaves with its type of GPU, and takes their spelling of it.
func (s *shape) constrainGPUType(slaves []client.Slave) error {
	if s.gpuType == "" {
		return nil
	}
	var known []string
	for i := range slaves {
		if name := gpuTypeOf(&slaves[i]); name != "" && !slices.Contains(known, name) {
			known = append(known, name)
		}
	}
	slices.Sort(known)
	if i := slices.IndexFunc(known, func(name string) bool { return strings.EqualFold(name, s.gpuType) }); i >= 0 {
		s.gpuType = known[i]
	} else if len(slaves) > 0 {
		return fmt.Errorf("invalid GPU type %.80q: no slave has that value in its attribute %s (allowed: %s)",
			s.gpuType, gpuTypeAttribute, cmp.Or(strings.Join(known, ", "), "GPUs without a type"))
	}
	s.constraints = append(slices.Clip(s.constraints), core.Constraint{Field: gpuTypeAttribute, Op: core.Like, Value: regexp.QuoteMeta(s.gpuType)})
	return nil
}
