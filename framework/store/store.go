package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// What a store takes at most.
const (
	MaxKey     = keyvalue.MaxKey     // bytes of a key
	MaxChanges = keyvalue.MaxChanges // changes of a commit
	MaxCommit  = keyvalue.MaxCommit  // bytes of a commit: of the keys and values of its changes
	MaxStore   = 256 << 20           // bytes of a store: of keys and values, and 64 for each entry. A cluster's operators may set another limit for theirs
)

// An Entry is a key with its value and the revision of the commit that wrote it.
type Entry = keyvalue.Entry

// A Change sets or deletes one key, under a condition or none.
type Change = keyvalue.Change

// A Condition says what a key must have before a commit: Any, Absent, or At(revision).
type Condition = keyvalue.Condition

const (
	// Any is met whatever the key has.
	Any = keyvalue.Any
	// Absent is met while the key is not there.
	Absent = keyvalue.Absent
)

// At is met while the key has an entry of that revision. At(0) is Absent: it is what Get tells of a key that is not there.
func At(revision uint64) Condition { return keyvalue.At(revision) }

// A Store keeps a framework's own state. It is linearizable: a commit takes place as a whole at one moment between its call and its done, and
// whoever reads afterwards sees it.
//
// Its methods do not block, are safe for concurrent use, and call done exactly once, in the order of the calls, on a goroutine of the store's (in
// a simulated cluster the one there is). No two callbacks run at the same time. They must not block; they may call the Store.
type Store interface {
	// Commit makes all changes or none. Done gets the commit's revision once they are durable, or the error: a *Conflict, ErrTooLarge, ErrFull,
	// ErrBusy, ErrFenced, ErrClosed, or a refusal that names what is wrong with the changes. The store may keep the slice.
	Commit(changes []Change, done func(revision uint64, err error))
	// List reads the entries whose keys begin with prefix, in the order of keys, all as of one moment that is not before the call. Done may
	// keep the slice.
	List(prefix string, done func(entries []Entry, err error))
	// Watch tells the commits that touch keys beginning with prefix from now on, in order, each with its changes of such keys. Told is
	// called before the commit's own done, and before the done of any List that sees it, so that a List and what was told after it add up. Stop ends
	// it; called by a callback, it does so at once.
	Watch(prefix string, told func(revision uint64, changes []Change)) (stop func())
}

// What done gets beside *Conflict. Nothing of the commit was made, but after ErrFenced and ErrClosed it may have been.
var (
	// ErrTooLarge is a commit with more than MaxChanges changes or MaxCommit bytes.
	ErrTooLarge = fmt.Errorf("store: a commit has at most %d changes and %d bytes", MaxChanges, MaxCommit)
	// ErrFull is a commit after which the store would have more than it may.
	ErrFull = errors.New("store: it is full: delete something first")
	// ErrBusy is a commit that came while too much waited to be made durable.
	ErrBusy = errors.New("store: too much waits to be written: go on when some of it is done")
	// ErrFenced is a call of an instance that does not lead any more: another one has taken over.
	ErrFenced = errors.New("store: another instance of the framework leads")
	// ErrClosed is a call after Close or after the end of the session, or one whose answer that has cut off.
	ErrClosed = errors.New("store: it is closed")
)

// A Conflict says which condition of a commit was not met. Nothing of the commit was made.
type Conflict struct {
	Key      string
	Revision uint64 // that the key has; 0 if it is not there
}

// Error implements error.
func (c *Conflict) Error() string {
	if c.Revision == 0 {
		return fmt.Sprintf("store: key %.80q is not there", c.Key)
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
func failure(o keyvalue.Outcome, bad *offer.Refusal) error {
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

// Bind tells a store which session it serves. A program that was given a Store calls it whenever it is subscribed, before it uses it: a store InCluster
// begins to work then, a file notes whose state it has, and a Memory calls back as the session's handlers are called, in virtual time in a simulated
// cluster. A program that has a File of its own and uses Run need not.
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

// Run runs a session as framework.Run does, of the framework whose state s has: a program that is started again with the file that it had finds its tasks
// again, too. The file learns whose state it has with the first commit after the subscription. That is so with every Config without an ID and without
// StandBy, which have ways of their own. A framework whose failover timeout was over meanwhile is no more, and a new one takes its place. Made, if it is
// not nil, is told each session before it runs.
func Run(ctx context.Context, s Store, cfg framework.Config, scheduler framework.Scheduler, made func(*framework.Session)) error {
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
