package raft

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/internal/stall"
	"github.com/meros-project/meros/internal/base/nodedir"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/storage/datadir"
)

const (
	logFile       = "raft.db"
	logCacheSize  = 4096
	keepSnapshots = 2
	guardInterval = 2 * time.Second
	resignPause   = time.Second            // between a resignation and the next reign in the same Raft term
	openingPause  = 100 * time.Millisecond // before a failed opening entry is proposed again
	addressPause  = 250 * time.Millisecond // before a leader's disputed address is looked up again
)

var (
	_ election.Elector           = (*Elector)(nil)
	_ election.NonVoters         = (*Elector)(nil)
	_ election.Transferer        = (*Elector)(nil)
	_ election.Snapshotter       = (*Elector)(nil)
	_ election.Replacer          = (*Elector)(nil)
	_ election.ReadinessReporter = (*Elector)(nil)
	_ election.ProblemReporter   = (*Elector)(nil)
	_ election.SnapshotLimiter   = (*Elector)(nil)
)

// An Elector is one master's node in the Raft cluster. It implements election.Elector and
// every optional interface of an elector but Restorable. Its methods are safe for concurrent use.
type Elector struct {
	cfg      Config
	terms    chan election.Term
	wake     chan struct{} // has a token when leadership may have changed
	fatal    chan error    // the first error that must end Run
	running  chan struct{} // closed once raft, nodeID and guard are set, or never will be
	stopping chan struct{} // closed when Run begins to end
	started  atomic.Bool
	version  string                              // of hashicorp/raft in this program
	openDisk func(path string) (logStore, error) // tests substitute a disk that hangs or fails

	mu      sync.Mutex
	leader  election.Peer
	changed chan struct{}

	// These fields are set before running is closed, and do not change afterwards.
	env       election.Env
	log       *slog.Logger
	nodeID    string
	raft      *hraft.Raft
	guard     *rollbackGuard
	transport *transport
	health    *followerHealth
	ownHello  hello // sent in probes

	stall     stall.Record
	flushes   stall.Flushes
	reloading sync.Mutex // serializes reloadConfig
	replacing sync.Mutex // held by Replace
	catchUp   catchUpGoal
	abstains  atomic.Bool // see empty_start.go
	gate      proposalGate

	spawnMu     sync.Mutex
	spawnClosed bool           // spawn starts no more goroutines
	spawned     sync.WaitGroup // goroutines that wait for the library or deliver a Term
}

// spawn runs f on a goroutine that the shutdown waits for. It reports false, and does not run f,
// once the shutdown has begun.
func (e *Elector) spawn(f func()) bool {
	e.spawnMu.Lock()
	defer e.spawnMu.Unlock()
	if !e.spawnClosed {
		e.spawned.Go(f)
	}
	return !e.spawnClosed
}

// New returns an elector, or an error that names the invalid field of cfg. It opens no file or
// socket and starts no goroutine; Run does.
func New(cfg Config) (*Elector, error) {
	cfg = plain.Clone(cfg)
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	build, _ := debug.ReadBuildInfo()
	return &Elector{
		cfg: cfg.withDefaults(), terms: make(chan election.Term), wake: make(chan struct{}, 1), fatal: make(chan error, 1),
		running: make(chan struct{}), stopping: make(chan struct{}), changed: make(chan struct{}), openDisk: openStore,
		version: linkedVersion(build),
	}, nil
}

// Terms implements election.Elector.
func (e *Elector) Terms() <-chan election.Term { return e.terms }

// Leader implements election.Elector.
func (e *Elector) Leader() (election.Peer, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.leader, e.leader.ID != ""
}

// LeaderChanged implements election.Elector.
func (e *Elector) LeaderChanged() <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.changed
}

// Self returns this master's id and address, for another master's Add, once Run knows them. Run
// generates the id of a new data directory.
func (e *Elector) Self(ctx context.Context) (election.Peer, error) {
	select {
	case <-e.running:
		if e.nodeID == "" {
			return election.Peer{}, election.ErrDeposed
		}
		return election.Peer{ID: e.nodeID, Address: e.env.Advertise}, nil
	case <-ctx.Done():
		return election.Peer{}, ctx.Err()
	}
}

func (e *Elector) setLeader(p election.Peer) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if p != e.leader {
		e.leader = p
		close(e.changed)
		e.changed = make(chan struct{})
	}
}

