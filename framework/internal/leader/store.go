package leader

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer"
)

// retryRead is the delay before a read that was turned down is repeated.
const retryRead = 250 * time.Millisecond

// problemSource keeps the problem that Read reports apart from those of the framework.
const problemSource = "store"

// A Class says what a store's answer means for the leader.
type Class int

// The classes, the gravest last. After Busy, Full and Refused nothing was written, and the store
// takes further calls.
const (
	OK        Class = iota
	Busy            // the same call may succeed soon
	Full            // the same commit may succeed once entries are deleted
	Refused         // the call is too large or invalid
	Uncertain       // the store is fenced, closed or broken: its content is unknown, and the term must end
)

// Classify returns the class of an error of a store.
func Classify(err error) Class {
	var refusal *offer.Refusal
	switch {
	case err == nil:
		return OK
	case errors.Is(err, store.ErrBusy):
		return Busy
	case errors.Is(err, store.ErrFull):
		return Full
	case errors.Is(err, store.ErrTooLarge), errors.As(err, &refusal):
		return Refused
	}
	return Uncertain
}

// A clusterStore is a store.InCluster.
type clusterStore interface {
	Admit([]store.Change, func(uint64, error))
	Confirm(done func(error))
}

// DefaultFailoverTimeout returns the failover timeout for a framework that keeps its state in st. A
// store in the cluster ends with its framework, so no absence may end that.
func DefaultFailoverTimeout(st store.Store) time.Duration {
	if _, inCluster := st.(clusterStore); inCluster {
		return offer.NoFailoverTimeout
	}
	return framework.DefaultStandByFailoverTimeout
}

// Confirm checks that the instance that uses st still leads; one that was replaced while it was cut
// off or paused does not know it. Done receives nil if the instance led at some moment after the
// call, and is called like the store's other callbacks.
func Confirm(st store.Store, done func(error)) {
	if c, inCluster := st.(clusterStore); inCluster {
		c.Confirm(done)
		return
	}
	st.List(kvtable.UnusedKey, func(_ []store.Entry, err error) { done(err) })
}

// Read binds a store to a session and lists the entries of one or more prefixes. While the store
// is busy or refuses, it reports a problem and starts over, until the session ends. Done is a
// callback of the store. It receives one list for each prefix, or an error of class Uncertain.
func Read(s *framework.Session, st store.Store, log *slog.Logger, prefixes []string, done func([][]store.Entry, error)) {
	store.Bind(st, s)
	st = Guard(s, st)
	warned := false
	var listed func([][]store.Entry, error)
	listed = func(lists [][]store.Entry, err error) {
		if class := Classify(err); class == OK || class == Uncertain {
			_ = s.SetProblems(problemSource, nil) // it fails only once the session has ended
			done(lists, err)
			return
		}
		if !warned {
			warned = true
			log.Warn("failed to read the store; retrying", "err", err)
			_ = s.SetProblems(problemSource, []offer.Problem{unreadableProblem(s, err)})
		}
		s.After(retryRead, func(context.Context, *framework.Session) error {
			listAll(st, prefixes, listed)
			return nil
		})
	}
	listAll(st, prefixes, listed)
}

func unreadableProblem(s *framework.Session, err error) offer.Problem {
	return offer.Problem{
		Code:     "store-unreadable",
		Severity: offer.SeverityWarning,
		Kind:     "framework",
		Subject:  string(s.ID()),
		Since:    s.Now(),
		Message:  "cannot read its store, and launches nothing until it can: " + err.Error(),
		Advice:   "It keeps trying. Check the masters' disks and logs.",
	}
}

// listAll reports the error of the gravest class. It needs no lock, because a store answers one
// call at a time and in order.
func listAll(st store.Store, prefixes []string, done func([][]store.Entry, error)) {
	var lists [][]store.Entry
	var failed error
	for _, prefix := range prefixes {
		st.List(prefix, func(entries []store.Entry, err error) {
			lists = append(lists, entries)
			if Classify(err) > Classify(failed) {
				failed = err
			}
			if len(lists) == len(prefixes) {
				done(lists, failed)
			}
		})
	}
}
