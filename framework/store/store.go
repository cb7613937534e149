package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// The limits of a store.
const (
	MaxKey     = 512       // bytes of a key
	MaxChanges = 4096      // changes of a commit
	MaxCommit  = 4 << 20   // bytes of a commit: of the keys and values of its changes
	MaxStore   = 256 << 20 // bytes of a store: of keys and values, and 64 for each entry. A cluster may have another limit; see master.Config.MaxStore
)

// The limits are literals for go doc. This compiles only while they equal their sources.
const (
	_ = uint(MaxKey-kvtable.MaxKey) + uint(kvtable.MaxKey-MaxKey)
	_ = uint(MaxChanges-kvtable.MaxChanges) + uint(kvtable.MaxChanges-MaxChanges)
	_ = uint(MaxCommit-kvtable.MaxCommit) + uint(kvtable.MaxCommit-MaxCommit)
)

// An Entry is a key with its value and the revision of the commit that wrote it.
type Entry = keyvalue.Entry

// A Change sets or deletes one key, under a condition or none.
type Change = keyvalue.Change

// A Condition is what a commit requires of a key: Any, Absent or At(revision).
type Condition = keyvalue.Condition

const (
	// Any is always met.
	Any = keyvalue.Any
	// Absent is met if the key does not exist.
	Absent = keyvalue.Absent
)

// At is met if the key has this revision. At(0) is Absent, because Get reports revision 0 for a
// missing key.
func At(revision uint64) Condition { return kvtable.At(revision) }

// A Store keeps a framework's own state. It is linearizable: a commit takes effect atomically
// between its call and its done, and every later read sees it.
//
// Its methods do not block and are safe for concurrent use. They call done exactly once, in the
// order of the calls, on one of the store's goroutines. No two callbacks run at the same time. A
// callback may call the Store, but must not block.
type Store interface {
	// Commit applies all changes or none. Done receives the commit's revision once it is durable, or
	// an error: a *Conflict, ErrTooLarge, ErrFull, ErrBusy, ErrFenced, ErrClosed, or a refusal of
	// invalid changes. The stores of this package copy the changes; another may keep them.
	Commit(changes []Change, done func(revision uint64, err error))
	// List reads the entries whose keys begin with prefix, sorted by key, as of one moment after the
	// call. Done may keep the slice.
	List(prefix string, done func(entries []Entry, err error))
	// Watch reports each later commit that touches keys with this prefix, in order, with its changes
	// to those keys. Told is called before the commit's own done and before the done of any List
	// that sees the commit, so a List and the reports after it give the full state. Stop ends the
	// watch; from a callback it does so immediately.
	Watch(prefix string, told func(revision uint64, changes []Change)) (stop func())
}

// The errors of a store, besides *Conflict. The commit was not applied, except that after ErrFenced
// and ErrClosed it may have been.
var (
	// ErrTooLarge is a commit with more than MaxChanges changes or MaxCommit bytes.
	ErrTooLarge = fmt.Errorf("store: a commit has at most %d changes and %d bytes", MaxChanges, MaxCommit)
	// ErrFull means that the commit would exceed the store's size limit.
	ErrFull = hosted.Mark(hosted.StoreFails, errors.New("store: "+phrase.StoreFull.String()))
	// ErrBusy means that too many commits are waiting to be written.
	ErrBusy = hosted.Mark(hosted.StoreFails, errors.New("store: too many commits are waiting; retry when some have completed"))
	// ErrFenced means that another instance of the framework has taken over.
	ErrFenced = errors.New("store: another instance of the framework leads")
	// ErrClosed means that the store was closed or its session ended, before or during the call.
	ErrClosed = errors.New("store: the store is closed")
)

// A Conflict names the condition that a commit did not meet. The commit was not applied.
type Conflict struct {
	Key      string
	Revision uint64 // that the key has; 0 if it is not there
}

