package framework_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// demander launches one task on each grant, except on the hosts that it dislikes.
type demander struct {
	framework.Funcs
	dislikes func(host string) bool
	hosts    []string
	statuses map[offer.DemandID]offer.DemandStatus
}

func (d *demander) Offers(_ context.Context, s *framework.Session, offers []offer.Offer) error {
	for _, o := range offers {
		var err error
		if o.Demand == "" || d.dislikes(o.Hostname) {
			err = s.Decline([]offer.OfferID{o.ID}, framework.Refuse(time.Hour))
		} else {
			d.hosts = append(d.hosts, o.Hostname)
			err = s.Launch(o, offer.Task{ID: offer.TaskID(fmt.Sprint("t", len(d.hosts))), Resources: o.Resources, Command: &offer.Command{Value: "true"}})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (d *demander) DemandStatuses(_ context.Context, _ *framework.Session, statuses []offer.DemandStatus) {
	for _, st := range statuses {
		d.statuses[st.ID] = st
	}
}

func startDemander(t *testing.T, dislikes func(string) bool) (*frameworktest.Cluster, *framework.Session, *demander) {
	c := frameworktest.New(t, frameworktest.Config{})
	d := &demander{dislikes: dislikes, statuses: map[offer.DemandID]offer.DemandStatus{}}
	s := c.Start(framework.Config{Name: "demander", Suppressed: []string{"*"}}, d).Session()
	c.Until(time.Minute, s.SupportsDemands)
	return c, s, d
}

func demandOf(id, resources string, count int) offer.Demand {
	return offer.Demand{ID: offer.DemandID(id), Units: []offer.Unit{{Resources: resource.Must(resources), Count: count}}}
}

func TestDeclare_ADeclinedSlaveIsNotGrantedAgain(t *testing.T) {
	c, s, d := startDemander(t, func(host string) bool { return host != "s3" })
	require.NoError(t, s.Declare(demandOf("a", "cpus:4;mem:32", 2)))
	c.Run(time.Minute)
	require.Equal(t, []string{"s3", "s3"}, d.hosts)

	// Both units were accepted, so the next leader is asked for nothing.
	c.KillLeader(time.Second)
	c.Run(time.Minute)
	require.Len(t, d.hosts, 2)
}

func TestDeclare_SurvivesAFailoverUntilWithdrawn(t *testing.T) {
	c, s, d := startDemander(t, func(string) bool { return false })
	c.KillLeader(time.Second)
	require.NoError(t, s.Declare(demandOf("kept", "cpus:1;mem:32", 1), demandOf("withdrawn", "cpus:1;mem:32", 1)))
	require.NoError(t, s.Withdraw("withdrawn", "unknown"))
	c.Run(time.Minute)
	require.Len(t, d.hosts, 1)
}

func TestDeclare_BadDemands(t *testing.T) {
	c, s, d := startDemander(t, func(string) bool { return false })
	good := demandOf("good", "cpus:1;mem:32", 1)
	require.ErrorContains(t, s.Declare(good, offer.Demand{ID: "empty"}), "demands[1].Units: is empty")
	require.ErrorContains(t, s.Declare(good, demandOf("negative", "cpus:1", -1)), "demands[1].Units[0].Count -1")
	require.ErrorIs(t, s.Declare(good, good), &offer.Refusal{Reason: offer.ReasonDuplicateID})
	require.ErrorContains(t, s.Withdraw("a/b"), "ids[0]")
	require.ErrorContains(t, s.SetBudget(offer.Budget{}), "name is empty")

	foreign := demandOf("foreign", "cpus:1;mem:32", 1)
	foreign.Role = "other"
	require.NoError(t, s.Declare(foreign, demandOf("huge", "cpus:5;mem:32", 1)))
	c.Run(time.Minute)
	require.Empty(t, d.hosts)
	require.Equal(t, offer.DemandRefused, d.statuses["foreign"].State)
	require.Contains(t, d.statuses["foreign"].Message, "other")
	require.Equal(t, offer.DemandInfeasible, d.statuses["huge"].State)
}
