package chronos_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// The three small jobs overlap, so the slave never has 3.5 free cpus by itself.
func TestLargeRunIsNotStarvedBySmallOnes(t *testing.T) {
	c := simulate(t, frameworktest.Config{Slaves: 1})
	for n := range 3 {
		c.add(fmt.Sprintf(`{"name":"small%d","cpus":1,"command":"sleep 3","schedule":"R//PT4S"}`, n))
		c.cluster.Run(1300 * time.Millisecond)
	}
	c.add(input(t, "starve"))
	c.cluster.Until(10*time.Second, func() bool { return c.job("big").SuccessCount == 1 })
	c.cluster.Run(time.Minute)
	for _, j := range c.Jobs() {
		require.Zero(t, j.MissedCount, j.Name)
	}
}

// A hoarder answers no offer.
type hoarder struct{ offers int }

func (*hoarder) Subscribed(context.Context, *framework.Session) error           { return nil }
func (*hoarder) Status(context.Context, *framework.Session, offer.Status) error { return nil }
func (h *hoarder) Offers(_ context.Context, _ *framework.Session, offers []offer.Offer) error {
	h.offers += len(offers)
	return nil
}

func TestRunStartsThoughAFrameworkHoardsOffers(t *testing.T) {
	c := simulate(t, frameworktest.Config{Slaves: 1})
	h := &hoarder{}
	c.cluster.Start(framework.Config{Name: "hoarder"}, h)
	c.cluster.Until(time.Minute, func() bool { return h.offers > 0 })
	c.add(input(t, "hoard"))
	c.cluster.Until(2*time.Second, func() bool { return len(c.f.Processes()) == 1 })
}

func TestPreemptedRunStartsAgain(t *testing.T) {
	c := simulate(t, frameworktest.Config{Slaves: 1})
	c.add(`{"name":"long","cpus":4,"command":"sleep 300","retries":0}`)
	c.cluster.Run(10 * time.Second)
	l, err := launcher.New(launcher.Config{})
	require.NoError(t, err)
	c.cluster.Start(framework.Config{Name: "urgent"}, l)
	require.NoError(t, l.Submit(launcher.Task{Priority: 5, Preempt: true,
		Task: offer.Task{ID: "urgent", Resources: resource.Must("cpus:4;mem:32"), Command: &offer.Command{Value: "sleep 100", Shell: true}}}))
	c.cluster.Until(10*time.Minute, func() bool { return c.job("long").SuccessCount == 1 })
	require.Zero(t, c.job("long").ErrorCount)
	rows := history(t, c.cluster, c.Chronos, "long")
	require.Len(t, rows, 2)
	require.Regexp(t, "/0 KILLED .*preempted", rows[0])
}
