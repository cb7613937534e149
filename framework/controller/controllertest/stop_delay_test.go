package controllertest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Simulated slaves serve no names, so the delay can only come from the controller.
func TestStopDelay_LetsAProxyFollowAStoppedCopy(t *testing.T) {
	timeToStop := func(delay time.Duration) (took time.Duration) {
		kind := controller.Kind[int, controller.Rollout]{Name: "web", Reconcile: func(o *controller.Object[int, controller.Rollout], p *controller.Pass) error {
			o.Status = p.Replicas("", controller.Replicas{Count: o.Spec, Task: launcher.Task{Ports: 1, Task: offer.Task{
				Command:   &offer.Command{Shell: true, Value: "serve"},
				Resources: resource.Must("cpus:0.1;mem:32"),
				Kill:      offer.KillPolicy{Grace: 100 * time.Millisecond},
				Discovery: &offer.Discovery{Name: o.Name, StopDelay: delay, Ports: []offer.DiscoveryPort{{Number: controller.FirstPort}}},
			}}})
			return nil
		}}
		Run(t, kind, Config{}, func(c *Cluster[int, controller.Rollout]) {
			c.Apply("shop", 1)
			c.Run(time.Minute)
			began := c.Now()
			c.Apply("shop", 0)
			c.Eventually("the copy has ended", func() bool { return len(c.Live("shop")) == 0 })
			took = c.Processes("shop")[0].Ended.Sub(began)
		})
		return took
	}
	require.GreaterOrEqual(t, timeToStop(0), offer.DefaultStopDelay)
	require.Less(t, timeToStop(-1), offer.DefaultStopDelay)
}

func TestStopDelay_OfASidecarMustBeAskedFor(t *testing.T) {
	member := func(name string, d *offer.Discovery) launcher.Task {
		return launcher.Task{Ports: 1, Task: offer.Task{
			Command:   &offer.Command{Shell: true, Value: name},
			Resources: resource.Must("cpus:0.1;mem:32"),
			Endless:   true,
			Kill:      offer.KillPolicy{Grace: 100 * time.Millisecond},
			Discovery: d,
		}}
	}
	kind := controller.Kind[bool, int]{Name: "web", Reconcile: func(o *controller.Object[bool, int], p *controller.Pass) error {
		if !o.Spec {
			p.Stop("main")
			return nil
		}
		p.StartGroup("main", "", launcher.Group{Tasks: []launcher.Task{
			member("server", &offer.Discovery{Name: o.Name, Ports: []offer.DiscoveryPort{{Number: controller.FirstPort}}}),
			member("needed", &offer.Discovery{StopDelay: offer.DefaultStopDelay}),
			member("other", nil),
		}})
		return nil
	}}
	Run(t, kind, Config{}, func(c *Cluster[bool, int]) {
		c.Apply("shop", true)
		c.Run(time.Minute)
		began := c.Now()
		c.Apply("shop", false)
		c.Run(time.Minute)

		delayed := map[string]bool{}
		for _, p := range c.Processes("shop") {
			delayed[p.Task.Command.Value] = p.Ended.Sub(began) >= offer.DefaultStopDelay
		}
		require.Equal(t, map[string]bool{"server": true, "needed": true, "other": false}, delayed)
	})
}
