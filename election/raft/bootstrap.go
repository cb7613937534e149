package raft

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/internal/storage/integrity"
)

// ErrMetOthers is returned by Run when masters with Config.Meet disagree on the members of a new
// cluster. Too many masters were started, or one has an old data directory. Empty all the
// directories, and start exactly the expected number.
var ErrMetOthers = errors.New("raft: the masters of a new cluster do not agree on their peers")

const (
	proposalFile         = "meeting"
	proposalRetry        = 100 * time.Millisecond
	proposalProbeTimeout = 2 * time.Second
	proposalWarnAfter    = 10 * time.Second // the time that the other masters get to start
)

// A bootstrapProposal is the first configuration that a master with Config.Meet has persisted. The
// master never proposes another one.
//
// A cluster forms only when every master in a list has proposed that list. Suppose that the masters
// expect n members and fewer than 2n are started. Any two lists then share a master, so only one
// cluster can form. A majority would not be enough: the majorities of two such lists need not
// overlap.
type bootstrapProposal struct {
	peers []election.Peer
	hash  string
}

func newBootstrapProposal(peers []election.Peer) *bootstrapProposal {
	peers = slices.Clone(peers)
	slices.SortFunc(peers, func(a, b election.Peer) int { return strings.Compare(a.ID, b.ID) })
	sum := sha256.New()
	for _, p := range peers {
		fmt.Fprintf(sum, "%q %q\n", p.ID, p.Address)
	}
	return &bootstrapProposal{peers: peers, hash: hex.EncodeToString(sum.Sum(nil)[:8])}
}

// loadProposal returns the proposal in a data directory, or nil if it has none.
func loadProposal(dir string) (*bootstrapProposal, error) {
	path := filepath.Join(dir, proposalFile)
	var peers []election.Peer
	_, err := integrity.ReadJSON(path, &peers)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("raft: %w", err)
	}
	if peers, err = bootstrapPeers(peers); err != nil {
		return nil, fmt.Errorf("raft: %w", integrity.Damaged(path, "%v", err))
	}
	return newBootstrapProposal(peers), nil
}

// persistProposal stores a proposal. It must return before any other master hears of the proposal.
func persistProposal(dir string, peers []election.Peer) (*bootstrapProposal, error) {
	m := newBootstrapProposal(peers)
	b, err := integrity.MarshalJSON(m.peers)
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err == nil {
		err = datadir.WriteFile(filepath.Join(dir, proposalFile), b)
	}
	if err != nil {
		return nil, fmt.Errorf("raft: promise: %w", err)
	}
	return m, nil
}

// awaitAgreement waits until every other master in the proposal has made the same one, or until one
// of them knows that all have. It returns ErrMetOthers if a master has proposed another list.
func (e *Elector) awaitAgreement(ctx context.Context, hs *handshaker, proposal *bootstrapProposal) error {
	if e.env.Dial == nil {
		return errors.New("raft: Env.Dial is nil, so this master cannot reach its peers")
	}
	missing := slices.DeleteFunc(slices.Clone(proposal.peers), func(p election.Peer) bool { return p.ID == e.nodeID })
	e.log.Info("checking that the other masters have the same bootstrap peers", "others", missing)
	warn := time.Now().Add(proposalWarnAfter)
	for {
		answers := e.probeAll(ctx, missing, hs.self)
		var still []election.Peer
		for i, p := range missing {
			switch other := answers[i]; {
			case other.Node != p.ID || other.Cluster != e.cfg.Cluster || other.BootstrapHash == "":
				still = append(still, p)
			case other.BootstrapHash != proposal.hash:
				return fmt.Errorf("%w: %s at %s has other peers than this master, which has %v", ErrMetOthers, p.ID, p.Address, proposal.peers)
			case other.Formed:
				return nil
			}
		}
		missing = still
		if len(missing) == 0 {
			return nil
		}
		if now := time.Now(); now.After(warn) {
			e.log.Warn("cannot bootstrap the cluster until these masters confirm their peers; check that they are running", "waiting_for", missing)
			warn = now.Add(6 * proposalWarnAfter)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(proposalRetry):
		}
	}
}

// probeAll returns the hello of each peer, which is zero if the peer does not answer.
func (e *Elector) probeAll(ctx context.Context, peers []election.Peer, self hello) []hello {
	answers := make([]hello, len(peers))
	var wg sync.WaitGroup
	for i, p := range peers {
		wg.Go(func() {
			ctx, cancel := silence.Limit(ctx, proposalProbeTimeout)
			defer cancel()
			answers[i], _ = probePeer(ctx, e.env.Dial, p.Address, self)
		})
	}
	wg.Wait()
	return answers
}

// writeFirstConfiguration bootstraps an empty log with peers, or with this master alone, and
// returns the node's progress.
func (e *Elector) writeFirstConfiguration(n *node, conf *hraft.Config, snaps hraft.SnapshotStore, peers []election.Peer) (position, error) {
	if len(peers) == 0 {
		peers = []election.Peer{{ID: e.nodeID, Address: e.env.Advertise}}
	}
	var first hraft.Configuration
	present := false
	for _, p := range peers {
		present = present || p == election.Peer{ID: e.nodeID, Address: e.env.Advertise}
		first.Servers = append(first.Servers, hraft.Server{
			Suffrage: hraft.Voter, ID: hraft.ServerID(p.ID), Address: hraft.ServerAddress(p.Address),
		})
	}
	if !present {
		return position{}, notListedError(e.nodeID, e.env.Advertise)
	}
	if err := hraft.BootstrapCluster(conf, n.disk, n.disk, snaps, nil, first); err != nil {
		return position{}, fmt.Errorf("raft: write the first configuration: %w", err)
	}
	return storedPosition(n.disk, snaps)
}

func notListedError(id, address string) error {
	return fmt.Errorf("raft: Config.Bootstrap does not list this master, %q at %s; addresses are compared as text, so if Bootstrap "+
		"has a name such as localhost, set master.Config.Advertise to the same host:port", id, address)
}
