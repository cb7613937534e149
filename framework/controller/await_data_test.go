package controller

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func (s *simCluster) applyAwaitingData(name string, spec script) {
	text, _ := json.Marshal(spec)
	require.Nil(s.t, s.do(controllercore.Request{Verb: controllercore.ApplyAwaitingData, Name: name, Spec: text}).Err)
}

func (s *simCluster) emptyVolumes(name string) []string {
	return s.do(controllercore.Request{Verb: controllercore.Get, Name: name}).Object.Empty
}

// fill does what meros volumes recover asks of a controller.
func (s *simCluster) fill(name, volume string) {
	for _, h := range []kindapi.Hold{{Token: "t"}, {Token: "t", Filled: []int{0}}, {Token: "t", Release: true}} {
		require.Nil(s.t, s.do(controllercore.Request{Verb: controllercore.Hold, Name: name, Volumes: strings.TrimSuffix(volume, ".0"), Hold: h}).Err)
	}
}

func TestAwaitData_StartsNoTaskOnEmptyVolumes(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	s.applyAwaitingData("a", script{Keys: keys(2), Volume: true})
	s.Run(time.Minute)
	empty := s.emptyVolumes("a")
	require.Len(t, empty, 2)

	// Neither a takeover nor a new task of the key ends the wait.
	s.restart()
	s.apply("a", script{Volume: true})
	s.Run(10 * time.Second)
	s.apply("a", script{Keys: keys(2), Volume: true})
	s.Run(time.Minute)
	require.Empty(t, s.f.Processes())
	require.Equal(t, empty, s.emptyVolumes("a"))

	for n, volume := range empty {
		s.fill("a", volume)
		s.Run(10 * time.Second)
		require.Len(t, s.f.Processes(), n+1)
		require.Equal(t, volume, s.f.Processes()[n].Task.Resources.Volumes()[0].Volume.ID)
	}

	s.applyAwaitingData("a", script{Keys: keys(3), Volume: true}) // the object exists, so the new key starts
	s.await("a", tally{Ready: 3})
}

func TestAwaitData_TakeoverWhileVolumesAreCreated(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	stored := false
	s.store.mute = func(changes []store.Change) bool {
		stored = stored || writes(`"Home"`)(changes)
		return stored
	}
	s.applyAwaitingData("a", script{Keys: keys(1), Volume: true})
	s.Until(time.Minute, func() bool { return stored })
	s.Run(time.Second)
	s.restart()
	s.Run(time.Minute)
	require.Empty(t, s.f.Processes())

	volume := s.emptyVolumes("a")[0]
	s.fill("a", volume)
	s.await("a", tally{Ready: 1})
	require.Equal(t, volume, s.f.Processes()[0].Task.Resources.Volumes()[0].Volume.ID)
}

func TestAwaitData_AWaitingObjectCanBeDeleted(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	s.applyAwaitingData("a", script{Keys: keys(1), Volume: true})
	s.Run(time.Minute)
	s.remove("a", DeleteOptions{Wipe: true})

	s.apply("a", script{Keys: keys(1), Volume: true})
	s.await("a", tally{Ready: 1})
}

// loseDatabase runs the object "a" with a volume, and marks its slave gone.
func loseDatabase(t *testing.T, spec script) *simCluster {
	s := simulate(t, 1, scriptKind())
	s.apply("a", spec)
	slave := s.await("a", tally{Ready: 1})[0].At.Slave
	require.NoError(t, s.world.Operate(message.Operate{Verb: message.VerbMarkGone, Slave: slave}))
	return s
}

// requireNoRestart counts the process that has ended with its slave too.
func (s *simCluster) requireNoRestart() {
	s.t.Helper()
	s.Run(time.Minute)
	require.Len(s.t, s.f.Processes(), 1)
}

func TestOnLoss_ATaskAwaitsItsData(t *testing.T) {
	for name, meanwhile := range map[string]func(*simCluster){
		"Steady":   func(*simCluster) {},
		"Takeover": (*simCluster).restart,
		"Replaced": func(s *simCluster) {
			s.Run(time.Minute)
			s.apply("a", script{Volume: true})
			s.Run(10 * time.Second)
			s.apply("a", database)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := loseDatabase(t, database)
			meanwhile(s)
			s.requireNoRestart()
			empty := s.emptyVolumes("a")
			require.Len(t, empty, 1)
			problems := s.world.Leading().Problems()
			require.Len(t, problems, 1)
			require.Contains(t, problems[0].Advice, "meros volumes restore "+empty[0])

			s.fill("a", empty[0])
			s.await("a", tally{Ready: 1})
			require.Equal(t, empty[0], s.f.Processes()[1].Task.Resources.Volumes()[0].Volume.ID)
		})
	}
}

