package mastercore

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// contestedWorld has the services shop (task t1 on s-1) and blog (t2 on s-2). Shop holds the port 10000.
func contestedWorld(t *testing.T, minRunning int) serviceWorld {
	w := newServiceWorld(t, 4)
	w.send(1, &message.FollowServices{Begin: true})
	w.declare(minRunning)
	w.launch(1, w.budgetedTask("t1", "shop", 10000))
	w.launch(2, w.budgetedTask("t2", "blog", 10000))
	return w
}

func (w serviceWorld) budgetedTask(id, name string, port uint16) offer.Task {
	task := w.serviceTask(id, name, port)
	task.Budget.Name = "/" + name
	return task
}

func (w serviceWorld) declare(minRunning int) {
	w.send(frameworkConn, &message.Demands{Budgets: []offer.Budget{{Name: "/shop", MinRunning: minRunning}}})
}

func (w serviceWorld) end(slave ConnID, id offer.TaskID, state offer.State) {
	w.send(slave, &message.StatusUpdate{Framework: "f-1", Status: &offer.Status{TaskID: id, State: state}, Latest: state})
}

// servedAfter lets time pass with all slaves alive, and returns the name that the port is published for.
func (w serviceWorld) servedAfter(d time.Duration) string {
	for _, conn := range []ConnID{1, 2, 3, 4} {
		if s := w.core.slaves.mut(uint32(conn)); s.connected() {
			s.due = 0
		}
	}
	w.now = w.now.Add(d)
	w.drain(w.core.Step(w.now, Tick{}, nil))
	require.NoError(w.t, w.core.Check())
	key := portKeyOf(offer.EndpointPort{ServicePort: 10000})
	claims, _ := w.core.services.ports.Get(key)
	return key.givenTo(claims).Name
}

func TestServices_ContestedPortStaysWithItsHolder(t *testing.T) {
	for name, c := range map[string]struct {
		minRunning int
		pause      time.Duration
	}{"Budget": {1, 20 * time.Minute}, "NoBudget": {0, 5 * time.Minute}} {
		t.Run(name, func(t *testing.T) {
			w := contestedWorld(t, c.minRunning)
			w.end(2, "t2", offer.Failed)
			w.end(1, "t1", offer.Failed)
			w.launch(3, w.budgetedTask("t3", "blog", 10000))
			require.Empty(t, w.servedAfter(c.pause))

			problems := w.core.View().Problems()
			i := slices.IndexFunc(problems, func(p Problem) bool { return p.Code == "service-port-taken" })
			require.NotEqual(t, -1, i)
			require.Equal(t, "/blog", problems[i].Subject)

			w.comeBackWith(4, w.budgetedTask("t4", "shop", 10000), message.ServiceState{})
			require.Equal(t, "shop", w.servedAfter(time.Second))
		})
	}
}

func TestServices_ContestedPortPassesOnWithoutItsHolder(t *testing.T) {
	t.Run("Deleted", func(t *testing.T) {
		w := contestedWorld(t, 1)
		w.declare(0)
		w.send(frameworkConn, &message.KillTask{Task: "t1"})
		w.end(1, "t1", offer.Killed)
		require.Equal(t, "blog", w.servedAfter(0))
	})
	t.Run("DeletedAfterACrash", func(t *testing.T) {
		w := contestedWorld(t, 1)
		w.end(1, "t1", offer.Failed)
		w.declare(0)
		require.Equal(t, "blog", w.servedAfter(time.Second))
	})
	t.Run("Moved", func(t *testing.T) {
		w := contestedWorld(t, 1)
		w.end(1, "t1", offer.Failed)
		w.launch(3, w.budgetedTask("t3", "shop", 10001))
		require.Equal(t, "blog", w.servedAfter(time.Second))
	})
	t.Run("NeverRestarted", func(t *testing.T) {
		w := contestedWorld(t, 0)
		w.end(1, "t1", offer.Failed)
		require.Equal(t, "blog", w.servedAfter(crashAllowance))
	})
}

func TestServices_VacantPortSurvivesFailover(t *testing.T) {
	w := contestedWorld(t, 1)
	w.end(1, "t1", offer.Failed)
	fixture, err := os.ReadFile("testdata/fixtures/port-holders-budget.json")
	require.NoError(t, err)
	stored, _ := w.state.Items().Get("services", "port-holders")
	require.JSONEq(t, string(fixture), string(stored.Value))

	w.lead()
	w.comeBackWith(2, w.budgetedTask("t2", "blog", 10000), message.ServiceState{})
	for _, slave := range []int{1, 3, 4} {
		w.comeBackWith(slave, w.serviceTask("other"+string(rune('0'+slave)), "other", 0), message.ServiceState{})
	}
	w.send(frameworkConn, w.message("subscribe", []string{"web", "can=partitions", "timeout=1h", "id=f-1"}))
	require.Empty(t, w.servedAfter(time.Second))
	w.declare(1)
	require.Empty(t, w.servedAfter(2*declareAllowance))
	w.declare(0)
	require.Equal(t, "blog", w.servedAfter(time.Second))
}
