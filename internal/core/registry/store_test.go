package registry

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// randomCommit makes calls that meet: few numbers, keys and instances, parts among them.
func randomCommit(intn func(int) int, framework offer.FrameworkID) Op {
	op := &CommitStore{Framework: framework, Instance: offer.UUID{byte(1 + intn(2))}, Seq: uint64(intn(40)), Last: true, Limit: 2000, Total: 5000}
	if intn(3) == 0 {
		op.Part, op.Last = uint32(intn(3)), intn(2) == 0
	}
	for range 1 + intn(2) {
		var changes []keyvalue.Change
		for range 1 + intn(2) {
			changes = append(changes, keyvalue.Change{Key: [...]string{"a", "ab", "b", ""}[intn(4)], Value: make([]byte, 100*intn(6)), Delete: intn(4) == 0,
				If: [...]keyvalue.Condition{keyvalue.Any, keyvalue.Any, keyvalue.Absent, 3}[intn(4)]})
		}
		op.Commits = append(op.Commits, changes)
	}
	return op
}

func one(key, value string) []keyvalue.Change {
	return []keyvalue.Change{{Key: key, Value: []byte(value)}}
}

// stored makes calls in the name of an instance.
func (l *log) stored(f offer.FrameworkID, instance byte, seq uint64, commits ...[]keyvalue.Change) []kvtable.Outcome {
	l.t.Helper()
	return l.ok(&CommitStore{Framework: f, Instance: offer.UUID{instance}, Seq: seq, Last: true, Commits: commits, Limit: 1 << 20, Total: 1 << 20}).Store.Outcomes
}

func (l *log) listed(f offer.FrameworkID, instance byte) string {
	l.t.Helper()
	s := ""
	for _, e := range l.ok(&ReadStore{Framework: f, Instance: offer.UUID{instance}}).Store.Entries {
		s += fmt.Sprintf("%s=%s@%d ", e.Key, e.Value, e.Revision)
	}
	return s
}

func TestACallOfAStoreIsCarriedOutOnce(t *testing.T) {
	l := newLog(t)
	f := l.ok(&AdmitFramework{}).Framework
	first := l.stored(f, 1, 1, one("a", "1"), one("b", "2"))
	require.Equal(t, []kvtable.Outcome{{Revision: 1}, {Revision: 2}}, first)
	require.Equal(t, first, l.stored(f, 1, 1, one("a", "1"), one("b", "2")), "it came again")
	require.Equal(t, "a=1@1 b=2@2 ", l.listed(f, 1))
	l.stored(f, 1, 5, one("a", "3"))
	l.refused(offer.ReasonDuplicateID, &CommitStore{Framework: f, Instance: offer.UUID{1}, Seq: 1, Last: true, Commits: [][]keyvalue.Change{one("a", "1")}})
	require.Equal(t, "a=3@3 b=2@2 ", l.listed(f, 1))
}

func TestOnlyTheInstanceThatLeadsUsesTheStore(t *testing.T) {
	l := newLog(t)
	f := l.ok(&AdmitFramework{}).Framework
	l.stored(f, 1, 7, one("a", "1"))
	late := &CommitStore{Framework: f, Instance: offer.UUID{2}, Seq: 1, Last: true, Commits: [][]keyvalue.Change{one("a", "2")}, Limit: 1000, Total: 1000}
	l.refused(offer.ReasonFrameworkConflict, late)
	l.ok(&LeadFramework{f, offer.UUID{2}})
	l.ok(late)
	l.refused(offer.ReasonFrameworkConflict, &CommitStore{Framework: f, Instance: offer.UUID{1}, Seq: 8, Last: true, Commits: [][]keyvalue.Change{one("a", "3")}})
	l.refused(offer.ReasonFrameworkConflict, &ReadStore{Framework: f, Instance: offer.UUID{1}})
	l.refused(offer.ReasonInvalidField, &ReadStore{Framework: f})
	require.Equal(t, "a=2@2 ", l.listed(f, 2))
}

func TestALongCommitComesInParts(t *testing.T) {
	l := newLog(t)
	f := l.ok(&AdmitFramework{}).Framework
	part := func(seq uint64, n uint32, last bool, changes ...keyvalue.Change) Result {
		return l.ok(&CommitStore{Framework: f, Instance: offer.UUID{1}, Seq: seq, Part: n, Last: last, Commits: [][]keyvalue.Change{changes}, Limit: 1 << 20, Total: 1 << 20})
	}
	change := func(key, value string) keyvalue.Change { return keyvalue.Change{Key: key, Value: []byte(value)} }
	require.Empty(t, part(1, 0, false, change("a", "1"), change("long", "one ")).Store.Outcomes)
	part(2, 1, false, change("long", "two "))
	part(2, 1, false, change("long", "two "))
	require.Empty(t, l.listed(f, 1), "it is not whole yet")
	// What is staged is in a snapshot, and views keep what they saw.
	view := l.s.View()
	before := whole(view)
	restored, err := Import(stream(view))
	require.NoError(t, err)
	require.Equal(t, []kvtable.Outcome{{Revision: 1}}, part(3, 2, true, change("long", "three"), change("z", "9")).Store.Outcomes)
	require.Equal(t, "a=1@1 long=one two three@1 z=9@1 ", l.listed(f, 1))
	restored.Apply(l.lastCommit())
	require.Equal(t, whole(l.s.View()), whole(restored.View()))
	require.Equal(t, before, whole(view))

	part(4, 0, false, change("never", "1"))
	l.stored(f, 1, 5, one("other", "1"))
	require.Equal(t, offer.ReasonInvalidField, part(6, 1, true, change("never", "2")).Store.Outcomes[0].Reason, "another call came between")
	_, used := l.s.View().StoreSize(f)
	l.ok(&LeadFramework{f, offer.UUID{2}})
	_, left := l.s.View().StoreSize(f)
	require.Equal(t, used, left)
}