// The task is stopped while no slave can take the volumes that are to await the data.
func TestOnLoss_AStopDoesNotEndTheWait(t *testing.T) {
	var slave offer.SlaveID
	kind := scriptKind()
	kind.Reconcile = func(o *scripted, p *Pass) error {
		task := o.Spec.task()
		task.Slave = offer.SlaveID(o.Spec.Service)
		task.Task.Discovery = nil
		p.Replace("0", "on "+o.Spec.Service, task)
		slave = p.Slaves()[0].ID
		return nil
	}
	s := simulate(t, 1, kind)
	s.Until(time.Minute, func() bool { return s.world.SlaveID(1) != "" })
	s.apply("a", script{Volume: true, Service: string(s.world.SlaveID(1))})
	s.Until(time.Minute, func() bool { return len(s.f.Processes()) == 1 })
	s.Run(10 * time.Second)
	require.NoError(t, s.world.Operate(message.Operate{Verb: message.VerbMarkGone, Slave: s.world.SlaveID(1)}))
	s.Run(time.Minute)

	s.apply("a", script{Volume: true, Service: string(slave)})
	s.requireNoRestart()
	require.Len(t, s.emptyVolumes("a"), 1)
	s.fill("a", s.emptyVolumes("a")[0])
	s.Until(time.Minute, func() bool { return len(s.f.Processes()) == 2 })
}

func TestOnLoss_WipeEndsTheWait(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Minute} {
		s := loseDatabase(t, script{Keys: keys(1), Volume: true})
		s.Run(delay)
		s.apply("a", script{Wipe: keys(1)})
		s.await("a", tally{})
		s.apply("a", script{Keys: keys(1), Volume: true})
		s.await("a", tally{Ready: 1})
	}
}

func TestOnLoss_AStoreThatCopiesItselfRestarts(t *testing.T) {
	s := loseDatabase(t, script{Keys: keys(1), Volume: true, Copies: true})
	s.Run(time.Minute)
	require.Len(t, s.f.Processes(), 2)
	require.Empty(t, s.emptyVolumes("a"))
}

func TestOnLoss_TheFieldReachesARunningTask(t *testing.T) {
	replacing := scriptKind()
	replacing.Reconcile = func(o *scripted, p *Pass) error {
		p.Replace("0", "r", o.Spec.task())
		return nil
	}
	passive := scriptKind()
	passive.Reconcile = func(*scripted, *Pass) error { return nil }

	for name, c := range map[string]struct {
		kind             Kind[script, tally]
		copies, takeover bool
	}{
		"Start":   {scriptKind(), true, false},
		"Replace": {replacing, true, false},
		"Stored":  {scriptKind(), true, true},
		"Unset":   {scriptKind(), false, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := simulate(t, 1, c.kind)
			s.apply("a", script{Keys: keys(1), Volume: true, Copies: !c.copies})
			s.Until(time.Minute, func() bool { return len(s.f.Processes()) == 1 })
			s.Run(10 * time.Second)
			s.apply("a", script{Keys: keys(1), Volume: true, Copies: c.copies})
			s.requireNoRestart()
			if c.takeover {
				s.kind = passive
				s.restart()
				s.requireNoRestart()
			}

			slave := s.world.SlaveID(s.f.Processes()[0].Slave)
			require.NoError(t, s.world.Operate(message.Operate{Verb: message.VerbMarkGone, Slave: slave}))
			s.Run(time.Minute)
			if c.copies {
				require.Len(t, s.f.Processes(), 2)
				require.Empty(t, s.emptyVolumes("a"))
			} else {
				require.Len(t, s.f.Processes(), 1)
				require.Len(t, s.emptyVolumes("a"), 1)
			}
		})
	}
}

func TestOnLoss_TheFieldChangesNoRevision(t *testing.T) {
	earlier := struct {
		Path string
		Size resource.Scalar
	}{"data", 10}
	require.Equal(t, Revision(earlier), Revision(launcher.Volume{Path: "data", Size: 10}))
}
