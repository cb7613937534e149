package slave

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/slavehttp"
	"github.com/meros-project/meros/internal/base/httpjson"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/reply"
)

// containers serves the current resource use of all containers, or of the container that the query
// parameter "container_id" names.
func (s *Slave) containers(w http.ResponseWriter, r *http.Request) {
	out, err := s.measureContainers(r.Context(), r.URL.Query().Get("container_id"))
	if err != nil {
		reply.Fail(w, err)
		return
	}
	if strings.HasSuffix(r.URL.Path, "/monitor/statistics") { // its clients expect statistics in every entry
		out = slices.DeleteFunc(out, func(c slavehttp.Container) bool { return c.Statistics == nil })
	}
	httpjson.Reply(w, http.StatusOK, out)
}

// measureContainers measures one container, or all if id is empty, and leaves out those that the
// caller may not see. Calls are serialized, because each may read the cgroups of every container.
func (s *Slave) measureContainers(ctx context.Context, id string) ([]slavehttp.Container, error) {
	if s.serving.Load() == nil {
		return nil, errNotRunning
	}
	visible := s.taskFilter(ctx)
	s.metering.Lock()
	defer s.metering.Unlock()
	out := []slavehttp.Container{}
	for _, spec := range s.live.all(id) {
		if ctx.Err() != nil {
			return nil, errNotRunning
		}
		if !visible(spec.Framework, spec.Task) {
			continue
		}
		info := slavehttp.Container{Container: spec.Container, Framework: spec.Framework, Executor: spec.Executor, ExecutorName: spec.Name,
			Source: string(spec.Executor)}
		if spec.Task != "" {
			info.Executor, info.Source = offer.ExecutorID(spec.Task), string(spec.Task)
		}
		if meter := s.runners.meterOf(spec.Container); meter != nil {
			if u, err := meter.Usage(ctx, spec.Container); err == nil && u != (isolation.Usage{}) { // it may have ended
				info.Statistics = statisticsOf(u)
			}
		}
		out = append(out, info)
	}
	return out, nil
}

// statisticsOf converts a measurement to the form in which Mesos serves it.
func statisticsOf(u isolation.Usage) *slavehttp.Statistics {
	at := u.At
	if at.IsZero() {
		at = time.Now()
	}
	return &slavehttp.Statistics{Timestamp: float64(at.UnixMilli()) / 1000, CPUUser: u.CPUUser, CPUSystem: u.CPUSystem, MemoryTotal: u.MemoryBytes,
		RSS: u.RSS, MemoryLimit: u.MemoryLimit, DiskUsed: u.DiskBytes, DiskLimit: u.DiskLimit, Processes: u.Processes, Threads: u.Threads,
		Reclaimable: u.CacheBytes, CPULimit: u.CPULimit, CPUPeriods: u.CPUPeriods, CPUThrottledPeriods: u.CPUThrottledPeriods,
		CPUThrottledTime: u.CPUThrottledTime}
}