// signalChange makes the leader loop compare its Term with the library's state. It never blocks.
func (e *Elector) signalChange() {
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

// fail makes Run return err, unless an earlier error does. It never blocks.
func (e *Elector) fail(err error) {
	select {
	case e.fatal <- err:
	default:
	}
}

// A node holds the resources of one call of Run.
type node struct {
	dataDir    *election.Folder
	isNew      bool // this call has created the directory's identity
	disk       *watchedStore
	async      *asyncStore // wraps disk
	stream     *stream
	transport  *transport
	fsm        *fsm
	limitedLog hclog.Logger  // for lines that a loop may repeat
	dataLoss   bool          // entries may be lost and no reign has begun since; owned by Run's goroutine
	notify     chan bool     // the library's Config.NotifyCh
	termStored chan struct{} // has a token when a term was stored
	stop       chan struct{} // ends the goroutines in tasks
	tasks      sync.WaitGroup

	began time.Time // when the library started
	// crashedAfter is the last contact with a leader that crashed. Any later contact outdates it.
	crashedAfter atomic.Pointer[time.Time]
}

// Run implements election.Elector.
func (e *Elector) Run(ctx context.Context, env election.Env) error {
	if e.started.Swap(true) {
		return errors.New("raft: Run was called twice")
	}
	defer close(e.terms)
	if env.Listener != nil {
		defer env.Listener.Close()
	}
	e.env, e.log = env, env.Logger
	if e.log == nil {
		e.log = slog.New(slog.DiscardHandler)
	}
	n, err := e.open(ctx)
	if err != nil {
		close(e.running)
		close(e.stopping)
		if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
			return nil // it was stopped while it waited for its bootstrap peers
		}
		return err
	}
	close(e.running)
	return e.runUntilStopped(ctx, n)
}

// open locks and checks the data directory and starts the library. After an error nothing is left
// open.
func (e *Elector) open(ctx context.Context) (_ *node, err error) {
	if e.env.StateMachine == nil || e.env.Opening == nil {
		return nil, errors.New("raft: Env.StateMachine and Env.Opening are required")
	}
	if err := checkAddress("Env.Advertise", e.env.Advertise); err != nil {
		return nil, err
	}
	peers, err := bootstrapPeers(e.cfg.Bootstrap)
	if err != nil {
		return nil, err
	}
	if err := nodedir.CheckMaster(e.cfg.Dir); err != nil {
		return nil, fmt.Errorf("raft: %w", err)
	}
	if err := checkSeedComplete(e.cfg.Dir); err != nil {
		return nil, err
	}
	if err := checkFiles(e.cfg.Dir, e.cfg.Recover); err != nil {
		return nil, err
	}
	proposal, err := loadProposal(e.cfg.Dir)
	if err != nil {
		return nil, err
	}
	if proposal != nil {
		peers = proposal.peers
	}
	n := &node{isNew: datadir.IsNew(e.cfg.Dir), notify: make(chan bool, 16), termStored: make(chan struct{}, 1), stop: make(chan struct{})}
	want := election.Identity{Elector: "raft", Cluster: e.cfg.Cluster, Node: nodeID(e.cfg)}
	if n.isNew && len(peers) > 0 {
		// The list is checked before anything is written, or the directory would keep a node ID
		// that is not in it.
		self := slices.IndexFunc(peers, func(p election.Peer) bool { return p.Address == e.env.Advertise })
		if self < 0 || want.Node != "" && want.Node != peers[self].ID {
			return nil, notListedError(want.Node, e.env.Advertise)
		}
		want.Node = peers[self].ID
		if e.cfg.Meet && proposal == nil {
			if proposal, err = persistProposal(e.cfg.Dir, peers); err != nil {
				return nil, err
			}
		}
	}
	if n.dataDir, err = election.OpenFolder(e.cfg.Dir, want); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.dataDir.Close())
		}
	}()
	e.nodeID = n.dataDir.Identity.Node
	if e.guard, err = openGuard(n.dataDir.Dir); err != nil {
		return nil, err
	}
	store, err := e.openDisk(filepath.Join(n.dataDir.Dir, logFile))
	if err != nil {
		return nil, fmt.Errorf("raft: open log: %w", err)
	}
	n.disk = newWatchedStore(store, func(err error) { e.fail(fmt.Errorf("raft: the disk failed: %w", err)) }, func(term uint64) {
		e.guard.recordOwn(position{Term: term})
		select {
		case n.termStored <- struct{}{}:
		default:
		}
	})
	n.disk.flushes = &e.flushes
	if err = e.start(ctx, n, peers, proposal); err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return n, nil
}
