package master_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
)

// comesNext are the commands that, in these tests, only the next program has.
var comesNext = []registry.OpKind{registry.OpSetRole, registry.OpAddToken}

const tooOld = "this program can read up to level 12: use a later version"

// presentProgram ends at a command that only the next program has, as one does that has never heard of it.
type presentProgram struct{ *raft.Elector }

func (p presentProgram) Run(ctx context.Context, env election.Env) error {
	env.StateMachine = presentReader{env.StateMachine}
	return p.Elector.Run(ctx, env)
}

type presentReader struct{ election.StateMachine }

func (r presentReader) Apply(index uint64, entry []byte) (any, error) {
	e, err := wire.DecodeEntry(entry)
	if err != nil {
		return nil, err
	}
	for _, c := range e.Commands {
		if slices.Contains(comesNext, c.Op.OpKind()) {
			return nil, fmt.Errorf("command of kind %d is not known", c.Op.OpKind())
		}
	}
	return r.StateMachine.Apply(index, entry)
}

// upgrade starts master i anew with the next program, or with the present one.
func (c *trio) upgrade(i int, next bool) {
	if c.Processes[i] != nil {
		c.Stop(i)
	}
	c.next[i] = next
	c.Start(i)
}

// endsAsTooOld waits until master i has ended, and looks at what it says.
func (c *trio) endsAsTooOld(i int) {
	c.t.Helper()
	select {
	case err := <-c.Processes[i].Done:
		require.ErrorContains(c.t, err, tooOld)
	case <-time.After(time.Minute):
		require.Fail(c.t, "it runs on")
	}
	c.Processes[i] = nil
}

func TestMastersAreGivenWhatTheNextProgramWritesOnceAllHaveIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		c.next = []bool{true, true, false}
		c.StartAll()
		lead := c.Leader()
		if lead == 2 {
			require.NoError(t, c.Masters[2].Transfer(t.Context(), c.Peers[0].ID))
			lead = c.Successor(2)
		}
		for range 2 {
			err := c.Masters[lead].SetWeight(t.Context(), "web", 2000) // which the core writes
			requireReason(t, offer.ReasonUnsupported, err)
			require.ErrorContains(t, err, "id-3 at m3:5050 can read up to level 12")
			_, _, err = c.Masters[lead].NewToken(t.Context(), time.Minute) // which the shell does
			requireReason(t, offer.ReasonUnsupported, err)
			require.NoError(t, c.Masters[lead].Save(t.Context(), io.Discard), "what all can read")
			time.Sleep(time.Minute)
		}
		require.Empty(t, c.Processes[2].Done, "the old one has ended")

		c.upgrade(2, true)
		c.await(func() bool { return c.Masters[lead].SetWeight(t.Context(), "web", 2000) == nil })
		_, _, err := c.Masters[lead].NewToken(t.Context(), time.Minute)
		require.NoError(t, err)

		// There is no way back, and none in for an old one. The others do not notice.
		c.upgrade((lead+1)%3, false)
		c.endsAsTooOld((lead + 1) % 3)
		_, run := c.fourth()
		err = c.Masters[lead].AddMember(t.Context(), election.Peer{ID: "id-4", Address: "m4:5050"})
		require.ErrorContains(t, err, "it can read up to level 12 of the log, which is at 13: use a later version")
		require.NoError(t, run.Stop())
		require.NoError(t, c.Masters[lead].SetWeight(t.Context(), "web", 3000))
		c.upgrade((lead+1)%3, true)
		require.NoError(t, c.Masters[lead].Transfer(t.Context(), c.Peers[(lead+1)%3].ID))
		c.StopAll()
	})
}

// A master that is alone waits for nobody. Its folder and what it has saved are of the new level.
func TestAnOlderProgramRefusesTheDirectoryAndTheSavedRegistryOfALaterOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, file := t.TempDir(), filepath.Join(t.TempDir(), "saved")
		program := func(e election.Elector) *master.Master {
			m, err := master.New(master.Config{Election: e, Listen: "m1:5050", Network: memtransport.New().From("m1")})
			require.NoError(t, err)
			return m
		}
		later := program(election.Standalone(election.InDir(dir)))
		later.OfNextLevel(comesNext...)
		run := synccluster.Start(t.Context(), later.Run)
		for began := time.Now(); later.SetWeight(t.Context(), "web", 2000) != nil; time.Sleep(time.Second) {
			require.Less(t, time.Since(began), time.Minute)
		}
		f, err := os.Create(file)
		require.NoError(t, err)
		require.NoError(t, later.Save(t.Context(), f))
		require.NoError(t, f.Close())
		require.NoError(t, run.Stop())

		require.ErrorContains(t, program(election.Standalone(election.InDir(dir))).Run(t.Context()), tooOld)
		_, _, err = master.TakeUp(file, false)
		require.ErrorContains(t, err, tooOld)

		// The first leader of a new log commits its own level, also under the user's own elector.
		later = program(struct{ election.Elector }{election.Standalone()})
		later.OfNextLevel(comesNext...)
		run = synccluster.Start(t.Context(), later.Run)
		time.Sleep(time.Minute)
		require.NoError(t, later.SetWeight(t.Context(), "web", 2000))
		require.NoError(t, run.Stop())
	})
}

// A master that was away gets a snapshot instead of the log, and finds it in its folder from then on.
func TestAMasterThatIsTooOldForASnapshotSaysSoAndGoesOnWhenUpgraded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		c.Raft = raft.Config{SnapshotThreshold: 8, SnapshotInterval: time.Second, TrailingLogs: 1}
		c.next = []bool{true, true, true}
		c.StartAll()
		lead := c.Leader()
		away := (lead + 1) % 3
		c.await(func() bool { return c.Masters[lead].SetWeight(t.Context(), "web", 2000) == nil })
		c.Stop(away)
		for range 20 {
			require.NoError(t, c.Masters[lead].SetWeight(t.Context(), "web", 3000))
		}
		time.Sleep(time.Minute)
		for range 2 { // from the leader, and from its own folder
			c.upgrade(away, false)
			c.endsAsTooOld(away)
		}
		c.upgrade(away, true)
		c.await(func() bool { return c.Masters[lead].Transfer(t.Context(), c.Peers[away].ID) == nil })
		require.Equal(t, away, c.Successor(lead))
		require.NoError(t, c.Masters[away].SetWeight(t.Context(), "web", 4000))
		c.StopAll()
	})
}
