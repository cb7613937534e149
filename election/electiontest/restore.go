package electiontest

import (
	"context"
	"io"
	"maps"
	"strings"
	"testing"

	"github.com/meros-project/meros/election"
)

const (
	// seededLog is the one check that starts the masters itself.
	seededLog = "masters go on from a seeded state"

	seedIndex, seedReign = 1000, 7
)

func seeded(c *cluster) {
	log, ok := c.nodes[0].nextElector(c.tb).(election.Restorable)
	if !ok {
		c.notChecked("restoring a backup: the elector does not implement election.Restorable")
		c.startAll()
		c.next()
		return
	}
	c.require(!c.hasCluster(log), "HasCluster is true of an empty log")
	c.require(c.seed(log, tornSnapshot{}) != nil, "Seed accepted a state that could not be read to its end")
	c.require(!c.hasCluster(log), "a Seed that failed has left a cluster")
	values := map[string]string{"seeded": strings.Repeat("x", 10*election.MaxEntry)}
	err := c.seed(log, ledgerSnapshot{Reign: seedReign, Values: values})
	c.require(err == nil, "Seed: %v", err)
	c.requireOccupied(log)

	for _, entry := range []string{"after the seed", "after a restart"} {
		c.stopAll()
		c.startAll()
		r := c.next()
		c.propose(&r, entry)
		c.agree(entry)
		for _, n := range c.nodes {
			index, has := n.ledger.position()
			c.require(maps.Equal(values, has), "master %d lacks the seeded state", n.index)
			c.require(index == 0 || index > seedIndex, "master %d applied entry %d after a seed at %d", n.index, index, seedIndex)
		}
	}
}

// nextElector returns the elector with which the master will start.
func (n *node) nextElector(t testing.TB) election.Elector {
	create := n.New
	elector, env := create(t)
	n.New = func(testing.TB) (election.Elector, election.Env) {
		n.New = create
		return elector, env
	}
	return elector
}

func (c *cluster) requireOccupied(log election.Restorable) {
	c.require(c.hasCluster(log), "HasCluster is false of a log in use")
	c.require(c.seed(log, ledgerSnapshot{}) != nil, "Seed accepted a log in use")
}

func (c *cluster) hasCluster(log election.Restorable) bool {
	ctx, cancel := context.WithTimeout(context.Background(), c.patience)
	defer cancel()
	found, err := log.HasCluster(ctx)
	c.require(err == nil, "HasCluster: %v", err)
	return found
}

func (c *cluster) seed(log election.Restorable, state election.Snapshot) error {
	ctx, cancel := context.WithTimeout(context.Background(), c.patience)
	defer cancel()
	return log.Seed(ctx, seedIndex, state)
}

// A tornSnapshot fails after its first bytes.
type tornSnapshot struct{}

func (tornSnapshot) WriteTo(w io.Writer) (int64, error) {
	n, _ := w.Write(make([]byte, election.MaxEntry))
	return int64(n), io.ErrUnexpectedEOF
}

func (tornSnapshot) Release() {}
