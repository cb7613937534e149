package raft

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/internal/storage/integrity"
)

var (
	// ErrStillThere is returned by RecoverQuorum while another master of the configuration answers.
	// It also stands for an address that may accept connections, but could not be queried.
	ErrStillThere = errors.New("raft: another master is still running")
	// ErrExpelled is returned by Run when the cluster was recovered without this master. Empty its
	// data directory and let it join again.
	ErrExpelled = errors.New("raft: the cluster was recovered without this master")
)

const (
	expelledFile = "expelled"
	lossFile     = "loss" // exists while entries may be lost and no reign has begun since
	probeTimeout = 5 * time.Second
	// recoveryTermJump lifts the recovered term above those that the lost masters may have reached.
	recoveryTermJump = 100
)

// Recovered is the result of RecoverQuorum.
type Recovered struct {
	Self  election.Peer   // the cluster's only master now
	Lost  []election.Peer // the masters that were removed
	Term  uint64          // of the last entry that was kept
	Entry uint64          // the index of that entry
}

// RecoverQuorum turns the stopped master in cfg.Dir into a cluster of one, after a majority of the
// masters is permanently lost. Of cfg, only Dir, NodeID and Cluster are used.
//
// It first contacts every other master with dial. A master counts as gone only if the connection
// fails: dial's error wraps a *net.OpError of the operation "dial", or syscall.ECONNREFUSED. After any
// other result, such as a failed TLS handshake, it changes nothing and returns ErrStillThere, with the
// last entry of a master that answers. Of several survivors, recover the one whose last entry has the
// highest term, and then the highest index.
//
// Every entry of this master that may have been committed is kept, and entries that only the lost
// masters had are lost. The next term begins with Env.AfterLoss. The other masters must not run again
// with their directories; if they do, they get ErrExpelled.
func RecoverQuorum(ctx context.Context, cfg Config, dial func(ctx context.Context, address string) (net.Conn, error)) (r Recovered, err error) {
	if err := errors.Join(cfg.Validate(), checkSeedComplete(cfg.Dir)); err != nil {
		return r, err
	}
	cfg = cfg.withDefaults()
	if datadir.IsNew(cfg.Dir) {
		return r, fmt.Errorf("raft: recover: %s is not a master's data directory", cfg.Dir)
	}
	dataDir, err := election.OpenFolder(cfg.Dir, election.Identity{Elector: "raft", Cluster: cfg.Cluster, Node: nodeID(cfg)})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, dataDir.Close()) }()
	if err := checkFiles(dataDir.Dir, cfg.Recover); err != nil {
		return r, err
	}
	store, err := openStore(filepath.Join(dataDir.Dir, logFile))
	if err != nil {
		return r, fmt.Errorf("raft: recover: open log: %w", err)
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	snaps, err := openSnapshots(dataDir.Dir, newHCLogger(slog.New(slog.DiscardHandler)), func(error) {})
	if err != nil {
		return r, err
	}
	disk := newWatchedStore(store, func(error) {}, func(uint64) {})
	found, entryTerm, servers, err := readLastConfiguration(disk, snaps)
	if err != nil {
		return r, err
	}
	for _, s := range servers {
		p := election.Peer{ID: string(s.ID), Address: string(s.Address)}
		if p.ID == dataDir.Identity.Node {
			r.Self = p
		} else {
			r.Lost = append(r.Lost, p)
		}
	}
	switch {
	case r.Self == election.Peer{}:
		return r, fmt.Errorf("raft: recover: this master, %s, is not in its own configuration: it was removed, or never added", dataDir.Identity.Node)
	case len(r.Lost) == 0:
		return r, fmt.Errorf("raft: recover: this master, %s, is the only member: there is nothing to recover", r.Self.ID)
	}
	self := hello{Version: helloVersion, Cluster: cfg.Cluster, Node: r.Self.ID, Run: newRunID(), StartPosition: found}
	if err := checkAllGone(ctx, dial, self, position{Term: entryTerm, Index: found.Index}, r.Lost); err != nil {
		return r, err
	}
	r.Term, r.Entry = entryTerm, found.Index
	return r, writeSoleConfiguration(dataDir.Dir, disk, found, r)
}

// writeSoleConfiguration appends a configuration that has only this master. Committing it commits
// every earlier entry.
func writeSoleConfiguration(dir string, disk *watchedStore, found position, r Recovered) error {
	ids := make([]string, len(r.Lost))
	for i, p := range r.Lost {
		ids[i] = p.ID
	}
	b, err := integrity.MarshalJSON(ids)
	if err == nil {
		err = datadir.WriteFile(filepath.Join(dir, expelledFile), b)
	}
	if err == nil {
		err = markDataLoss(dir)
	}
	term := found.Term + recoveryTermJump
	if err == nil {
		err = disk.SetUint64([]byte(keyTerm), term)
	}
	if err == nil {
		err = truncateAfter(disk, found.Index)
	}
	if err == nil {
		alone := hraft.Configuration{Servers: []hraft.Server{{Suffrage: hraft.Voter, ID: hraft.ServerID(r.Self.ID), Address: hraft.ServerAddress(r.Self.Address)}}}
		err = disk.StoreLog(&hraft.Log{Index: found.Index + 1, Term: term, Type: hraft.LogConfiguration, Data: hraft.EncodeConfiguration(alone)})
	}
	if err == nil {
		err = clearEmptied(dir)
	}
	if err != nil {
		return fmt.Errorf("raft: recover: %w", err)
	}
	return nil
}

