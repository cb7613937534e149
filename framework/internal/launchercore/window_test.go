package launchercore

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A joiner is a core that joins roles, with what its master has heard.
type joiner struct {
	t          *testing.T
	c          *Core
	now        time.Time
	declared   map[offer.DemandID]bool
	suppressed []string
	joins      int
}

func newJoiner(t *testing.T) *joiner {
	c, err := New(core.Config{JoinRoles: true})
	require.NoError(t, err)
	j := &joiner{t: t, c: c, now: time.Unix(1e9, 0), declared: map[offer.DemandID]bool{}}
	j.step(Subscribed{Demands: true})
	return j
}

func (j *joiner) step(ev Event) {
	for {
		for _, e := range j.c.Step(j.now, ev, nil) {
			j.hear(e)
		}
		if due := j.c.Deadline(); due.IsZero() || due.After(j.now) {
			return
		}
		ev = Tick{}
	}
}

func (j *joiner) hear(e Effect) {
	switch e := e.(type) {
	case Declare:
		for _, id := range e.Withdraw {
			delete(j.declared, id)
		}
		for _, d := range e.Demands {
			j.declared[d.ID] = true
		}
	case Join:
		j.suppressed = e.Suppressed
		j.joins++
	case Suppress:
		j.suppressed = append(j.suppressed, e.Role)
	case Revive:
		j.suppressed = slices.DeleteFunc(j.suppressed, func(role string) bool { return role == e.Role })
	}
}

func (j *joiner) wait(d time.Duration) {
	j.now = j.now.Add(d)
	j.step(Tick{})
}

func (j *joiner) submit(role, id, resources string, priority int) {
	j.step(Submitted{Task: core.Task{Role: role, Priority: priority,
		Task: offer.Task{ID: offer.TaskID(id), Resources: resource.Must(resources), Command: &offer.Command{Value: "true"}}}})
}

// queue submits n jobs of two sizes in turn, so that each needs a demand.
func (j *joiner) queue(role string, n, priority int) {
	for i := range n {
		j.submit(role, fmt.Sprint(role, i), fmt.Sprintf("cpus:1;mem:%d", 100+i%2*100), priority)
	}
}

func (j *joiner) demandOf(id string) offer.DemandID {
	return j.c.tasks[offer.TaskID(id)].unit.demand.id
}

func (j *joiner) isDeclared(id string) bool { return j.declared[j.demandOf(id)] }

func (j *joiner) explain(id string, st offer.DemandStatus) {
	st.ID = j.demandOf(id)
	j.step(Explained{Statuses: []offer.DemandStatus{st}})
}

func (j *joiner) getsOffers(role string) bool { return !slices.Contains(j.suppressed, role) }

func TestWindow_IsSharedAmongRoles(t *testing.T) {
	j := newJoiner(t)
	j.queue("a", 4200, 9)
	j.explain("a4095", offer.DemandStatus{State: offer.DemandPlanned})

	j.submit("b", "small", "cpus:1;mem:32", 0)
	require.True(t, j.isDeclared("small"), "priority orders only one role's demands")
	require.True(t, j.isDeclared("a4095"), "a demand with a plan stays")
	require.False(t, j.isDeclared("a4094"))

	j.queue("c", 3000, 0)
	require.True(t, j.isDeclared("c2046"))
	require.False(t, j.isDeclared("c2048"), "roles with backlogs get equal parts")
	require.Len(t, j.declared, 4096)

	j.step(Killed{ID: "c0"})
	require.True(t, j.isDeclared("c2047"), "free room goes to the role that has least")
	require.NoError(t, j.c.Check())
}

func TestWindow_HasARolesFirstDemandForEachResource(t *testing.T) {
	j := newJoiner(t)
	j.queue("ml", 4200, 0)
	j.submit("ml", "train", "cpus:1;mem:100;gpus:1", 0)
	for i := range 7 {
		j.submit("ml", fmt.Sprint("huge", i), fmt.Sprintf("cpus:1;mem:100;gpus:%d", 90+i), 0)
	}
	j.submit("ml", "tune", "cpus:1;mem:200;gpus:1", 0)
	require.True(t, j.isDeclared("train"))
	require.False(t, j.isDeclared("tune"))

	j.submit("web", "serve", "cpus:1;mem:100", 0)
	require.True(t, j.isDeclared("train"), "another role displaces something else")

	j.step(Killed{ID: "train"})
	require.True(t, j.isDeclared("tune"))
	require.NoError(t, j.c.Check())
}

func TestJoin_AJoinedRoleUsesDemands(t *testing.T) {
	j := newJoiner(t)
	j.submit("web", "serve", "cpus:1", 0)
	require.True(t, j.isDeclared("serve"))
	require.False(t, j.getsOffers("web"), "plain offers would stop its lending")

	j.step(Abandoned{Task: "old", Role: "web"})
	require.True(t, j.getsOffers("web"), "only plain offers show the volumes to wipe")
}

// Each Join is an entry in the masters' log.
func TestJoin_ADeniedRoleIsNotJoinedAgainAndAgain(t *testing.T) {
	j := newJoiner(t)
	j.submit("web", "serve", "cpus:1", 0)
	for range 10 {
		j.explain("serve", offer.DemandStatus{State: offer.DemandRefused, Reason: offer.ReasonInvalidField})
		j.wait(time.Second)
	}
	require.LessOrEqual(t, j.joins, 2)
}

func TestDemand_AnInfeasibleOneLooksAtOffersForASecond(t *testing.T) {
	j := newJoiner(t)
	j.submit("web", "huge", "cpus:100", 0)
	for _, why := range []string{"there are no slaves", "no slave is large enough"} {
		j.explain("huge", offer.DemandStatus{State: offer.DemandInfeasible, Message: why})
		require.True(t, j.getsOffers("web"))
		j.wait(time.Second)
		require.False(t, j.getsOffers("web"))
		j.explain("huge", offer.DemandStatus{State: offer.DemandInfeasible, Message: why + "; a pool grows"})
		require.False(t, j.getsOffers("web"))
		j.wait(time.Minute)
	}
	require.NoError(t, j.c.Check())
}
