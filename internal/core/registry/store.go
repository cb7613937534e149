package registry

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// MaxStoreCall bounds one CommitStore, so that it fits a log entry. It counts keys and values, plus
// changeOverhead for each change and each commit. Like the other limits, it is part of the meaning
// of the log.
const (
	MaxStoreCall   = 96 << 10
	changeOverhead = 32
	storePage      = 512 << 10             // the approximate size of one ReadStore's answer
	maxStaged      = kvtable.MaxCommit * 2 // bytes of the parts of one commit, counted likewise
)

// LeadFramework makes an instance the framework's leader. From then on the store refuses the calls
// of every other instance, including calls in flight.
type LeadFramework struct {
	ID       offer.FrameworkID
	Instance offer.UUID
}

// CommitStore changes a framework's store. If the framework has no leading instance on record, the
// caller becomes it.
//
// Seq increases with each call of an instance. A repeat of the latest call changes nothing and gets
// the same result. A commit that is too large for one call comes in parts, each with its own Seq
// and one element in Commits. Part counts from zero, and Last marks the final one. A value
// continues in the next part's first change if that has the same key.
type CommitStore struct {
	Framework    offer.FrameworkID
	Instance     offer.UUID
	Seq          uint64
	Part         uint32
	Last         bool
	Commits      [][]keyvalue.Change
	Limit, Total int64 // the proposer's limits on the bytes of this store and of all stores
}

// ReadStore reads a page of a framework's store. It goes through the log, which makes it
// linearizable and keeps the store inside the registry.
type ReadStore struct {
	Framework offer.FrameworkID
	Instance  offer.UUID
	Prefix    string
	From      kvtable.Place
	One       bool // only the entry whose key is Prefix
}

// A StoreResult is the result of CommitStore or ReadStore. It is immutable.
type StoreResult struct {
	Outcomes []kvtable.Outcome // one for each commit; none for a part that is not the last
	Entries  []keyvalue.Entry
	Next     kvtable.Place // where the next page begins; zero after the last page
}

// OpKind implements Op, here and below.
func (*LeadFramework) OpKind() OpKind { return OpLeadFramework }
func (*CommitStore) OpKind() OpKind   { return OpCommitStore }
func (*ReadStore) OpKind() OpKind     { return OpReadStore }

// A store holds a framework's entries, and the outcome of its last call for a repeat of that call.
type store struct {
	table       kvtable.Table
	seq         uint64 // of the last call
	outcomes    []kvtable.Outcome
	staged      [][]keyvalue.Change // the parts of an incomplete commit
	stagedBytes int64
	views       uint64 // State.views at its creation; once that grows, a view shares it
}

func (st *store) bytes() int64 { return st.table.Bytes() + st.stagedBytes }

// mutableStore returns a framework's store for writing, and copies it first if a view shares it.
func (s *State) mutableStore(n uint64) *store {
	st, ok := s.stores.Get(n)
	switch {
	case !ok:
		st = &store{table: *kvtable.New(s.backing), views: s.views}
	case st.views == s.views:
		return st
	default:
		next := *st
		next.table, next.views = *st.table.Copy(), s.views
		st = &next
	}
	s.stores.Set(n, st)
	return st
}

func (s *State) dropStore(n uint64) {
	if st, ok := s.stores.Delete(n); ok {
		s.storeBytes -= st.bytes()
		st.table.Release()
	}
}

func (s *State) leadFramework(op *LeadFramework) *offer.Refusal {
	n, r, bad := s.findFramework(op.ID)
	if bad != nil {
		return bad
	}
	if r.Instance == op.Instance {
		return nil
	}
	next := *r
	next.Instance = op.Instance
	s.frameworks.Set(n, &next)
	if _, ok := s.stores.Get(n); ok {
		st := s.mutableStore(n)
		s.unstage(st)
		st.seq, st.outcomes = 0, nil
	}
	return nil
}

// fenceInstance refuses an instance that does not lead its framework, and otherwise returns the
// framework's number. The first caller becomes the leader of a framework that has none.
func (s *State) fenceInstance(id offer.FrameworkID, instance offer.UUID) (uint64, *offer.Refusal) {
	n, r, bad := s.findFramework(id)
	switch {
	case bad != nil:
		return 0, bad
	case instance.IsZero():
		return 0, refuse(offer.ReasonInvalidField, "store: the session must have a nonce")
	case r.Instance.IsZero():
		next := *r
		next.Instance = instance
		s.frameworks.Set(n, &next)
	case r.Instance != instance:
		return 0, refuse(offer.ReasonFrameworkConflict, "store: another instance of framework %s leads", id)
	}
	return n, nil
}

// ValidateCommitStore checks the form of a call, and that it fits a log entry.
func ValidateCommitStore(op *CommitStore) *offer.Refusal {
	if op.Seq == 0 || len(op.Commits) == 0 {
		return refuse(offer.ReasonInvalidField, "store: a call must have a number and a commit")
	}
	if parts := op.Part > 0 || !op.Last; parts && len(op.Commits) != 1 {
		return refuse(offer.ReasonInvalidField, "store: a part must have one commit, not %d", len(op.Commits))
	}
	if size := storeCallBytes(op.Commits); size > MaxStoreCall {
		return refuse(offer.ReasonTooLarge, "store: a call of %d bytes is more than the allowed %d", size, MaxStoreCall)
	}
	return nil
}

func storeCallBytes(commits [][]keyvalue.Change) (size int64) {
	for _, changes := range commits {
		size += changeOverhead
		for i := range changes {
			size += int64(changeOverhead + len(changes[i].Key) + len(changes[i].Value))
		}
	}
	return size
}

