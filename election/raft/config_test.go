package raft

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/storage/datadir"
)

func TestConfig_Validate(t *testing.T) {
	t.Parallel()
	peers := func(p ...election.Peer) []election.Peer { return p }
	for want, c := range map[string]Config{
		"Config.Dir is empty":                  {},
		"Config.Cluster is \"a b\"":            {Dir: "d", Cluster: "a b"},
		"Config.Cluster has 200 bytes":         {Dir: "d", Cluster: strings.Repeat("x", 200)},
		"Config.NodeID is \"\\n\"":             {Dir: "d", NodeID: "\n"},
		"Config.Bootstrap[0].Address is \"a\"": {Dir: "d", Bootstrap: peers(election.Peer{Address: "a"})},
		"Config.Bootstrap[1] is":               {Dir: "d", Bootstrap: peers(election.Peer{Address: "a:1"}, election.Peer{Address: "a:1"})},
		"has 16 peers, at most 15":             {Dir: "d", Bootstrap: make([]election.Peer, 16)},
		"Config.HeartbeatTimeout is 1ms":       {Dir: "d", HeartbeatTimeout: time.Millisecond},
		"Config.LeaseTimeout is 2s":            {Dir: "d", LeaseTimeout: 2 * time.Second},
		"Config.ElectionTimeout is 100ms":      {Dir: "d", ElectionTimeout: 100 * time.Millisecond},
		"Config.StallStop is 1s":               {Dir: "d", StallStop: time.Second},
		"Config.MaxInFlight is -1":             {Dir: "d", MaxInFlight: -1},
		"Config.MaxSnapshot is -1":             {Dir: "d", MaxSnapshot: -1},
	} {
		_, err := New(c)
		require.ErrorContains(t, err, want)
	}
	_, err := New(Config{Dir: "d"})
	require.NoError(t, err)
	require.Equal(t, datadir.DeriveID("a:1"), datadir.DeriveID("a:1"))
	require.NotEqual(t, datadir.DeriveID("a:1"), datadir.DeriveID("a:2"))
}

// Bootstrap must list this master.
func TestBootstrap_MustListSelf(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		err := runOnce(t, t.TempDir(), "m0:1", func(c *Config) { c.Bootstrap = []election.Peer{{Address: "m1:1"}} })
		require.ErrorContains(t, err, "does not list this master")
		dir := t.TempDir()
		err = runOnce(t, dir, "m0:1", func(c *Config) { c.NodeID, c.Bootstrap = "m-x", []election.Peer{{Address: "m0:1"}} })
		require.ErrorContains(t, err, `does not list this master, "m-x" at m0:1`)
		require.NoError(t, runOnce(t, dir, "m0:1", func(c *Config) { c.Bootstrap = []election.Peer{{Address: "m0:1"}} }))
		require.ErrorContains(t, runOnce(t, t.TempDir(), "nonsense"), "Env.Advertise")
	})
}

// A disk that fails at the start is an error of Run, at whichever write it fails.
func TestDisk_FailsAtStart(t *testing.T) {
	t.Parallel()
	for fail := range 4 {
		synctest.Test(t, func(t *testing.T) {
			disk := newMemDisk()
			w := &testCluster{t: t, net: newMemNet()}
			disk.after(fail, errors.New("no space left"))
			m := w.start("m0:1", t.TempDir(), disk)
			require.ErrorContains(t, <-m.ended, "no space left")
		})
	}
}
