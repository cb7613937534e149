package userprogram

import (
	"encoding/json"
	"slices"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Spec is that of the kind Once.
type Spec struct {
	Task string `json:"task"` // a launcher.Task as JSON
}

// Status says how the task of a Spec has ended.
type Status struct {
	Ended   bool   `json:"ended"`
	Failure string `json:"failure"`
	Data    []byte `json:"data"`
}

// Once is a kind that runs one task.
var Once = controller.Kind[Spec, Status]{Name: "once", Reconcile: runOnce}

func runOnce(o *controller.Object[Spec, Status], p *controller.Pass) error {
	var wanted launcher.Task
	if err := json.Unmarshal([]byte(o.Spec.Task), &wanted); err != nil {
		return err
	}
	p.Start("main", "1", wanted)
	if t, _ := p.Task("main"); t.Ended {
		o.Status = Status{Ended: true, Data: t.Status.Data}
		if err := t.Result().Err(); err != nil {
			o.Status.Failure = err.Error()
		}
	}
	return nil
}

type daemonSpec struct{ Command string }

// daemon is a kind that runs the service echo.meros on every slave.
var daemon = controller.Kind[daemonSpec, struct{}]{Name: "daemon", Reconcile: runEverywhere}

func runEverywhere(o *controller.Object[daemonSpec, struct{}], p *controller.Pass) error {
	var keys []string
	for _, s := range p.Slaves() {
		if s.Draining {
			continue
		}
		keys = append(keys, string(s.ID))
		p.Start(string(s.ID), "1", launcher.Task{Slave: s.ID, Ports: 1, Task: offer.Task{
			Endless:   true,
			Command:   &offer.Command{Shell: true, Value: o.Spec.Command},
			Resources: resource.Must("cpus:0.5;mem:64"),
			Labels:    []resource.Label{{Key: pool.LabelEverySlave, Value: "true"}},
			Discovery: &offer.Discovery{Name: "echo", MinUptime: -1, StopDelay: -1, Ports: []offer.DiscoveryPort{
				{Number: controller.FirstPort, Protocol: "tcp", VirtualPort: 7},
				{Number: controller.FirstPort, Protocol: "udp", VirtualPort: 7},
			}},
		}})
	}
	for _, t := range p.Tasks() {
		if !slices.Contains(keys, t.Key) {
			p.Stop(t.Key)
		}
	}
	return nil
}
