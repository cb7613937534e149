package election

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/meros-project/meros/internal/storage/integrity"
	"github.com/meros-project/meros/offer"
)

// Errors that Propose passes to done, and that Run returns.
var (
	// ErrDeposed means that the entry was not committed: this master was not the leader, or lost the
	// leadership before the entry was in its log.
	ErrDeposed = errors.New("election: deposed: the entry was not committed")
	// ErrUnknown means that the leadership was lost while the entry was in flight, so it may or may
	// not be committed. Propose it again in a later Term, with the same idempotency key.
	ErrUnknown = errors.New("election: unknown outcome: leadership was lost while the entry was in flight")
	// ErrTooLarge means that the entry is longer than MaxEntry.
	ErrTooLarge = errors.New("election: entry is longer than the limit of 131072 bytes")
	// ErrDiskStalled is returned by Run when an append or a flush of the log takes too long, ten
	// minutes by default, or holds up a shutdown. The goroutine that is stuck in the system call
	// outlives Run.
	ErrDiskStalled = errors.New("election: the disk is not responding")
	// ErrDamaged is wrapped by the error of Run when a file in the data directory does not hold what
	// was written to it. The error names the file.
	ErrDamaged = integrity.ErrDamaged
)

// MaxEntry is the size of the largest log entry, in bytes. Callers split larger values into chunks.
const MaxEntry = 128 << 10

// A Peer is a master's identity and address.
type Peer struct {
	ID      string // unique in the cluster; chosen at the first start and kept in the data directory
	Address string // host:port
}

// A StateMachine is the replicated state, to which every master applies the committed entries. Its
// methods are called from one goroutine at a time.
type StateMachine interface {
	// Apply applies one committed entry. It must be deterministic and must not keep entry. On the
	// master that proposed the entry, result is passed to the proposer's done. An error is fatal,
	// and is meant for entries that this program does not understand: Run returns it with the index.
	Apply(index uint64, entry []byte) (result any, err error)
	// Snapshot captures the current state without copying all of it. The result is written out
	// concurrently with later calls of Apply.
	Snapshot() (Snapshot, error)
	// Restore replaces the state with a snapshot. An error leaves the state unchanged, and is fatal.
	Restore(r io.Reader) error
}

// A Snapshot is a point-in-time copy of a StateMachine.
type Snapshot interface {
	WriteTo(w io.Writer) (int64, error)
	Release() // called once, when the snapshot is no longer needed
}

// Env is what an Elector gets from the master that runs it.
type Env struct {
	// StateMachine receives the committed entries. Required.
	StateMachine StateMachine
	// Opening returns the entry that opens a leader epoch (reign). The elector proposes it each time
	// this master is elected, before it announces the Term. Applying it must return the epoch as a
	// uint64. Required.
	Opening func() []byte
	// AfterLoss replaces Opening for the first epoch after committed entries may have been lost, as
	// after a restore from a backup or the loss of a quorum. Its entry advances all counters, so
	// that no id is issued twice. An elector that cannot detect such a loss never calls it. Defaults
	// to Opening.
	AfterLoss func() []byte
	// Identity returns the cluster's random id from the applied state, at most 256 bytes, or ""
	// before it has one. Masters that have never met recognize each other by it. It is called from
	// any goroutine and must not block. Defaults to none: a master then accepts only those in its
	// configuration.
	Identity func() string
	// Level is the highest feature level of entries and snapshots that this master can read. Masters
	// exchange it; see Member. Defaults to 0: unknown.
	Level uint32
	// Needs returns the feature level of the log. A master with a lower Level is not added. It is
	// called from any goroutine and must not block. Defaults to none.
	Needs func() uint32
	// Advertise is the host:port at which masters, slaves and frameworks reach this master.
	// Required.
	Advertise string
	// Listener accepts the other masters' connections to this elector, already separated from the
	// port's other traffic and, with TLS, authenticated. The elector closes it when Run returns. Nil
	// if the elector needs none.
	Listener net.Listener
	// Dial opens such a connection to another master. Nil if the elector needs none.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Secure says that the cluster uses TLS. An elector that keeps the log in another system should then
	// refuse to create a log that any client of that system can read. Defaults to false.
	Secure bool
	// Logger defaults to none.
	Logger *slog.Logger
}

// An Elector elects one leader among the masters and keeps the replicated log. Its methods are safe
// for concurrent use.
type Elector interface {
	// Run takes part in elections until ctx ends or a fatal error occurs. When ctx ends, it hands
	// the leadership over if it can, and returns nil. It returns after its last goroutine; see
	// ErrDiskStalled. Committed entries reach every master in the same order. Run may be called
	// once.
	Run(ctx context.Context, env Env) error
	// Terms yields a Term each time this master becomes the leader, after its opening entry is
	// applied here. A Term that ends before it is received is dropped. The channel is closed when
	// Run returns.
	Terms() <-chan Term
	// Leader returns the leader, as far as this master knows.
	Leader() (Peer, bool)
	// LeaderChanged returns a channel that is closed when the result of Leader next changes.
	LeaderChanged() <-chan struct{}
}

