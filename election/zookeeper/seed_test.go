package zookeeper

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/electiontest"
)

// stateOf is a state machine's state after these entries, in one reign.
func stateOf(t *testing.T, entries ...string) election.Snapshot {
	l := &electiontest.Ledger{}
	for i, e := range append([]string{string(l.Opening())}, entries...) {
		_, err := l.Apply(uint64(i+1), []byte(e))
		require.NoError(t, err)
	}
	s, err := l.Snapshot()
	require.NoError(t, err)
	return s
}

// halfSnapshot writes something and fails.
type halfSnapshot struct{}

var errHalf = errors.New("the state cannot be read to its end")

func (halfSnapshot) WriteTo(w io.Writer) (int64, error) {
	n, err := w.Write(make([]byte, 2*chunkBytes))
	return int64(n), errors.Join(err, errHalf)
}
func (halfSnapshot) Release() {}

func TestMastersGoOnFromAStateThatAPathWasFilledWith(t *testing.T) {
	t.Parallel()
	servers := startEnsemble(t, 1)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cfg := Config{Address: "zk://meros:secret@" + servers[0].address + "/deep/path", Cluster: "a", SessionTimeout: 3 * time.Second}
	long := strings.Repeat("x", 3*chunkBytes)

	// What was not filled to the end is no cluster's, and is begun anew.
	require.ErrorIs(t, seederAt(t, cfg).Seed(ctx, 40, halfSnapshot{}), errHalf)
	refused(t, 0, cfg, ErrForeign, "if that restore was interrupted, repeat it")
	require.NoError(t, seederAt(t, cfg).Seed(ctx, 40, stateOf(t, "a", long)))
	nodes := 0
	for path := range tree(t, servers[0], "meros:secret") {
		if strings.HasPrefix(path, "/deep/path/meros/snapshots/") {
			nodes++
		}
	}
	require.Equal(t, 1+4, nodes, "what the first try has left is still there")

	var members []*member
	for i := range 2 {
		own := cfg
		own.Dir = t.TempDir()
		members = append(members, startMember(t, i, own))
	}
	term := nextOf(t, members...)
	require.Greater(t, term.Reign(), uint64(1))
	commit(t, term, "b", members...)
	require.Equal(t, []string{"a", long, "b"}, agree(t, "b", members...))

	// A path that is used is left alone.
	for _, m := range members {
		require.NoError(t, m.stop())
	}
	before := tree(t, servers[0], "meros:secret")
	err := seederAt(t, cfg).Seed(ctx, 40, stateOf(t, "c"))
	require.ErrorIs(t, err, ErrForeign)
	require.ErrorContains(t, err, `is not empty: it belongs to the cluster "a"`)
	guess := cfg
	guess.Address = strings.Replace(cfg.Address, "secret", "guess", 1)
	require.ErrorIs(t, seederAt(t, guess).Seed(ctx, 40, stateOf(t, "c")), ErrNotAllowed)
	require.ErrorContains(t, seederAt(t, cfg).Seed(ctx, 0, stateOf(t, "c")), "must be positive")
	require.Equal(t, before, tree(t, servers[0], "meros:secret"))

	soon, stop := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer stop()
	err = seederAt(t, Config{Address: "zk://127.0.0.1:1/p"}).Seed(soon, 1, stateOf(t))
	require.ErrorContains(t, err, "the ensemble does not answer: ")
	require.ErrorContains(t, err, "connection refused")
}

func seederAt(t *testing.T, cfg Config) *Elector {
	e, err := New(cfg)
	require.NoError(t, err)
	return e
}
