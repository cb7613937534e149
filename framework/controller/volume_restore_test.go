package controller

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
)

var database = script{Keys: keys(1), Volume: true}

// runDatabase runs the object "a", and returns its volume.
func (s *simCluster) runDatabase(spec script) *sim.Volume {
	s.apply("a", spec)
	s.await("a", tally{Ready: 1})
	s.Run(10 * time.Second)
	return s.mountedVolume()
}

func (s *simCluster) mountedVolume() *sim.Volume {
	s.t.Helper()
	all := s.world.Volumes()
	n := slices.IndexFunc(all, s.world.Mounted)
	require.GreaterOrEqual(s.t, n, 0, "no task runs on a volume")
	return all[n]
}

func (s *simCluster) stopDatabase() {
	s.apply("a", script{})
	s.await("a", tally{})
}

func (s *simCluster) wipeDatabase() {
	s.apply("a", script{Wipe: keys(1)})
	s.Until(time.Minute, func() bool { return len(s.world.Volumes()) == 0 })
}

func (s *simCluster) restore(snapshot []byte) {
	s.world.RestoreSnapshot(snapshot)
	s.Run(10 * time.Second)
	s.restart()
}

func (s *simCluster) adopt(volume string) {
	q := controllercore.Request{Verb: controllercore.Adopt, Name: "a", Volumes: strings.TrimSuffix(volume, ".0")}
	require.Nil(s.t, s.do(q).Err)
}

// criticalProblems are those of objects.
func (s *simCluster) criticalProblems() (list []offer.Problem) {
	for _, p := range s.world.Leading().Problems() {
		if p.Kind == "object" && p.Severity == offer.SeverityCritical {
			list = append(list, p.Problem)
		}
	}
	return list
}

// requireWait lets time pass in which no process may start, and returns the advice of the only problem.
func (s *simCluster) requireWait(code string) string {
	s.t.Helper()
	before := len(s.f.Processes())
	s.Run(5 * time.Minute)
	require.Equal(s.t, before, len(s.f.Processes()), "a task has started")

	problems := s.criticalProblems()
	require.Len(s.t, problems, 1)
	require.Equal(s.t, code, problems[0].Code)
	return problems[0].Advice
}

// endWait requires that the task waits for its data, and starts once the advice is followed.
func (s *simCluster) endWait() {
	s.t.Helper()
	advice := s.requireWait("volume-missing")
	volume := s.emptyVolumes("a")[0]
	require.Contains(s.t, advice, "first start every absent slave")
	require.Contains(s.t, advice, "meros volumes recover "+volume)

	s.fill("a", volume)
	s.await("a", tally{Ready: 1})
	s.Run(time.Minute)
	require.Equal(s.t, volume, s.mountedVolume().ID)
	require.Empty(s.t, s.criticalProblems())
}

func TestRestore_AwaitsADeletedVolume(t *testing.T) {
	for name, c := range map[string]struct{ restartOnLoss, stopped, lateSlave bool }{
		"Running":       {},
		"RestartOnLoss": {restartOnLoss: true},
		"Stopped":       {stopped: true},
		"LateSlave":     {lateSlave: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, spec := simulate(t, 1, scriptKind()), database
			spec.Copies = c.restartOnLoss
			volume := s.runDatabase(spec)
			if c.stopped {
				s.stopDatabase()
			}
			saved := s.world.SaveSnapshot()
			s.wipeDatabase()
			if c.lateSlave {
				s.LoseSlave(volume.Slave, 3*time.Minute)
			}

			s.restore(saved)
			if c.stopped || c.lateSlave { // the next leader knows of the restore only from its store
				s.Run(90 * time.Second)
				s.restart()
				s.apply("a", spec)
			}
			s.endWait()
		})
	}
}

// Only a volume that was deleted before a restore is awaited. Otherwise an operator has asked for it.
func TestRestore_ALaterDeletionStartsEmpty(t *testing.T) {
	for name, history := range map[string]func(*simCluster){
		"NeverRestored": func(s *simCluster) { s.runDatabase(database) },
		"FoundAfterRestore": func(s *simCluster) {
			s.runDatabase(database)
			s.restore(s.world.SaveSnapshot())
			s.Run(2 * time.Minute)
			s.restart()
		},
		"CreatedAfterRestore": func(s *simCluster) {
			s.apply("a", script{})
			s.restore(s.world.SaveSnapshot())
			s.runDatabase(database)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := simulate(t, 1, scriptKind())
			history(s)
			deleted := s.mountedVolume()
			s.stopDatabase()
			s.world.DestroyVolume(deleted)
			s.Until(time.Minute, func() bool { return len(s.world.Volumes()) == 0 })

			require.NotEqual(t, deleted.ID, s.runDatabase(database).ID)
			require.Empty(t, s.criticalProblems())
		})
	}
}

// The first restore leaves empty volumes, which the second must not take for the key's later data.
func TestRestore_TwiceStillAwaitsTheData(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	s.runDatabase(database)
	saved := s.world.SaveSnapshot()
	s.wipeDatabase()
	s.restore(saved)
	s.requireWait("volume-missing")
	empty := s.emptyVolumes("a")[0]

	s.restore(saved)
	require.Contains(t, s.requireWait("volume-awaits-adoption"), "meros volumes adopt "+empty)
	s.adopt(empty)
	s.endWait()
}

// Volumes that have got their data are adopted like any others.
func TestRestore_AdoptsVolumesThatWereFilled(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	s.runDatabase(database)
	saved := s.world.SaveSnapshot()
	s.wipeDatabase()
	s.restore(saved)
	s.endWait()
	filled := s.mountedVolume()

	s.restore(saved)
	s.Run(5 * time.Minute)
	require.Equal(t, filled, s.mountedVolume())
	require.Empty(t, s.criticalProblems())
}

// The key got new volumes after the backup, and their slave returns when the wait has begun.
func TestRestore_NamesASuccessorThatReturnsLate(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	deleted := s.runDatabase(database)
	saved := s.world.SaveSnapshot()
	s.wipeDatabase()
	s.LoseSlave(deleted.Slave, time.Minute)
	s.Run(30 * time.Second)
	successor := s.runDatabase(database)
	s.Run(time.Minute)
	s.LoseSlave(successor.Slave, 7*time.Minute)

	s.restore(saved)
	s.requireWait("volume-missing")
	require.Contains(t, s.requireWait("volume-awaits-adoption"), "meros volumes adopt "+successor.ID)

	s.adopt(successor.ID)
	s.Run(5 * time.Minute)
	require.Equal(t, successor, s.mountedVolume())
	require.Empty(t, s.criticalProblems(), "the empty volumes are no rival")
}

// The object was wiped and applied again after the backup, so its data are in the trash.
func TestRestore_NamesTheTrashBesideAReplacement(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	s.runDatabase(database)
	saved := s.world.SaveSnapshot()
	s.remove("a", DeleteOptions{Wipe: true})
	replacement := s.runDatabase(database)

	s.restore(saved)
	advice := s.requireWait("volume-awaits-adoption")
	require.Regexp(t, "started empty.*meros volumes --trash.*meros volumes save .*meros volumes delete "+replacement.ID, advice)

	s.world.DestroyVolume(replacement)
	s.endWait()
}