// A Term is one period of this master's leadership. Once it has ended, it never resumes.
type Term interface {
	// Reign is the leader epoch, a fencing token. It rises by at least one from leader to leader.
	Reign() uint64
	// Propose appends entry to the log. It does not block and keeps the order of calls. done is called exactly once, from another
	// goroutine: with the result of Apply, or with ErrDeposed, ErrUnknown or ErrTooLarge. The elector owns entry from then on.
	Propose(entry []byte, done func(index uint64, result any, err error))
	// Done is closed when the term has ended.
	Done() <-chan struct{}
	// Resign ends the term and, if it can, hands the leadership to another master. It returns when
	// the term has ended.
	Resign(ctx context.Context) error
}

// A Detector finds the leader for slaves and frameworks.
type Detector interface {
	// Detect returns the leader as soon as it differs from previous (the zero Peer at first), or ctx's error.
	Detect(ctx context.Context, previous Peer) (Peer, error)
}

// Hearsay is implemented by detectors whose information is not authoritative, such as gossip. Slaves
// and frameworks ask the masters that it lists, in turn, until one knows the leader.
type Hearsay interface {
	Detector
	// Masters returns the host:port addresses of the nodes that claim to be masters. It does not
	// block.
	Masters() []string
}

// A Member is one master in an elector's configuration.
type Member struct {
	Peer
	Voter  bool // counts in elections and for commits
	Leader bool // as far as the answering master knows
	// Level is the Env.Level that the member last reported to the leader; 0 if it is unknown.
	Level uint32
	// Unresponsive is true if the member has not answered the leader's recent calls, so that it does not
	// follow the log. Only the leader reports it, and not every elector does.
	Unresponsive bool
}

// Membership is implemented by electors whose set of masters can change at run time, and by those
// that report Member.Level. Without it, the masters report their feature levels to the leader themselves,
// and the log remembers those of up to 64 masters.
// All methods but Members return ErrDeposed except on the leader. One change is made at a time.
type Membership interface {
	// Members lists the masters, as far as this one knows.
	Members(ctx context.Context) ([]Member, error)
	// Add makes the master with this id a voter, or gives it a new address.
	Add(ctx context.Context, p Peer) error
	// Remove removes a master. It fails for an unknown master, for the last voter, and if too few
	// reachable voters would be left to elect a leader: remove unreachable masters first.
	Remove(ctx context.Context, id string) error
}

// NonVoters is implemented by electors whose masters can follow the log without a vote, as remote
// replicas or while they catch up; see Membership.Add.
type NonVoters interface {
	Membership
	// AddNonVoter adds a master without a vote. It returns ErrDeposed except on the leader. It fails
	// for a voter, and for an id or address of another master.
	AddNonVoter(ctx context.Context, p Peer) error
}

// Replacer is implemented by electors that can replace a master that has lost its data directory.
// Without it, the leader calls Add when such a master asks to join.
type Replacer interface {
	// Replace is Membership.Add for a master that may run with a new ID at a member's address, and
	// removes that member. expected has the addresses that should all vote, if the caller knows
	// them. It may be repeated.
	Replace(ctx context.Context, p Peer, expected []string) error
}

// ReadinessReporter is implemented by electors whose masters must catch up before they count
// towards the quorum. A master's GET /ready fails while Ready returns false.
type ReadinessReporter interface {
	// Ready reports whether a rolling restart may go on to the next master.
	Ready(ctx context.Context) bool
}

// ProblemReporter is implemented by electors that add to the cluster's list of problems.
type ProblemReporter interface {
	// Problems returns this master's current problems, such as a stalled disk, in a slice that the
	// caller may change. It must not wait for the disk or the network.
	Problems() []offer.Problem
}

// SnapshotLimiter is implemented by electors that can carry large snapshots. Only with such an
// elector do the default limits of the frameworks' stores rise with the masters' disks and memory.
type SnapshotLimiter interface {
	// MaxSnapshot returns the size of the largest snapshot, in bytes. The master may call it before Run.
	MaxSnapshot() int64
}

// Transferer is implemented by electors that can hand leadership to a named master.
type Transferer interface {
	// Transfer makes the master with this id the leader. It must be called on the leader and returns ErrDeposed elsewhere.
	Transfer(ctx context.Context, id string) error
}

// Snapshotter is implemented by electors that keep snapshots and can take one on demand.
type Snapshotter interface {
	// TakeSnapshot returns when a snapshot of everything applied so far is stored. If only the
	// leader takes snapshots, other masters return ErrDeposed.
	TakeSnapshot(ctx context.Context) error
}

// Restorable is implemented by electors that keep the log outside the masters' directories, so that
// meros.Restore can write a backup there. Both methods work without Run, and do not use up its one call.
type Restorable interface {
	// HasCluster reports whether the log has a seed or an entry. While it has neither and the place
	// for backups holds one, a node waits for a restore instead of founding an empty cluster.
	HasCluster(ctx context.Context) (bool, error)
	// Seed begins an empty log with a state, which may be far larger than MaxEntry. Each later Run
	// gives it to StateMachine.Restore first, and numbers entries above index, which is positive.
	// Seed fails if there is a cluster. It takes effect wholly or not at all, and may be repeated
	// after an error. The caller releases state.
	Seed(ctx context.Context, index uint64, state Snapshot) error
}

// Saved is the header of a snapshot file. The format is the same for every elector, so a cluster can
// move from one to another.
type Saved struct {
	Cluster   string    `json:"cluster"`    // the cluster's name
	ClusterID string    `json:"cluster_id"` // its identity, which slaves and frameworks remember
	Reign     uint64    `json:"reign"`      // the leader epoch in which it was saved
	Index     uint64    `json:"index"`      // of the last entry that it covers
	Taken     time.Time `json:"taken"`
}
