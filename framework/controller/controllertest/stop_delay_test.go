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
