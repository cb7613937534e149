package frameworkcore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func demandFor(id string, count int) offer.Demand {
	return offer.Demand{ID: offer.DemandID(id), Units: []offer.Unit{{Resources: resource.Must("cpus:1"), Count: count}}}
}

func grantFor(demand string, id offer.OfferID, units int) *message.Offers {
	return &message.Offers{Offers: []offer.Offer{{ID: id, SlaveID: "s1", Demand: offer.DemandID(demand), Units: []int{units}}}}
}

func (w *world) runDemand(cmd string, a args) bool {
	switch cmd {
	case "declare":
		m := &message.Demands{}
		for id := range strings.SplitSeq(a.pos(0), "+") {
			d := demandFor(id, a.num("count", 1))
			d.Age = time.Duration(a.num("age", 0)) * time.Second
			m.Declare = append(m.Declare, d)
		}
		w.call(m)
	case "withdraw":
		w.call(&message.Demands{Withdraw: []offer.DemandID{offer.DemandID(a.pos(0))}})
	case "budget":
		w.call(&message.Demands{Budgets: []offer.Budget{{Name: a.pos(0), MinRunning: a.num("min", 0)}}})
	case "grant":
		w.master(grantFor(a.str("demand", ""), offer.OfferID(a.pos(0)), a.num("units", 1)))
	case "demand-status":
		st := offer.DemandStatus{ID: offer.DemandID(a.pos(0))}
		require.NoError(w.t, st.State.UnmarshalText([]byte(a.pos(1))))
		w.master(&message.DemandStatuses{Statuses: []offer.DemandStatus{st}})
	default:
		return false
	}
	return true
}

func sayDemands(m message.Message) string {
	var parts []string
	switch m := m.(type) {
	case *message.Demands:
		for _, id := range m.Withdraw {
			parts = append(parts, "withdraw "+string(id))
		}
		for _, d := range m.Declare {
			parts = append(parts, fmt.Sprintf("declare %s count=%d age=%v", d.ID, d.Count(), d.Age))
		}
		for _, b := range m.Budgets {
			parts = append(parts, fmt.Sprintf("budget %s min=%d", b.Name, b.MinRunning))
		}
	case *message.DemandStatuses:
		for _, st := range m.Statuses {
			parts = append(parts, strings.TrimSpace(fmt.Sprintf("demand %s %v %s", st.ID, st.State, st.Message)))
		}
	}
	return strings.Join(parts, ", ")
}

func (x *chaos) demand() {
	id := fmt.Sprint("d", x.pick(3))
	switch x.pick(4) {
	case 0:
		x.call(&message.Demands{Declare: []offer.Demand{demandFor(id, 1+x.pick(3))}})
	case 1:
		x.call(&message.Demands{Withdraw: []offer.DemandID{offer.DemandID(id)}})
	case 2:
		x.master(grantFor(id, x.offerID(), x.pick(4)))
	case 3:
		x.master(&message.DemandStatuses{Statuses: []offer.DemandStatus{{ID: offer.DemandID(id), State: offer.DemandState(x.pick(6))}}})
	}
}

// The session bounds its demands by itself, so that they cannot pile up while no master answers.
func TestDemandsAreBoundedWithoutAMaster(t *testing.T) {
	w := newWorld(t)
	m := &message.Demands{}
	for i := range offer.MaxDemands + 1 {
		m.Declare = append(m.Declare, demandFor(fmt.Sprint("d", i), 1))
	}
	w.call(m)
	require.Equal(t, "-> user 1 demand d10000 refused the framework has 10000 demands already (allowed: at most 10000)\n", w.out.String())
	require.Len(t, w.core.demands.byID, offer.MaxDemands)
}
