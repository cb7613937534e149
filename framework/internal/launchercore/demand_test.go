package launchercore

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func showDeclare(e Declare) string {
	var lines []string
	for _, id := range e.Withdraw {
		lines = append(lines, "withdraw "+string(id))
	}
	for _, d := range e.Demands {
		var b strings.Builder
		add := func(present bool, format string, args ...any) {
			if present {
				fmt.Fprintf(&b, format, args...)
			}
		}
		add(true, "declare %s", d.ID)
		add(d.Gang, " gang")
		add(d.Priority != 0, " priority=%d", d.Priority)
		add(d.Preempt, " preempt")
		add(d.Borrow, " borrow")
		add(d.Patient, " patient")
		add(d.MaxDuration != 0, " max=%v", d.MaxDuration)
		add(d.Age != 0, " age=%v", d.Age)
		add(d.Placement == offer.PlacePack, " pack")
		for _, u := range d.Units {
			add(true, " | %d x %s", u.Count, u.Resources)
			add(u.Ports > 0, " ports=%d", u.Ports)
			add(len(u.Roles) > 0, " roles=%v", u.Roles)
			add(len(u.Constraints) > 0, " %v", u.Constraints)
			add(len(u.Preferences) > 0, " prefer=%v", u.Preferences)
			add(len(u.Avoid) > 0, " avoid=%v", u.Avoid)
			add(u.Function != "", " function=%s", u.Function)
			for _, s := range u.Spread {
				field := map[offer.ConstraintSubject]string{offer.OfAttribute: s.Attribute, offer.OfHostname: "host"}[s.Of]
				add(true, " per-%s=%d taken=%v", field, s.Max, s.Taken)
			}
		}
		lines = append(lines, b.String())
	}
	return strings.Join(lines, "\n")
}

func (m *model) declared(e Declare) {
	for _, id := range e.Withdraw {
		delete(m.demands, id)
	}
	for _, d := range e.Demands {
		require.Nil(m.t, offercheck.ValidateDemand(&d))
		m.demands[d.ID] = d
	}
}

func (m *model) anyDemand() (offer.Demand, bool) {
	m.step(Tick{})
	if len(m.demands) == 0 {
		return offer.Demand{}, false
	}
	return m.demands[slices.Sorted(maps.Keys(m.demands))[m.pick(len(m.demands))]], true
}

// grant answers a demand on slaves chosen without regard to its constraints.
func (m *model) grant() {
	d, ok := m.anyDemand()
	if !ok {
		return
	}
	var offers []offer.Offer
	for i, u := range d.Units {
		for left := u.Count; left > 0 && (d.Gang || m.pick(4) > 0); {
			m.n++
			n, s := 1+m.pick(left), m.pick(8)
			left -= n
			o := offer.Offer{ID: offer.OfferID(fmt.Sprint("o", m.n)), SlaveID: offer.SlaveID(fmt.Sprint("s", s)), Hostname: fmt.Sprint("h", s),
				Role: d.Role, Resources: resource.Must("ports:[100-130]"), Demand: d.ID, Units: make([]int, len(d.Units)),
				Attributes: []offer.Attribute{{Name: "rack", Text: fmt.Sprint("r", s%4)}}}
			o.Units[i] = n
			for range n {
				o.Resources = o.Resources.Add(u.Resources.Filter(isScalar))
			}
			offers, m.out[o.ID] = append(offers, o), o
		}
	}
	m.step(Offered{Offers: offers})
	for _, o := range offers {
		require.NotContains(m.t, m.out, o.ID, "a grant was not answered at once")
	}
}

func (m *model) explain() {
	if d, ok := m.anyDemand(); ok {
		st := offer.DemandStatus{ID: d.ID, State: offer.DemandState(m.pick(6))}
		if st.State == offer.DemandRefused && m.pick(2) == 0 {
			st.Reason = offer.ReasonTaskInvalid
		}
		m.step(Explained{Statuses: []offer.DemandStatus{st}})
	}
}

// demandsMatchQueue checks that, once the core has nothing left to declare, the master has exactly
// the waiting tasks.
func (m *model) demandsMatchQueue() {
	if !m.c.declarationDue().IsZero() {
		return
	}
	require.Len(m.t, m.demands, m.c.demands.declared)
	m.c.eachDeclared(func(d *demand) {
		has, want := m.demands[d.id], d.count*len(d.head.members)
		if k := d.head.first.class; k.limited && k.rules[0].Op == core.Cluster && len(k.set.placed) == 0 {
			want = 1
		}
		require.Equal(m.t, want, has.Count(), d.id)
	})
}

// Beyond MaxDeclared, the most urgent demands are declared and the others use plain offers.
func TestDemandsBeyondTheLimitWaitForRoom(t *testing.T) {
	const maxDeclared = 4096
	c, err := New(core.Config{})
	require.NoError(t, err)
	now, master, revived := time.Unix(1000, 0), map[offer.DemandID]bool{}, false
	step := func(ev Event) {
		for effects := c.Step(now, ev, nil); ; effects = c.Step(now, Tick{}, nil) {
			for _, e := range effects {
				switch e := e.(type) {
				case Declare:
					for _, id := range e.Withdraw {
						delete(master, id)
					}
					for _, d := range e.Demands {
						master[d.ID] = true
					}
				case Revive:
					revived = true
				case Suppress:
					revived = false
				}
			}
			if !c.Deadline().Equal(now) {
				return
			}
		}
	}
	submit := func(id string, priority int, limit time.Duration) {
		step(Submitted{Task: core.Task{Priority: priority, Task: offer.Task{ID: offer.TaskID(id), Resources: resource.Must("cpus:1"),
			Command: &offer.Command{Value: "true"}, MaxCompletion: limit}}})
	}
	has := func(id offer.TaskID) bool { return master[c.tasks[id].unit.demand.id] }
	step(Subscribed{Demands: true})
	for i := range maxDeclared {
		submit(fmt.Sprint("t", i), 0, time.Duration(i)*time.Second)
	}
	last := offer.TaskID(fmt.Sprint("t", maxDeclared-1))
	require.False(t, revived)

	submit("urgent", 1, 0)
	submit("idle", -1, 0)
	require.Len(t, master, maxDeclared)
	require.Equal(t, []bool{true, false, false}, []bool{has("urgent"), has(last), has("idle")})
	require.True(t, revived)
	require.NoError(t, c.Check())

	step(Killed{ID: "t0"})
	require.Equal(t, []bool{true, false}, []bool{has(last), has("idle")})
	step(Killed{ID: "t1"})
	require.True(t, has("idle"))
	require.Len(t, master, maxDeclared)
	require.False(t, revived)
	require.NoError(t, c.Check())
}
