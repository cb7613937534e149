package electiontest

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A leaseStore is a database with a lease and a log. Unlike the hub's, its electors learn of a new
// leader only when they next look, so they depend on fencing. They break the promise named by fault.
type leaseStore struct {
	fault string

	mu      sync.Mutex
	log     []hubEntry
	holder  *leaseTerm
	expires time.Time
	members []election.Member
}

type leaseElector struct {
	s       *leaseStore
	address string
	terms   chan election.Term
	ran     atomic.Bool
}

type leaseTerm struct {
	e     *leaseElector
	reign uint64
	ended chan struct{}
	end   func()
}

const leaseTTL = 150 * time.Millisecond

func openLease(fault string) func(*testing.T) func(string) election.Elector {
	return func(*testing.T) func(string) election.Elector {
		s := &leaseStore{fault: fault}
		return func(address string) election.Elector {
			return &leaseElector{s: s, address: address, terms: make(chan election.Term, 1000)}
		}
	}
}

func (e *leaseElector) Terms() <-chan election.Term { return e.terms }

func (e *leaseElector) LeaderChanged() <-chan struct{} {
	changed := make(chan struct{})
	if e.s.fault != "never signals" {
		close(changed) // a needless signal is allowed
	}
	return changed
}

func (e *leaseElector) Leader() (election.Peer, bool) {
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	t := e.s.holder
	if t == nil || e.s.fault == "only the leader knows" && t.e != e {
		return election.Peer{}, false
	}
	return election.Peer{ID: t.e.address, Address: t.e.address}, true
}

func (e *leaseElector) Run(ctx context.Context, env election.Env) (err error) {
	if e.ran.Swap(true) {
		return errors.New("lease: Run was called twice")
	}
	defer close(e.terms)
	s := e.s
	s.mu.Lock()
	s.members = append(s.members, election.Member{Peer: election.Peer{Address: e.address}, Level: env.Level})
	s.mu.Unlock()
	var t *leaseTerm
	for applied, last := 0, false; !last; <-time.After(time.Millisecond) {
		last = ctx.Err() != nil || err != nil
		if last && t != nil {
			_ = t.Resign(ctx)
		} else if !last {
			t = e.hold(t, env)
		}
		s.mu.Lock()
		fresh := s.log[applied:]
		s.mu.Unlock()
		for _, entry := range fresh {
			applied++
			if failed := e.apply(env.StateMachine, uint64(applied), entry); s.fault != "ignores errors" {
				err = errors.Join(err, failed)
			}
		}
	}
	return err
}

// hold renews the lease, ends a term that has lost it, or takes a lease that is free.
func (e *leaseElector) hold(t *leaseTerm, env election.Env) *leaseTerm {
	s := e.s
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case t != nil && s.holder != t:
		t.end()
		s.mu.Unlock()
		<-time.After(10 * time.Millisecond) // others first
		s.mu.Lock()
		return nil
	case t == nil && s.holder != nil && time.Now().Before(s.expires):
		return nil
	case t == nil:
		t = &leaseTerm{e: e, ended: make(chan struct{})}
		t.end = sync.OnceFunc(func() { close(t.ended) })
		s.holder = t
		s.log = append(s.log, hubEntry{data: env.Opening(), lease: t})
	}
	s.expires = time.Now().Add(leaseTTL)
	return t
}

func (e *leaseElector) apply(m election.StateMachine, index uint64, entry hubEntry) error {
	own := entry.lease.e == e
	if own && entry.done == nil && e.s.fault == "announces early" {
		entry.lease.reign = m.(*machine).epoch() + 1
		e.terms <- entry.lease
		<-time.After(leaseTTL / 2)
	}
	if e.s.fault == "snapshots meanwhile" && string(entry.data) == pauseEntry {
		time.AfterFunc(leaseTTL/2, func() { _, _ = m.Snapshot() })
	}
	result, err := m.Apply(index, entry.data)
	switch {
	case own && entry.done != nil && err != nil:
		entry.done(0, nil, election.ErrUnknown)
	case own && entry.done != nil:
		entry.done(index, result, nil)
	case own && err == nil && entry.lease.reign == 0:
		entry.lease.reign = result.(uint64)
		e.terms <- entry.lease
	}
	return err
}