// ValidateReadStore checks the lengths of a call's keys.
func ValidateReadStore(op *ReadStore) *offer.Refusal {
	if len(op.Prefix) > kvtable.MaxKey || len(op.From.Key) > kvtable.MaxKey {
		return refuse(offer.ReasonInvalidField, "store: a prefix of %d bytes is longer than any key: the most is %d", max(len(op.Prefix), len(op.From.Key)), kvtable.MaxKey)
	}
	return nil
}

func (s *State) commitStore(op *CommitStore) Result {
	if bad := ValidateCommitStore(op); bad != nil {
		return resultOf(bad)
	}
	n, bad := s.fenceInstance(op.Framework, op.Instance)
	if bad != nil {
		return resultOf(bad)
	}
	st := s.mutableStore(n)
	switch {
	case op.Seq < st.seq:
		return resultOf(refuse(offer.ReasonDuplicateID, "store: call %d comes after call %d", op.Seq, st.seq))
	case op.Seq > st.seq:
		st.seq = op.Seq
		st.outcomes = s.applyStoreCall(st, op)
	}
	return Result{Store: &StoreResult{Outcomes: st.outcomes}}
}

// applyStoreCall applies the commits of a call that is not a repeat, or stages its part.
func (s *State) applyStoreCall(st *store, op *CommitStore) []kvtable.Outcome {
	if op.Part == 0 {
		s.unstage(st)
	}
	if op.Part == 0 && op.Last {
		outcomes := make([]kvtable.Outcome, len(op.Commits))
		for i, changes := range op.Commits {
			outcomes[i] = s.commit(st, changes, op)
		}
		return outcomes
	}
	size := storeCallBytes(op.Commits)
	switch {
	case int(op.Part) != len(st.staged): // an earlier part was refused, which the session knows
		return []kvtable.Outcome{{Reason: offer.ReasonInvalidField}}
	case st.stagedBytes+size > maxStaged:
		s.unstage(st)
		return []kvtable.Outcome{{Reason: offer.ReasonTooLarge}}
	case s.storeBytes+size > op.Total:
		s.unstage(st)
		return []kvtable.Outcome{{Reason: offer.ReasonLimitReached}}
	}
	st.staged = append(slices.Clip(st.staged), op.Commits[0]) // views may share it
	st.stagedBytes += size
	s.storeBytes += size
	if !op.Last {
		return nil
	}
	changes := joinParts(st.staged)
	s.unstage(st)
	return []kvtable.Outcome{s.commit(st, changes, op)}
}

func (s *State) unstage(st *store) {
	s.storeBytes -= st.stagedBytes
	st.staged, st.stagedBytes = nil, 0
}

func (s *State) commit(st *store, changes []keyvalue.Change, op *CommitStore) kvtable.Outcome {
	if s.header.Level >= prefixLevel {
		var err error
		if changes, err = st.expandChanges(changes, s.header.Level); err != nil {
			s.fail(err)
			return kvtable.Outcome{Reason: offer.ReasonInternal}
		}
	}
	if bad := kvtable.Check(changes); bad != nil {
		return kvtable.Outcome{Reason: bad.Reason}
	}
	before := st.table.Bytes()
	out := st.table.Commit(changes, min(op.Limit-before, op.Total-s.storeBytes))
	s.storeBytes += st.table.Bytes() - before
	return out
}

// joinParts joins the parts of a commit.
func joinParts(parts [][]keyvalue.Change) (changes []keyvalue.Change) {
	n := 0
	for _, part := range parts {
		n += len(part)
	}
	changes = make([]keyvalue.Change, 0, n)
	var pieces [][]byte // of the last change's value
	finishValue := func() {
		if len(pieces) > 1 {
			changes[len(changes)-1].Value = bytes.Join(pieces, nil)
		}
	}
	for _, part := range parts {
		for i, c := range part {
			if i == 0 && len(changes) > 0 && changes[len(changes)-1].Key == c.Key {
				pieces = append(pieces, c.Value)
				continue
			}
			finishValue()
			changes = append(changes, c)
			pieces = append(pieces[:0], c.Value)
		}
	}
	finishValue()
	return changes
}

func (s *State) readStore(op *ReadStore) Result {
	if bad := ValidateReadStore(op); bad != nil {
		return resultOf(bad)
	}
	n, bad := s.fenceInstance(op.Framework, op.Instance)
	if bad != nil {
		return resultOf(bad)
	}
	var out StoreResult
	if st, ok := s.stores.Get(n); ok {
		var err error
		out.Entries, out.Next, err = st.table.ReadPage(op.Prefix, op.From, op.One, storePage)
		s.fail(err)
	}
	return Result{Store: &out}
}

// ScanStore calls f for the entries of a framework's store until it returns false. It ends with
// the error of a cold value.
func (v *View) ScanStore(id offer.FrameworkID, f func(keyvalue.Entry) bool) error {
	if n, ok := FrameworkNumber(id); ok {
		if st, ok := v.stores.Get(n); ok {
			return cmp.Or(v.failure, st.table.Read("", "", f))
		}
	}
	return v.failure
}

// StoreSize returns how much a framework has stored: its entries, and the bytes that count towards its limit.
func (v *View) StoreSize(id offer.FrameworkID) (entries int, bytes int64) {
	if n, ok := FrameworkNumber(id); ok {
		if st, ok := v.stores.Get(n); ok {
			return st.table.Len(), st.bytes()
		}
	}
	return 0, 0
}
