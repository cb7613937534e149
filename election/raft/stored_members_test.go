package raft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
)

func TestStoredMembers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	self, err := Seed(Config{Dir: dir, Cluster: "meros"}, "m0:1", 40, ledgerSnapshot{reign: 7})
	require.NoError(t, err)
	members, err := StoredMembers(dir)
	require.NoError(t, err)
	require.Equal(t, []election.Peer{self}, members, "from the snapshot")

	w := &testCluster{t: t, net: newMemNet()}
	moved := w.start("m1:1", dir, nil)
	w.leader(moved)
	moved.stop()
	members, err = StoredMembers(dir)
	require.NoError(t, err)
	require.Equal(t, []election.Peer{{ID: self.ID, Address: "m1:1"}}, members, "from a later entry")
}