// Error implements error.
func (c *Conflict) Error() string {
	if c.Revision == 0 {
		return fmt.Sprintf("store: key %.80q does not exist", c.Key)
	}
	return fmt.Sprintf("store: key %.80q has revision %d", c.Key, c.Revision)
}

// refusals are the errors for what a store refuses.
var refusals = map[offer.Reason]error{
	offer.ReasonTooLarge:            ErrTooLarge,
	offer.ReasonLimitReached:        ErrFull,
	offer.ReasonRegistryUnavailable: ErrBusy,
	offer.ReasonFrameworkConflict:   ErrFenced,
	offer.ReasonShuttingDown:        ErrClosed,
}

func refusal(r offer.Reason) error {
	if err := refusals[r]; err != nil || r == offer.ReasonNone {
		return err
	}
	return offer.Refuse(r, "store: the call was refused")
}

// failure is why a commit was not made; nil if it was. Bad is what was wrong with it from the start.
func failure(o kvtable.Outcome, bad *offer.Refusal) error {
	switch {
	case o.Revision != 0:
		return nil
	case o.Reason == offer.ReasonConditionFailed:
		return &Conflict{Key: o.Key, Revision: o.Has}
	case bad != nil && o.Reason == offer.ReasonInvalidField:
		return bad
	}
	return refusal(o.Reason)
}

// Bind connects a store to a session. Call it in the Subscribed handler, before using the store. An
// InCluster store starts to work then, a file records which framework it belongs to, and a Memory
// store calls back as a handler, in virtual time in a simulated cluster. A program that uses a File
// with Run need not call it.
func Bind(s Store, session *framework.Session) {
	if b, is := s.(interface{ bind(*framework.Session) }); is {
		b.bind(session)
	}
}

// Serve is [Run] for an instance with Config.StandBy: when another instance has taken over, it stands
// by again in a new session. Ended, if not nil, is called after each session, so that the scheduler
// can forget what it knew as the leader. Serve returns nil when ctx ends.
func Serve(ctx context.Context, s Store, cfg framework.Config, scheduler framework.Scheduler, ended func()) error {
	for {
		err := Run(ctx, s, cfg, scheduler, nil)
		if ended != nil {
			ended()
		}
		replaced := errors.Is(err, &offer.Refusal{Reason: offer.ReasonFrameworkConflict}) || errors.Is(err, ErrFenced)
		switch {
		case ctx.Err() != nil:
			return nil
		case !cfg.StandBy || !replaced:
			return err
		case cfg.Logger != nil:
			cfg.Logger.Info("another instance has taken over; standing by", "framework", cfg.Name)
		}
	}
}

// Run runs a session as framework.Run does, for the framework that s belongs to. A program that
// restarts with its File therefore finds its tasks again. The file records the framework's ID with
// the first commit after the subscription. A Config with ID or StandBy identifies the framework by
// itself. If the failover timeout has passed meanwhile, a new framework replaces the old one. Made,
// if not nil, receives each session before it runs.
func Run(ctx context.Context, s Store, cfg framework.Config, scheduler framework.Scheduler, made func(*framework.Session)) error {
	if _, is := s.(*cluster); is && cfg.FailoverTimeout == 0 {
		cfg.FailoverTimeout = offer.NoFailoverTimeout // the store ends with its framework
	}
	kept := false
	file, is := s.(*File)
	if is && cfg.ID == "" && !cfg.StandBy {
		cfg.ID = file.owner()
		kept = cfg.ID != ""
	}
	for {
		session, err := framework.New(cfg, scheduler)
		if err != nil {
			return err
		}
		if is {
			file.bind(session)
		}
		if made != nil {
			made(session)
		}
		err = session.Run(ctx)
		select {
		case <-session.Ready(): // what has ended since is the user's to know
			return err
		default:
		}
		if !kept || !errors.Is(err, &offer.Refusal{Reason: offer.ReasonFrameworkCompleted}) {
			return err
		}
		cfg.ID, kept = "", false
	}
}
