//go:build unix

package server

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
)

func TestSnapshotRestore_AdviceFitsEveryKindOfMaster(t *testing.T) {
	self := election.Peer{ID: "m-1", Address: "r1:5050"}
	require.Equal(t, "start the master m-1 at r1:5050 as usual, with --work-dir '/my data'", startAdvice(self, "/my data"))
	require.Contains(t, startAdvice(self, "/data/node/master/"), `in a program that embeds a node, with Config.Dir "/data/node"`)
}
