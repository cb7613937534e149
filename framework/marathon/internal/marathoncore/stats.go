package marathoncore

import (
	"slices"
	"time"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

// TaskStats returns the statistics of an app's instances, or nil for an unknown app.
func (c *Core) TaskStats(id string) *marathontypes.TaskStats {
	a, ok := c.apps.Get(id)
	if !ok || a.latest().def == nil {
		return nil
	}
	out := &marathontypes.TaskStats{}
	ran := map[*marathontypes.Stats][]time.Duration{} // for how long the instances of each part have run
	latest := a.latest()
	a.instances.Scan(func(_ uint64, i *instance) bool {
		c.count(&out.TotalSummary, i, ran)
		if i.version.configVersion == latest.configVersion {
			c.count(&out.WithLatestConfig, i, ran)
		} else {
			c.count(&out.WithOutdatedConfig, i, ran)
		}
		if i.version.at >= latest.def.VersionInfo.LastScalingAt {
			c.count(&out.StartedAfterLastScaling, i, ran)
		}
		return true
	})
	for _, s := range []*marathontypes.Stats{out.TotalSummary, out.WithLatestConfig, out.WithOutdatedConfig, out.StartedAfterLastScaling} {
		if s == nil || len(ran[s]) == 0 {
			continue
		}
		slices.Sort(ran[s])
		sum, n := time.Duration(0), len(ran[s])
		for _, d := range ran[s] {
			sum += d
		}
		average, median := sum/time.Duration(n), (ran[s][(n-1)/2]+ran[s][n/2])/2
		s.Stats.LifeTime = &marathontypes.LifeTime{AverageSeconds: average.Seconds(), MedianSeconds: median.Seconds()}
	}
	return out
}

func (c *Core) count(to **marathontypes.Stats, i *instance, ran map[*marathontypes.Stats][]time.Duration) {
	if !i.staged() && i.state != offer.Running {
		return
	}
	if *to == nil {
		*to = &marathontypes.Stats{}
	}
	s := *to
	n := &s.Stats.Counts
	switch {
	case i.state != offer.Running:
		n.Staged++
		return
	case i.healthKnown() && i.healthy():
		n.Healthy++
	case i.unhealthy():
		n.Unhealthy++
	}
	n.Running++
	if !i.started.IsZero() {
		ran[s] = append(ran[s], max(0, c.now.Sub(i.started)))
	}
}
