package frameworktest_test

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

func forADay(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) {
	return 24 * time.Hour, offer.Exit{}
}

func cpus(n int64) resource.Quantities {
	return resource.Quantities{{Name: resource.CPUs, Amount: resource.Units(n)}}
}

// rackRecorder remembers the attributes of the hosts that it is offered.
type rackRecorder struct {
	*batch
	racks map[string]string
}

func (r rackRecorder) Offers(ctx context.Context, s *framework.Session, offers []offer.Offer) error {
	for _, o := range offers {
		r.racks[o.Hostname] = o.Attributes[0].Text
	}
	return r.batch.Offers(ctx, s, offers)
}

func TestSlaveGroups(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Runs: forADay, SlaveGroups: []frameworktest.SlaveGroup{
		{Count: 2, Resources: resource.Must("cpus:1;mem:1000")},
		{Resources: resource.Must("cpus:7;mem:1000"), Attributes: []offer.Attribute{{Name: "rack", Text: "big"}}},
	}})
	r := rackRecorder{newBatch(20), map[string]string{}}
	f := c.Start(framework.Config{Name: "batch"}, r)
	c.Run(time.Minute)
	perSlave := map[int]int{}
	for _, p := range f.Processes() {
		perSlave[p.Slave]++
	}
	require.Equal(t, map[int]int{0: 1, 1: 1, 2: 7}, perSlave)
	require.Equal(t, map[string]string{"s1": "r0", "s2": "r1", "s3": "big"}, r.racks)
}

func TestRoles_Limit(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Runs: forADay, Roles: []frameworktest.Role{{Name: "a", Limit: cpus(3)}}})
	c.Start(framework.Config{Name: "batch", Roles: []string{"a"}}, newBatch(20))
	c.Run(time.Minute)
	require.Equal(t, 3, c.Running())

	c.KillLeader(time.Second)
	c.SetRole(frameworktest.Role{Name: "a", Limit: cpus(9)})
	c.Run(time.Minute)
	require.Equal(t, 9, c.Running())
}

func TestRoles_GuaranteeIsHeldBack(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Runs: forADay, Roles: []frameworktest.Role{{Name: "a", Guarantee: cpus(8)}}})
	c.Start(framework.Config{Name: "batch", Roles: []string{"b"}}, newBatch(20))
	c.Run(time.Minute)
	require.Equal(t, 8, c.Running())
}

func TestRoles_Weight(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Runs: forADay, Slaves: 12, Resources: resource.Must("cpus:1;mem:100"),
		Roles: []frameworktest.Role{{Name: "a", Weight: resource.Units(3)}}})
	a := c.Start(framework.Config{Name: "a", Roles: []string{"a"}}, newBatch(20))
	b := c.Start(framework.Config{Name: "b", Roles: []string{"b"}}, newBatch(20))
	c.Run(time.Minute)
	require.InDelta(t, 9, len(a.Processes()), 1)
	require.InDelta(t, 3, len(b.Processes()), 1)
}

func TestNewAllocator_OncePerLeader(t *testing.T) {
	made := 0
	c := frameworktest.New(t, frameworktest.Config{NewAllocator: func(cfg allocator.Config) allocator.Allocator {
		made++
		return allocator.New(cfg)
	}})
	c.Run(time.Minute)
	require.Equal(t, 1, made)
	c.KillLeader(time.Second)
	c.Run(time.Minute)
	require.Equal(t, 2, made)
}

func TestRoles_Preempt(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Runs: forADay})
	c.Start(framework.Config{Name: "batch", Roles: []string{"b"}}, newBatch(16))
	c.Run(time.Minute)
	require.Equal(t, 16, c.Running())

	l, err := launcher.New(launcher.Config{Core: core.Config{Roles: []string{"a"}}})
	require.NoError(t, err)
	require.NoError(t, l.Submit(launcher.Task{Task: offer.Task{ID: "web", Resources: each, Command: &offer.Command{Value: "serve"}}}))
	a := c.Start(framework.Config{Name: "web", Roles: []string{"a"}}, l)
	c.SetRole(frameworktest.Role{Name: "a", Guarantee: cpus(1)})
	c.Run(time.Minute)
	require.Empty(t, a.Processes())

	c.SetRole(frameworktest.Role{Name: "a", Guarantee: cpus(1), Preempt: offer.PreemptGuarantee})
	c.Run(10 * time.Second)
	require.Len(t, a.Processes(), 1)
}
