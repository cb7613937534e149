package controller

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller/internal/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/api/kindapi"
)

func (s *sim) applyAwaitingData(name string, spec script) {
	text, _ := json.Marshal(spec)
	require.Nil(s.t, s.do(core.Request{Verb: core.ApplyAwaitingData, Name: name, Spec: text}).Err)
}

func (s *sim) emptyVolumes(name string) []string {
	return s.do(core.Request{Verb: core.Get, Name: name}).Object.Empty
}

// fill does what meros volumes recover asks of a controller.
func (s *sim) fill(name, volume string) {
	for _, h := range []kindapi.Hold{{Token: "t"}, {Token: "t", Filled: []int{0}}, {Token: "t", Release: true}} {
		require.Nil(s.t, s.do(core.Request{Verb: core.Hold, Name: name, Volumes: strings.TrimSuffix(volume, ".0"), Hold: h}).Err)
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
