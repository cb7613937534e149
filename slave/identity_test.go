package slave

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
)

func TestChangedHostnameKeepsTasksAndNamesTheWayOut(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	cfg := Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, Isolators: []string{"process"}}
	task := keepRunning(t, m, cfg)
	s := startSlave(t, cfg, func(s *Slave) { s.cfg.Hostname = "there" })
	err := take(t, "the end of Run", s.done)
	require.ErrorIs(t, err, &offer.Refusal{Reason: offer.ReasonSlaveConflict})
	require.ErrorContains(t, err, "--hostname here")
	require.Empty(t, m.register, "a master would have it kill its tasks")
	require.True(t, task.Alive())

	s = startSlave(t, cfg)
	require.Len(t, take(t, "a re-registration", m.register).(*message.SlaveReregister).Tasks, 1)
	require.NoError(t, task.Signal(syscall.SIGKILL))
	for !take(t, "the task's end", m.updates).Status.State.Terminal() {
	}
	s.stop()
}

// A revoked certificate stops the node while the slave still opens its network. The node then needs
// the ID to ask for the host's readmission.
func TestIDIsKnownAfterAStartThatEndedEarly(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	cfg := Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, Runner: &isolationtest.Runner{}}
	first := startSlave(t, cfg)
	take(t, "a registration", m.register)
	<-first.Ready()
	first.stop()
	require.NotEmpty(t, first.ID())

	second := startSlave(t, cfg, func(s *Slave) { s.cfg.Listen = "master:5050" })
	require.Error(t, take(t, "the end of Run", second.done), "the address is taken")
	require.Equal(t, first.ID(), second.ID())
}

func TestClusterIsCheckedBeforeRegistering(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1) // of "cluster-1"
	dir := workDir(t)
	start := func(id offer.ClusterID, name string) *runningSlave {
		return startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network, Runner: &isolationtest.Runner{},
			Cluster: id, ClusterName: name})
	}
	refused := func(s *runningSlave, text string) {
		err := take(t, "the end of Run", s.done)
		require.ErrorIs(t, err, &offer.Refusal{Reason: offer.ReasonWrongCluster})
		require.ErrorContains(t, err, text)
		require.Empty(t, m.register)
	}
	refused(start("", "other"), `is of cluster "cluster" (allowed: "other")`)
	refused(start("cluster-2", ""), `is of cluster "cluster-1" (allowed: "cluster-2")`)
	s := start("cluster-1", "cluster")
	take(t, "a registration", m.register)
	<-s.Ready()
	s.stop()
	refused(start("", "other"), `belongs to cluster "cluster", not "other"`)
}
