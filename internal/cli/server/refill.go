package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/master/client"
)

// WantsVoteFile is in a master's work directory from a refill until the master has its vote back,
// so that a restart in between does not leave the cluster with one voter fewer.
const WantsVoteFile = "wants-vote"

func needsRefill(err error) bool {
	return errors.Is(err, election.ErrDamaged) || errors.Is(err, raft.ErrRolledBack)
}

// refillAdvice says what to do about a Raft master's damaged directory. peers may be empty.
func refillAdvice(peers []string) string {
	from := strings.Join(peers, ",")
	if from == "" {
		from = "HOST:PORT (another master's address)"
	}
	return "This master does not vote or serve. If the other masters have a leader, refill it from them: start it with its usual flags and --refill-from " +
		from + ". If there are no others, restore a saved snapshot: see meros snapshot restore --help"
}

// withAdvice adds the way out to an error about a damaged work directory.
func (f *masterNodeFlags) withAdvice(err error) error {
	switch {
	case !errors.Is(err, election.ErrDamaged):
		return err
	case f.zk.enabled():
		return fmt.Errorf("%w. %s", err, zooKeeperAdvice)
	}
	peers := slices.DeleteFunc(slices.Clone(f.masters), func(a string) bool { return a == f.advertise })
	return fmt.Errorf("%w. %s", err, refillAdvice(peers))
}

// refill replaces this master by an empty one if --refill-from is set and the work directory is damaged.
func (f *masterNodeFlags) refill(ctx context.Context, log *slog.Logger) error {
	if len(f.refillFrom) == 0 {
		return nil
	}
	_, damage := raft.Verify(f.workDir)
	if !needsRefill(damage) {
		return nil // the elector reports any other error
	}
	log.Error("the work directory is damaged; refilling it from the other masters", "err", damage)
	// A master that listens here is alive, and must not be taken out of the cluster.
	ln, err := net.Listen("tcp", f.listen)
	if err == nil {
		err = ln.Close()
	}
	var aside string
	if err == nil {
		config := raft.Config{Dir: f.workDir, Cluster: f.gossip.cluster, NodeID: f.nodeID}
		aside, err = raft.Refill(config, f.advertise, func(self election.Peer) error { return f.replaceMember(ctx, self, log) })
	}
	if err != nil {
		return fmt.Errorf("%v; the refill failed, and can be repeated: %w", damage, err)
	}
	log.Warn("moved the damaged files aside; delete them once this master has caught up", "dir", aside)
	return nil
}

// replaceMember has the leader remove the member at this master's address and add self without a vote.
func (f *masterNodeFlags) replaceMember(ctx context.Context, self election.Peer, log *slog.Logger) error {
	cluster := membersFlags{master: cmdutil.MasterFlags{Addresses: f.refillFrom, TLS: f.tls}}
	members, err := cluster.masters(ctx)
	if err != nil {
		return err
	}
	marker := filepath.Join(f.workDir, WantsVoteFile)
	_, err = os.Stat(marker)
	resumed := err == nil
	switch i := slices.IndexFunc(members, func(m client.Master) bool { return m.Address == self.Address }); {
	case i >= 0:
		old := members[i]
		if id, err := election.ReadIdentity(f.workDir); err == nil && id.Node != old.ID && !resumed && old.Voter {
			return fmt.Errorf("the member at %s is %s, but this work directory belongs to %s: check --advertise and --refill-from", self.Address, old.ID, id.Node)
		}
		if old.Voter {
			if err := datadir.WriteFile(marker, nil); err != nil {
				return err
			}
		} else if !resumed {
			log.Info("this master had no vote and gets none", "id", old.ID)
		}
		if err := cluster.master.Ask(ctx, "DELETE", "/members/"+url.PathEscape(old.ID), nil, nil); err != nil {
			return fmt.Errorf("remove master %s: %w; the other masters need a leader, and if most are lost, see meros recover-quorum --help", old.ID, err)
		}
	case !resumed:
		return fmt.Errorf("the cluster at %s has no master at %s; to join it, see meros members --help", strings.Join(f.refillFrom, ","), self.Address)
	}
	return cluster.master.Ask(ctx, "POST", "/members", map[string]any{"id": self.ID, "address": self.Address, "non_voter": true}, nil)
}

// regainVote asks for the vote that this master had before a refill, until it has it.
func (f *masterNodeFlags) regainVote(ctx context.Context, log *slog.Logger) {
	marker := filepath.Join(f.workDir, WantsVoteFile)
	if _, err := os.Stat(marker); errors.Is(err, fs.ErrNotExist) {
		return
	}
	id, err := election.ReadIdentity(f.workDir)
	if err != nil {
		return // the elector reports it
	}
	j := &joining{cluster: cmdutil.MasterFlags{Addresses: f.refillFrom, TLS: f.tls}, self: map[string]any{"id": id.Node, "address": f.advertise}}
	if j.vote(ctx, log) {
		if err := os.Remove(marker); err != nil {
			log.Warn("failed to remove the refill marker; the next start asks for a vote again", "err", err)
		}
	}
}
