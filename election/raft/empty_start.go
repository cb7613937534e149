package raft

// A master that starts without a log may be new, or may have lost its directory. In the second case
// it has forgotten entries that it acknowledged, and its vote could elect a leader that lacks them.
// So if a peer has entries, the master abstains: it neither votes nor stands until it has the log of
// a leader that the others have elected. A master with Config.Join may know no peer to ask, so it
// abstains in any case. Add gives it a vote only when that has ended.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/storage/datadir"
)

const (
	// emptiedFile exists in a data directory while its master abstains.
	emptiedFile = "emptied"
	// joinReason is that file's content if the master abstains only because of Config.Join.
	joinReason = "join\n"

	refillPoll         = 10 * time.Millisecond
	refillRetry        = 250 * time.Millisecond // while no leader answers
	refillWarnInterval = 30 * time.Second
)

var errAbstains = errors.New("raft: this master started without a log, and does not vote until it has the leader's")

func markEmptied(dir string) error {
	return datadir.WriteFile(filepath.Join(dir, emptiedFile), nil)
}

// startsAbstaining reports whether the master abstains without asking its peers. It runs before the
// network starts, so that a leader that adds the master at once is not refused.
func (e *Elector) startsAbstaining(n *node, atStart position, proposal *bootstrapProposal) (bool, error) {
	path := filepath.Join(n.dataDir.Dir, emptiedFile)
	reason, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("raft: %w", err)
	}
	isMarked := err == nil
	hasNoLog := atStart == position{}
	waitsToBeAdded := e.cfg.Join && proposal == nil

	switch {
	case !hasNoLog || isMarked && string(reason) != joinReason:
		return isMarked, nil
	case waitsToBeAdded && e.env.Dial != nil && e.mayHaveVoted(n):
		return true, datadir.WriteFile(path, []byte(joinReason))
	case isMarked && !waitsToBeAdded: // Join was taken back before any leader reached this master
		return false, clearEmptied(n.dataDir.Dir)
	}
	return isMarked, nil
}

func clearEmptied(dir string) error {
	if err := os.Remove(filepath.Join(dir, emptiedFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return osfile.SyncDir(dir)
}

// mayHaveVoted reports whether an earlier directory may have had this master's ID. It cannot if the
// directory drew the ID at random before Run, as a replica's does.
func (e *Elector) mayHaveVoted(n *node) bool {
	return n.isNew || e.cfg.NodeID == e.nodeID || e.nodeID == datadir.DeriveID(e.env.Advertise)
}

// takePlace decides how a master without a log begins: it abstains, waits to be added, or writes the
// first configuration by calling found.
func (e *Elector) takePlace(ctx context.Context, n *node, hs *handshaker, peers []election.Peer, found func() error) error {
	if hs.proposal != nil {
		if err := e.awaitAgreement(ctx, hs, hs.proposal); err != nil {
			return err
		}
	}

	var answers []hello
	if e.env.Dial != nil && e.mayHaveVoted(n) {
		others := slices.DeleteFunc(slices.Clone(peers), func(p election.Peer) bool { return p.Address == e.env.Advertise })
		answers = e.probeAll(ctx, others, hs.self)
	}
	// The first entry is the configuration. Only an elected leader writes a second one.
	hasEntries := func(h hello) bool { return h.Cluster == e.cfg.Cluster && h.At.Index > 1 }

	switch {
	case slices.ContainsFunc(answers, hasEntries):
		e.log.Info("this master has no log, but a peer has one; it fetches the log from the leader, and votes only then")
		e.abstains.Store(true)
		return markEmptied(n.dataDir.Dir)
	case len(answers) > 0 && ctx.Err() != nil: // the peers had no time to answer
		return ctx.Err()
	case hs.proposal == nil && (e.cfg.Join || isRefilled(e.nodeID)):
		return nil
	}
	if len(answers) > 0 {
		e.log.Info("no peer with a log answers, so this master counts as new", "peers", peers)
	}
	return found()
}

// awaitRefill lets an abstaining master vote once its log is as up to date as the leader's was at
// some moment since this start. It then has every entry that the lost directory acknowledged and
// that can still be committed.
func (e *Elector) awaitRefill(n *node) {
	warn := time.NewTicker(refillWarnInterval)
	defer warn.Stop()
	var goal position
	for e.abstains.Load() {
		leaderChanged := e.LeaderChanged()
		if goal == (position{}) {
			goal = e.leadersLogEnd(n.stream.ctx)
		}
		pause := refillRetry
		if goal != (position{}) {
			if !goal.after(lastEntryOf(e.raft)) {
				e.resumeVoting(n)
				return
			}
			pause = refillPoll
		}

		select {
		case <-n.stop:
			return
		case <-leaderChanged:
		case <-time.After(pause):
		case <-warn.C:
			e.log.Warn("this master started without a log, and does not vote until a leader has sent it one. " +
				"Start the other masters. If half or more have lost their directories, as one of two has, the rest " +
				"cannot elect a leader: stop all, and follow meros recover-quorum --help on an intact one. " +
				"If there is a leader, check that meros members lists this master's id, " + e.nodeID)
		}
	}
}

// leadersLogEnd asks the leader where its log ends. It returns zero without an answer.
func (e *Elector) leadersLogEnd(ctx context.Context) position {
	leader, known := e.Leader()
	if !known || e.env.Dial == nil {
		return position{}
	}
	answer, err := probePeer(ctx, e.env.Dial, leader.Address, e.ownHello)
	if err != nil || answer.Refusal != "" || answer.Node != leader.ID {
		return position{}
	}
	return answer.At
}

// wouldVote asks a master whether it has stopped abstaining. A voter that abstains may be needed to
// elect the leader that it waits for, as the second master of a cluster is.
func (e *Elector) wouldVote(ctx context.Context, p election.Peer) bool {
	if e.env.Dial == nil {
		return true
	}
	answer, err := probePeer(ctx, e.env.Dial, p.Address, e.ownHello)
	return err == nil && answer.Node == p.ID && !answer.Abstains
}

func (e *Elector) resumeVoting(n *node) {
	if err := clearEmptied(n.dataDir.Dir); err != nil {
		e.fail(fmt.Errorf("raft: end the refill: %w", err))
		return
	}
	e.abstains.Store(false)
	e.log.Info("this master has caught up with the leader, and votes")
}
