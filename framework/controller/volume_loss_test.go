package controller

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

var cache = script{Keys: keys(1), Volume: true, Copies: true}

func (s *simCluster) markGone(slave int) {
	require.NoError(s.t, s.world.Operate(message.Operate{Verb: message.VerbMarkGone, Slave: s.world.SlaveID(slave)}))
}

func (s *simCluster) acknowledge() *offer.Refusal {
	return s.do(controllercore.Request{Verb: controllercore.Acknowledge, Name: "a"}).Err
}

func TestVolumeLoss_IsAProblemUntilAcknowledged(t *testing.T) {
	for name, lose := range map[string]func(s *simCluster, slave int){
		"Running": (*simCluster).markGone,
		"Stopped": func(s *simCluster, slave int) {
			s.stopDatabase()
			s.markGone(slave)
			s.apply("a", cache)
		},
		"Stopping": func(s *simCluster, slave int) {
			s.LoseSlave(slave, time.Hour)
			s.apply("a", script{})
			s.Run(10 * time.Second)
			s.markGone(slave)
			s.await("a", tally{})
			s.apply("a", cache)
		},
		"NoLeader": func(s *simCluster, slave int) {
			s.f.Kill()
			s.markGone(slave)
			s.Run(time.Minute)
			s.restart()
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := simulate(t, 1, scriptKind())
			lost := s.runDatabase(cache)
			lose(s, lost.Slave)
			s.Run(time.Minute)
			require.Len(t, s.f.Processes(), 2)

			s.restart()
			require.Contains(t, s.requireWait("volume-lost"), "meros volumes ack object:script/a")
			require.Contains(t, s.criticalProblems()[0].Message, "has given up the volumes of an instance, which may run on empty ones")

			require.Nil(t, s.acknowledge())
			s.Run(10 * time.Second)
			require.Empty(t, s.criticalProblems())

			s.restart()
			s.Run(10 * time.Second)
			require.Empty(t, s.criticalProblems())
			require.Nil(t, s.acknowledge(), "a repeat changes nothing")
		})
	}
}

func TestVolumeLoss_AWaitCannotBeAcknowledged(t *testing.T) {
	s := loseDatabase(t, database)
	s.requireWait("volume-missing")
	require.ErrorContains(t, s.acknowledge(), "meros volumes restore "+s.emptyVolumes("a")[0])
}

// The trash has gone with the slave, and an earlier restore has nothing to do with the loss.
func TestVolumeLoss_AWaitNamesTheGoneSlave(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	lost := s.runDatabase(database)
	s.restore(s.world.SaveSnapshot())
	s.Run(2 * time.Minute)
	host := s.await("a", tally{Ready: 1})[0].At.Hostname
	s.markGone(lost.Slave)
	s.Run(time.Minute)
	s.stopDatabase()
	s.apply("a", database)
	s.restart()

	advice := s.requireWait("volume-missing")
	require.Contains(t, s.criticalProblems()[0].Message, "were on "+host+", which is gone")
	require.Contains(t, advice, "meros volumes restore "+s.emptyVolumes("a")[0])
	require.NotRegexp(t, "recover|absent slave", advice)
}

// The volume was used and wiped after the backup, so newer data are in a living slave's trash.
func TestVolumeLoss_ARestoreOutdatesTheGoneSlave(t *testing.T) {
	s := loseDatabase(t, database)
	s.requireWait("volume-missing")
	saved := s.world.SaveSnapshot()
	s.fill("a", s.emptyVolumes("a")[0])
	s.await("a", tally{Ready: 1})
	s.remove("a", DeleteOptions{Wipe: true})

	s.restore(saved)
	require.Regexp(t, "absent slave.*meros volumes recover", s.requireWait("volume-missing"))
}

// The backup is from a time when no slave had room for the new volume.
func TestVolumeLoss_ARestoreOutdatesTheGoneSlaveOfAnUncreatedVolume(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	lost := s.runDatabase(database)
	for slave := range s.world.Slaves() {
		s.LoseSlave(slave, 10*time.Minute)
	}
	s.Run(2 * time.Minute)
	s.markGone(lost.Slave)
	s.requireWait("volume-missing")
	require.Regexp(t, "not created yet.*which is gone", s.criticalProblems()[0].Message)
	saved := s.world.SaveSnapshot()

	s.Run(10 * time.Minute)
	s.fill("a", s.emptyVolumes("a")[0])
	s.await("a", tally{Ready: 1})
	s.remove("a", DeleteOptions{Wipe: true})

	s.restore(saved)
	require.Regexp(t, "absent slave.*meros volumes recover", s.requireWait("volume-missing"))
}

func TestVolumeLoss_AWipeIsNoLoss(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	slave := s.runDatabase(cache).Slave
	s.LoseSlave(slave, time.Hour)
	s.apply("a", script{Wipe: keys(1)})
	s.Run(10 * time.Second)
	s.markGone(slave)
	s.await("a", tally{})
	s.Run(10 * time.Second)
	require.Empty(t, s.criticalProblems())
}

func TestVolumeLoss_EndsWithItsObject(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	s.markGone(s.runDatabase(cache).Slave)
	s.Run(time.Minute)
	record := s.entries()["loss/a"]
	require.NotEmpty(t, record)

	s.remove("a", DeleteOptions{Wipe: true})
	require.NotContains(t, s.entries(), "loss/a")

	// A leader that does not know the entry leaves it behind.
	s.runDatabase(cache)
	s.put("loss/a", string(record))
	s.put("loss/b", string(record))
	s.restart()
	s.Run(10 * time.Second)
	require.Empty(t, s.criticalProblems())
	require.NotContains(t, s.entries(), "loss/a")
	require.NotContains(t, s.entries(), "loss/b")
	require.Empty(t, s.get("b").Error)
	require.Equal(t, offer.ReasonUnknownID, s.do(controllercore.Request{Verb: controllercore.Acknowledge, Name: "b"}).Err.Reason)
}
