package scorecard

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/hidden"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const replicasKind = "replicas"

// A controller of one's own, on Pass.Replicas. Its task is the web server of docs/controllers.md.
func init() {
	addKind(kind{name: replicasKind, subject: replicasKind + "/" + serviceName, start: startReplicas})
}

type replicasSpec struct {
	Version string
	Count   int
	CPUs    float64
	Zoned   bool
}

func reconcileReplicas(o *controller.Object[replicasSpec, controller.Rollout], p *controller.Pass) error {
	r := controller.Replicas{Count: o.Spec.Count, Task: launcher.Task{Ports: 1, Task: offer.Task{
		Command:   &offer.Command{Shell: true, Value: command(o.Name, o.Spec.Version)},
		Resources: resource.Must(fmt.Sprintf("cpus:%g;mem:256", o.Spec.CPUs)),
		Discovery: &offer.Discovery{Name: o.Name, Ports: []offer.DiscoveryPort{{Number: controller.FirstPort}}},
		Health:    &offer.HealthCheck{Check: offer.Check{Kind: offer.CheckHTTP, Port: controller.FirstPort}, Grace: 5 * time.Minute},
	}}}
	if o.Spec.Zoned {
		r.SpreadBy = "zone"
	}
	o.Status = p.Replicas("", r)
	return nil
}

type applyFunc = func(name string, spec []byte, done func(error)) (leads bool)

// A simulatedController is the inside of a Controller; see package seam of framework/controller.
type simulatedController interface {
	Simulate() (framework.Config, framework.Scheduler, applyFunc)
}

func startReplicas(w *world) (submit func()) {
	c, err := controller.New(controller.Kind[replicasSpec, controller.Rollout]{Name: replicasKind, Reconcile: reconcileReplicas}, controller.Config{})
	require.NoError(w.t, err)
	inside := hidden.Get(c).(simulatedController)

	config, _, apply := inside.Simulate()
	w.startFramework(config, func() (scheduler framework.Scheduler) {
		_, scheduler, apply = inside.Simulate()
		return scheduler
	})

	return func() {
		r := w.request
		spec, err := json.Marshal(replicasSpec{Version: r.version, Count: r.instances, CPUs: r.cpus, Zoned: r.zoned})
		require.NoError(w.t, err)

		answered := false
		leads := apply(serviceName, spec, func(err error) {
			require.NoError(w.t, err, "%v", w.cell)
			answered = true
		})
		require.True(w.t, leads, "%v: the controller does not lead", w.cell)
		w.await("the controller answers", func() bool { return answered })
	}
}

// Over the same days, a kind on Pass.Replicas misses no more instances than Marathon's apps. It may be
// without service for 5 % longer, about half of that when it loses a lone instance with a lock.
func TestTable_ReplicasAreNoWorseThanMarathon(t *testing.T) {
	stored := readTable(t, tableFile)
	sum := func(kind string, column int) (total int) {
		for name := range stored {
			day, has := strings.CutSuffix(name, "/"+replicasKind)
			if !has {
				continue
			}
			for _, value := range stored[day+"/"+kind].column(column) {
				total += value
			}
		}
		return total
	}

	for _, app := range []string{"HTTP", "MESOS_HTTP"} {
		require.LessOrEqual(t, sum(replicasKind, missing), sum(app, missing), "missing, against %s", app)
		require.LessOrEqual(t, sum(replicasKind, dark), sum(app, dark)*105/100, "dark, against %s", app)
	}
}