func truncateAfter(log hraft.LogStore, index uint64) error {
	last, err := log.LastIndex()
	if err != nil || last <= index {
		return err
	}
	return log.DeleteRange(index+1, last)
}

// markDataLoss makes the next reign begin with Env.AfterLoss.
func markDataLoss(dir string) error {
	return datadir.WriteFile(filepath.Join(dir, lossFile), nil)
}

func hasMark(dir, name string) (bool, error) {
	_, err := os.Stat(filepath.Join(dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// loadExpelled returns the IDs that RecoverQuorum has removed from this directory's cluster.
func loadExpelled(dir string) (map[string]bool, error) {
	var ids []string
	_, err := integrity.ReadJSON(filepath.Join(dir, expelledFile), &ids)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("raft: %w", err)
	}
	out := map[string]bool{}
	for _, id := range ids {
		out[id] = true
	}
	return out, nil
}

// readLastConfiguration returns the stored progress, the term of the last entry, and the last
// configuration, committed or not.
func readLastConfiguration(disk *watchedStore, snaps hraft.SnapshotStore) (found position, term uint64, servers []hraft.Server, err error) {
	if found, err = storedPosition(disk, snaps); err != nil {
		return found, 0, nil, err
	}
	metas, err := snaps.List()
	if err != nil {
		return found, 0, nil, fmt.Errorf("raft: read the snapshots: %w", err)
	}
	first, err := disk.FirstIndex()
	if err != nil {
		return found, 0, nil, fmt.Errorf("raft: read the log: %w", err)
	}
	if len(metas) > 0 { // the newest first
		term, servers, first = metas[0].Term, metas[0].Configuration.Servers, max(first, metas[0].Index+1)
	}
	last, err := disk.LastIndex()
	if err != nil {
		return found, 0, nil, fmt.Errorf("raft: read the log: %w", err)
	}
	for i := max(first, 1); i <= last; i++ {
		var l hraft.Log
		if err := disk.GetLog(i, &l); err != nil {
			return found, 0, nil, fmt.Errorf("raft: read entry %d: %w", i, err)
		}
		term = l.Term
		if l.Type == hraft.LogConfiguration {
			servers = hraft.DecodeConfiguration(l.Data).Servers
		}
	}

	if len(metas) > 0 && term < metas[0].Term { // these entries are a deposed leader's; see discardUnmatchedLog
		found.Index = metas[0].Index
		return found, metas[0].Term, metas[0].Configuration.Servers, nil
	}
	return found, term, servers, nil
}

// checkAllGone probes the peers concurrently, and returns ErrStillThere if any of them answers.
func checkAllGone(ctx context.Context, dial func(context.Context, string) (net.Conn, error), self hello, lastEntry position, peers []election.Peer) error {
	answers := make([]error, len(peers))
	var wg sync.WaitGroup
	for i, p := range peers {
		wg.Go(func() {
			other, err := probePeer(ctx, dial, p.Address, self)
			switch {
			case err == nil:
				answers[i] = fmt.Errorf("%w: %s answers at %s; its log ends at %v, this one's at %v", ErrStillThere, other.Node, p.Address, other.At, lastEntry)
			case errors.Is(err, ErrStillThere):
				answers[i] = fmt.Errorf("%w (%s)", err, p.ID)
			case !failedToConnect(err):
				answers[i] = fmt.Errorf("%w: %s may be at %s, but could not be queried: %w", ErrStillThere, p.ID, p.Address, err)
			}
		})
	}
	wg.Wait()
	if err := ctx.Err(); err != nil {
		return err
	}
	return errors.Join(answers...)
}

func failedToConnect(err error) bool {
	failure, isNetwork := errors.AsType[*net.OpError](err)
	return isNetwork && failure.Op == "dial" || errors.Is(err, syscall.ECONNREFUSED)
}

// probePeer returns the hello of the master at address. The error wraps ErrStillThere if something
// accepts the connection but sends no hello.
func probePeer(ctx context.Context, dial func(context.Context, string) (net.Conn, error), address string, self hello) (hello, error) {
	ctx, cancel := silence.Limit(ctx, probeTimeout)
	defer cancel()
	conn, err := dial(ctx, address)
	if err != nil {
		return hello{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	if err = writeHello(conn, self); err == nil {
		var other hello
		if other, err = readHello(conn); err == nil {
			return other, nil
		}
	}
	return hello{}, fmt.Errorf("%w: something at %s accepts connections but does not identify itself: %w", ErrStillThere, address, err)
}
