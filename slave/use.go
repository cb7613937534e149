package slave

import (
	"context"

	"github.com/meros-project/meros/internal/api/metrics"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/host/cgrouptree"
	"github.com/meros-project/meros/internal/host/metering"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/disk"
	"github.com/meros-project/meros/offer/resource"
)

// useSampler is a *metering.Sampler, which programs that import this package thus need not compile.
type useSampler interface {
	Run(context.Context, metering.Meter, func(context.Context) *slavecore.View)
	Ask(*message.UseQuery, func(*message.UseAnswer))
	RecordVolume(volume resource.Resource, bytes uint64)
	TakeReport() *message.UseReport
	Totals() (roles, services []message.NamedUse)
}

// useMeter returns the cheapest way in which meter can read CPU and memory, or nil if it has none.
func useMeter(ctx context.Context, meter isolation.Meter) metering.Meter {
	if chain, ok := meter.(isolation.Chain); ok {
		var meters isolation.Chain
		for _, iso := range chain {
			switch typed := iso.(type) {
			case *cgrouptree.Isolator:
				return typed.Resample
			case *disk.Isolator: // it measures neither, and may walk the sandbox
			case isolation.Meter:
				meters = append(meters, iso)
			}
		}
		if len(meters) == 0 {
			return nil
		}
		meter = meters
	}
	if meter == nil {
		return nil
	}
	return func(container string, _ isolation.Usage) (isolation.Usage, error) { return meter.Usage(ctx, container) }
}

// queueUseQuery runs on the goroutine that reads from the master, and does not wait.
func queueUseQuery(sampler useSampler, conn *transport.Conn, env message.Envelope, q *message.UseQuery) {
	sampler.Ask(q, func(answer *message.UseAnswer) {
		env.Message = answer
		_ = conn.Send(env) // the reader handles a closed connection
	})
}

// withUseReport adds any new totals to a pong, which costs the leader less than another message.
func withUseReport(sampler useSampler, m message.Message) message.Message {
	pong, ok := m.(*message.Pong)
	if !ok {
		return m
	}
	out := *pong
	out.Use = sampler.TakeReport()
	return &out
}

func useMetrics(sampler useSampler) []metrics.Figure {
	roles, services := sampler.Totals()
	return append(useMetricsBy("role", roles), useMetricsBy("service", services)...)
}

func useMetricsBy(label string, sums []message.NamedUse) (out []metrics.Figure) {
	if len(sums) == 0 { // every slave has the same metric names
		sums = []message.NamedUse{{Name: message.OtherUse}}
	}
	for _, sum := range sums {
		add := func(name, help string, value float64) {
			out = append(out, metrics.Figure{Name: "meros_slave_" + label + "_" + name, Help: help, Label: label, Of: sum.Name, Value: value})
		}
		u := sum.Use
		add("cpu_usage", "Processors that the tasks kept busy between their last two samples.", float64(u.MicroCPUs)/1e6)
		add("cpu_request", "Processors that the measured tasks requested.", float64(u.RequestedMicroCPUs)/1e6)
		add("cpu_throttled_ratio", "Share of the CPU quota periods of the last one to two minutes that were throttled.", u.Throttled())
		add("memory_usage_bytes", "Memory that the tasks use, without caches that the kernel can drop.", float64(u.Memory))
		add("memory_request_bytes", "Memory that the measured tasks requested.", float64(u.RequestedMemory))
		add("volume_usage_bytes", "Content of the tasks' persistent volumes.", float64(u.Volumes))
		add("volume_size_bytes", "Size of those volumes.", float64(u.VolumeSize))
	}
	return out
}