func (e *leaseElector) Members(context.Context) ([]election.Member, error) {
	leader, _ := e.Leader()
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	members := slices.Clone(e.s.members)
	for i := range members {
		members[i].Leader = members[i].Address == leader.Address
		if e.s.fault == "one level for all" {
			members[i].Level = e.s.members[0].Level
		}
	}
	return members, nil
}

func (e *leaseElector) Add(context.Context, election.Peer) error { return errors.ErrUnsupported }
func (e *leaseElector) Remove(context.Context, string) error     { return errors.ErrUnsupported }

func (t *leaseTerm) Reign() uint64         { return t.reign }
func (t *leaseTerm) Done() <-chan struct{} { return t.ended }

func (t *leaseTerm) Propose(entry []byte, done func(uint64, any, error)) {
	s := t.e.s
	if len(entry) > election.MaxEntry && s.fault == "calls done itself" {
		done(0, nil, election.ErrTooLarge)
		return
	}
	if s.fault == "stores text" {
		entry = bytes.ToValidUTF8(entry, []byte("?"))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case len(entry) > election.MaxEntry:
		go done(0, nil, election.ErrTooLarge)
	case reign{Term: t}.over(), s.holder != t && s.fault != "no fencing":
		go done(0, nil, election.ErrDeposed)
	default:
		s.log = append(s.log, hubEntry{data: entry, lease: t, done: done})
	}
}

func (t *leaseTerm) Resign(context.Context) error {
	t.e.s.mu.Lock()
	defer t.e.s.mu.Unlock()
	if t.e.s.holder == t {
		t.e.s.holder = nil
	}
	t.end()
	return nil
}

func checkNamed(t *testing.T, part string) check {
	i := slices.IndexFunc(checks, func(k check) bool { return strings.Contains(k.name, part) })
	require.GreaterOrEqual(t, i, 0, part)
	return checks[i]
}

// Each broken elector fails with nothing but what Of provides, in a check that the sound one passes.
// Time is simulated, because a fault may stay hidden if a lease expires at the wrong moment.
func TestOf_BankOfLeases(t *testing.T) {
	t.Parallel()
	for _, wrong := range []struct{ fault, check, says string }{
		{"no fencing", "replaced unawares", `"stale in \d+" was committed in reign`},
		{"snapshots meanwhile", "replaced unawares", "from two goroutines at once"},
		{"stores text", "any bytes", "do not agree"},
		{"calls done itself", "neither blocks", "the return of Propose while done is blocked did not come about"},
		{"ignores errors", "error of Apply", "Run goes on"},
		{"only the leader knows", "knows the leader", "not every master names the leader"},
		{"never signals", "knows the leader", "LeaderChanged after Leader had changed did not come about"},
		{"announces early", "any bytes", "announced before its opening entry was applied"},
		{"one level for all", "feature levels", "does not list each master with its Env.Level"},
	} {
		t.Run(wrong.fault, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				k := checkNamed(t, wrong.check)
				failure, _ := k.try(t, Of(3, openLease("none"))(t), patience)
				require.Empty(t, failure)
				wait := 2 * time.Second
				if strings.Contains(k.name, "unawares") { // it must not give up on the takeover
					wait = patience
				}
				failure, _ = k.try(t, Of(3, openLease(wrong.fault))(t), wait)
				require.Regexp(t, wrong.says, failure)
			})
		})
	}
}

// The hub never replaces a leader that hangs, so nothing shows whether it fences.
func TestOf_NamesWhatItDidNotCheck(t *testing.T) {
	testenv.Integration(t) // the checks have limits in real time
	t.Parallel()
	k := checkNamed(t, "replaced unawares")
	failure, unchecked := k.try(t, Of(3, openLease("none"))(t), patience)
	require.Empty(t, failure)
	require.Equal(t, []string{"network partitions: set Master.Cut and Master.Heal"}, unchecked)

	failure, unchecked = k.try(t, Of(3, open("none"))(t), 12*time.Second)
	require.Empty(t, failure)
	require.Contains(t, unchecked[1], "fencing: no master took over")
}
