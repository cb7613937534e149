package marathon

import (
	"slices"

	"github.com/meros-project/meros/framework/marathon/internal/marathoncore"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer/access"
)

// scrapeTargets returns the apps that a monitor such as Prometheus may not view, reduced to their
// labels, ports and instances. The masters show the same of every task to whoever sees all frameworks.
func (c *call) scrapeTargets(wanted func(*App) bool) (targets []App) {
	ctx := c.r.Context()
	if !slices.Contains(embedded(c.r.URL.Query()), "tasks") || c.sees("") ||
		!access.Can(ctx, access.ViewMetrics, access.Object{}) || !access.Can(ctx, access.ViewFramework, access.Object{}) {
		return nil
	}
	var apps []App
	c.view(func(k *marathoncore.Core) { apps = k.Apps("/", true) })
	for _, a := range apps {
		if a.Pod != nil || len(a.Tasks) == 0 || c.sees(a.ID) {
			continue
		}
		def := &spec.App{ID: a.ID, Instances: a.Instances, Labels: a.Labels, PortDefinitions: a.PortDefinitions, RequirePorts: a.RequirePorts, Networks: a.Networks}
		if a.Container != nil {
			def.Container = &spec.Container{Type: a.Container.Type, PortMappings: a.Container.PortMappings}
		}
		target := marathoncore.NewApp(def)
		target.TasksRunning = a.TasksRunning
		for _, t := range a.Tasks {
			target.Tasks = append(target.Tasks, Task{ID: t.ID, AppID: t.AppID, Host: t.Host, Ports: t.Ports, SlaveID: t.SlaveID, State: t.State,
				IPAddresses: t.IPAddresses, Available: t.Available})
		}
		if wanted(&target) { // after the reduction, or a filter would reveal what it matches
			targets = append(targets, target)
		}
	}
	return targets
}
