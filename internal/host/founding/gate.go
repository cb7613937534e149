package founding

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
)

const (
	foundingPoll        = 200 * time.Millisecond
	foundingLogInterval = 15 * time.Second
	placeInterval       = 2 * time.Second // between two listings of the place
	autoRestoreInterval = 30 * time.Second
	directorySilence    = 10 * time.Second
	peerDialTimeout     = 2 * time.Second
)

// errRestored makes a waiting replica start again, with the log that a restore has written.
var errRestored = errors.New("a backup was restored")

// A gate keeps a master without a log from founding an empty cluster in the place of one
// that was lost. Such a cluster would confirm work, and the old slaves would refuse it.
type gate struct {
	cfg     Settings
	dir     restoreDir
	restore func(context.Context, master.RestoreOptions) (master.Restored, error)

	listed     time.Time
	objection  string // from the last listing
	hasBackups bool   // likewise
	attempted  time.Time
	failure    error // of the last restore without a command
}

// finishRestore completes a restore that was committed, and refuses
// the remains of one that was not.
func (g *gate) finishRestore() error {
	if !g.cfg.usesRaft() || !g.cfg.hasMasterDir() {
		return nil
	}
	if err := g.dir.install(); err != nil {
		return fmt.Errorf("meros: %w", err)
	}
	if !g.dir.has(restoringDir) || g.dir.has(raftLogFile) {
		return nil
	}
	if g.cfg.RestoreKeyFile == "" {
		return offer.Refuse(offer.ReasonInUse, fmt.Sprintf("meros: a restore into %s was interrupted or is still running; repeat it or wait for it", g.dir))
	}
	return g.discardAttempt()
}

// check returns why no cluster may be founded, or "".
func (g *gate) check(ctx context.Context) string {
	if g.cfg.hasMasterDir() && g.dir.has(restoringDir) {
		return fmt.Sprintf("a restore into %s has not finished; if it was interrupted, repeat it", g.dir)
	}
	place := g.cfg.Backups.Place
	if place == nil || time.Since(g.listed) < placeInterval {
		return g.objection
	}
	if _, isDir := place.(filestore.Dir); isDir { // a master that can join the others need not wait a minute
		var cancel context.CancelFunc
		ctx, cancel = silence.Limit(ctx, directorySilence)
		defer cancel()
	}
	listing, err := backups.List(ctx, place)
	g.hasBackups = err == nil && !listing.Empty()
	switch {
	case err != nil:
		g.objection = fmt.Sprintf("the backups in %s cannot be listed, so this may be a cluster that has lost its masters: %v", place, err)
	case listing.Empty():
		g.objection = ""
	default:
		g.objection = fmt.Sprintf("%s holds backups, so no new cluster is founded. If all masters are lost, run for one of them: %s "+
			"(in Go, and with an elector of your own: meros.Restore).%s For a new cluster, give the masters another place", place, g.cfg.restoreCommand(), g.cfg.credentialsHint())
	}
	g.listed = time.Now()
	return g.objection
}

// await returns once a master without a secret may start. It may change start to wait to be added.
func (g *gate) await(ctx context.Context, start *raft.Config) error {
	if g.cfg.Backups.Place == nil {
		return nil
	}
	var logged time.Time
	for waited := false; ; {
		founds, unknown := g.wouldFound(ctx)
		switch {
		case !founds && waited:
			return g.startAfterRestore(ctx)
		case !founds:
			return nil
		}
		objection := g.check(ctx)
		if objection == "" {
			return nil
		}
		if peer, found := g.runningPeer(ctx); found {
			g.cfg.Logger.Warn("this master has no log, and joins the running masters instead of founding a cluster; "+
				"if meros members does not list it, run meros members --add "+g.cfg.Address, "peer", peer)
			start.Join, start.Meet, start.Bootstrap = true, false, g.peers()
			return nil
		}
		if unknown != nil {
			objection = unknown.Error()
		} else {
			waited = true
		}
		if time.Since(logged) > foundingLogInterval {
			g.cfg.Logger.Warn("this master is waiting, and founds no cluster", "why", objection)
			logged = time.Now()
		}
		if !retry.Sleep(ctx, foundingPoll) {
			return ctx.Err()
		}
	}
}

// startAfterRestore waits until the restore has released the directory. A node cannot take on the
// credentials that a restore may have written, so with those it stops.
func (g *gate) startAfterRestore(ctx context.Context) error {
	startAgain := errors.New("meros: a backup was restored while this master waited; start it again")
	if !g.cfg.usesRaft() {
		return startAgain
	}
	for {
		lock, err := datadir.TryLock(string(g.dir))
		if err == nil {
			err = cmp.Or(lock.Close(), g.finishRestore())
		}
		switch {
		case err == nil && g.dir.has(securedFile):
			return startAgain
		case !errors.Is(err, election.ErrFolderInUse):
			return err
		}
		if !retry.Sleep(ctx, foundingPoll) {
			return ctx.Err()
		}
	}
}

// wouldFound reports whether the master would found a cluster if it started now. With an error it might.
func (g *gate) wouldFound(ctx context.Context) (bool, error) {
	c := g.cfg
	if !c.usesRaft() {
		log, ok := c.Elector.(election.Restorable)
		if !ok {
			return false, nil
		}
		ctx, cancel := context.WithTimeout(ctx, externalLogTimeout)
		defer cancel()
		found, err := log.HasCluster(ctx)
		return !found, err
	}
	switch {
	case c.Raft.Join:
		return false, nil
	case !c.hasMasterDir():
		return true, nil
	case !g.dir.has(raftLogFile):
		return !g.dir.has(restoredDir), nil
	}
	if snapshots, _ := os.ReadDir(g.dir.path(raftSnapshotsDir)); len(snapshots) > 0 {
		return false, nil
	}
	members, err := raft.StoredMembers(string(g.dir)) // the elector reports a log that cannot be read
	return err == nil && len(members) == 0, nil
}

// peers returns the founding masters.
func (g *gate) peers() []election.Peer {
	peers := g.cfg.Raft.Bootstrap
	if peers == nil {
		for _, address := range g.cfg.Masters {
			peers = append(peers, election.Peer{Address: address})
		}
	}
	return peers
}

// runningPeer returns another founding master that listens. One that waits at this gate does not.
func (g *gate) runningPeer(ctx context.Context) (address string, found bool) {
	c := g.cfg
	if !c.usesRaft() {
		return "", false
	}
	for _, peer := range g.peers() {
		if peer.Address == c.Address {
			continue
		}
		dialing, cancel := silence.Limit(ctx, peerDialTimeout)
		conn, err := c.Network.Dial(dialing, peer.Address)
		cancel()
		if err == nil {
			_ = conn.Close()
			return peer.Address, true
		}
	}
	return "", false
}