// lastCommit is the last entry but the reads, which change nothing.
func (l *log) lastCommit() Entry {
	for i := len(l.entries) - 1; ; i-- {
		if _, is := l.entries[i].Commands[0].Op.(*CommitStore); is {
			return l.entries[i]
		}
	}
}

func TestStoresAreBounded(t *testing.T) {
	l := newLog(t)
	f, g := l.ok(&AdmitFramework{}).Framework, l.ok(&AdmitFramework{}).Framework
	seq := uint64(0)
	commit := func(f offer.FrameworkID, key string, size int) offer.Reason {
		seq++
		return l.ok(&CommitStore{Framework: f, Instance: offer.UUID{1}, Seq: seq, Last: true, Limit: 1000, Total: 1500,
			Commits: [][]keyvalue.Change{{{Key: key, Value: make([]byte, size)}}}}).Store.Outcomes[0].Reason
	}
	require.Zero(t, commit(f, "a", 900))
	require.Equal(t, offer.ReasonLimitReached, commit(f, "b", 0), "64 bytes count for each entry")
	require.Zero(t, commit(g, "a", 400))
	require.Equal(t, offer.ReasonLimitReached, commit(g, "b", 100), "all stores together")
	l.ok(&RemoveFramework{f})
	require.Zero(t, commit(g, "b", 100), "a store ends with its framework")
	require.Equal(t, int64(400+100+2+128), l.s.storeBytes)
	l.refused(offer.ReasonTooLarge, &CommitStore{Framework: g, Instance: offer.UUID{1}, Seq: 99, Last: true,
		Commits: [][]keyvalue.Change{{{Key: "a", Value: make([]byte, MaxStoreCall)}}}})
	l.refused(offer.ReasonFrameworkCompleted, &ReadStore{Framework: f, Instance: offer.UUID{1}})
}

func TestALongValueIsCutInASnapshot(t *testing.T) {
	l := newLog(t)
	f := l.ok(&AdmitFramework{}).Framework
	value := bytes.Repeat([]byte("0123456789"), MaxStoreCall/12)
	for i := range uint32(40) {
		l.ok(&CommitStore{Framework: f, Instance: offer.UUID{1}, Seq: 1 + uint64(i), Part: i, Last: i == 39, Limit: 1 << 30, Total: 1 << 30,
			Commits: [][]keyvalue.Change{{{Key: "long", Value: value}}}})
	}
	pieces := 0
	for r := range l.s.View().Export() {
		if e, is := r.(*EntryRecord); is {
			pieces++
			require.LessOrEqual(t, len(e.Entry.Value), entryPiece)
		}
	}
	require.Equal(t, 1+40*len(value)/entryPiece, pieces)
	restored, err := Import(stream(l.s.View()))
	require.NoError(t, err)
	require.Equal(t, whole(l.s.View()), whole(restored.View()))
	require.Equal(t, l.s.storeBytes, restored.storeBytes)
}

func TestInstancesThatStandByAreOneFramework(t *testing.T) {
	l := newLog(t)
	admit := func(name, principal string, instance byte) offer.FrameworkID {
		return l.ok(&AdmitFramework{Framework: offer.Framework{Name: name, Principal: principal, Capabilities: offer.StandBy}, Instance: offer.UUID{instance}}).Framework
	}
	f := admit("web", "ops", 1)
	require.Equal(t, f, admit("web", "ops", 2))
	require.NotEqual(t, f, admit("web", "dev", 3))
	require.NotEqual(t, f, l.ok(&AdmitFramework{Framework: offer.Framework{Name: "web", Principal: "ops"}}).Framework, "it does not stand by")
	r, ok := l.s.View().Framework(f)
	require.True(t, ok)
	require.Equal(t, offer.UUID{1}, r.Instance)
	l.refused(offer.ReasonInvalidField, &UpdateFramework{offer.Framework{ID: f, Name: "other", Principal: "ops", Capabilities: offer.StandBy}})
	l.refused(offer.ReasonInvalidField, &UpdateFramework{offer.Framework{ID: f, Name: "web", Principal: "ops"}})
	l.ok(&RemoveFramework{f})
	require.NotEqual(t, f, admit("web", "ops", 2))
}
