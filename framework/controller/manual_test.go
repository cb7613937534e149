package controller_test

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/controller/controllertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

type Spec struct {
	Command string `json:"command"`
	Count   int    `json:"count"`
}

type Status = controller.Rollout

func reconcile(o *controller.Object[Spec, Status], p *controller.Pass) error {
	task := launcher.Task{Task: offer.Task{
		Command:   &offer.Command{Shell: true, Value: o.Spec.Command},
		Resources: resource.Must("cpus:0.1;mem:32"),
	}}
	o.Status = p.Replicas("", controller.Replicas{Task: task, Count: o.Spec.Count})
	return nil
}

type (
	Shop       struct{ Web, Worker string }
	ShopStatus struct{ Web, Workers controller.Rollout }
)

func reconcileShop(o *controller.Object[Shop, ShopStatus], p *controller.Pass) error {
	web := launcher.Task{Ports: 1, Task: offer.Task{
		Command:   &offer.Command{Shell: true, Value: o.Spec.Web},
		Resources: resource.Must("cpus:0.5;mem:256"),
		Discovery: &offer.Discovery{Name: o.Name, Ports: []offer.DiscoveryPort{{Number: controller.FirstPort}}},
		Health: &offer.HealthCheck{
			Check: offer.Check{Kind: offer.CheckHTTP, Port: controller.FirstPort, Path: "/health"},
			Grace: 5 * time.Minute, // how long a copy may take to start
		},
	}}
	worker := launcher.Task{Task: offer.Task{
		Command:   &offer.Command{Shell: true, Value: o.Spec.Worker},
		Resources: resource.Must("cpus:0.5;mem:256"),
	}}
	o.Status.Web = p.Replicas("web", controller.Replicas{Task: web, Count: 4, SpreadBy: "zone"})
	o.Status.Workers = p.Replicas("worker", controller.Replicas{Task: worker, Count: 2, MaxUnavailable: 1})
	return nil
}

func reconcileOne(o *controller.Object[Spec, bool], p *controller.Pass) error {
	revision := controller.Revision(o.Spec.Command)
	t, exists := p.Task("main")
	if exists && t.Revision != revision {
		p.Stop("main") // another pass follows when it is gone
	}
	p.Start("main", revision, launcher.Task{Task: offer.Task{
		Command:   &offer.Command{Shell: true, Value: o.Spec.Command},
		Resources: resource.Must("cpus:0.1;mem:32"),
		Endless:   true,
	}})
	o.Status = t.Ready && t.Revision == revision
	return nil
}

// The manual's code is in this file, and works.
func TestManual(t *testing.T) {
	t.Parallel()
	read := func(path string) string {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		return strings.ReplaceAll(string(text), "\t", "")
	}
	pages := read("../../docs/controllers.md") + read("../../docs/controller-inputs.md") + read("../../docs/reference/controller-rules.md")
	for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(pages, -1) {
		require.Contains(t, read("manual_test.go")+read("manual_inputs_test.go"), block[1])
	}
	node := clustertest.Start(t, clustertest.Config{}).Node(0)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	require.NoError(t, runClock(ctx, node))
}

func TestManual_Shop(t *testing.T) {
	kind := controller.Kind[Shop, ShopStatus]{Name: "shop", Reconcile: reconcileShop}
	controllertest.Run(t, kind, controllertest.Config{}, func(c *controllertest.Cluster[Shop, ShopStatus]) {
		c.Apply("books", Shop{Web: "serve", Worker: "work"})
		c.Eventually("both sets are done", func() bool {
			s := c.Object("books").Status
			return s.Web.Done && s.Workers.Done
		})
	})
}

func TestManual_OneTask(t *testing.T) {
	kind := controller.Kind[Spec, bool]{Name: "daemon", Reconcile: reconcileOne}
	controllertest.Run(t, kind, controllertest.Config{}, func(c *controllertest.Cluster[Spec, bool]) {
		c.Apply("clock", Spec{Command: "v1"})
		c.Eventually("it is ready", func() bool { return c.Object("clock").Status })
		c.Apply("clock", Spec{Command: "v2"})
		c.Eventually("it is replaced", func() bool { return c.Object("clock").Status && len(c.Processes("clock")) == 2 })
	})
}

func runClock(ctx context.Context, node *meros.Node) error {
	daemons, err := controller.New(controller.Kind[Spec, Status]{Name: "daemon", Reconcile: reconcile}, controller.Config{})
	if err != nil {
		return err
	}
	if err := node.Register("daemon", daemons.Serve); err != nil {
		return err
	}
	applied, err := daemons.Apply(ctx, "clock", Spec{Command: "while sleep 1; do date; done", Count: 1})
	if err != nil {
		return err
	}
	for o, err := range daemons.Watch(ctx, "clock") {
		if err != nil || o.Observed >= applied.Generation && o.Status.Done {
			return err
		}
	}
	return nil
}
