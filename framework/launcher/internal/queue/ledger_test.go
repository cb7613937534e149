package queue

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/envelope"
)

// percent is a hundredth of the memory of a test's ledger.
const percent = 1 << 20

func ledgerWith(percents map[usage]int64) *ledger {
	l := newLedger(100*percent, 0)
	for u, n := range percents {
		l.take(nil, u, amounts{memory: n * percent})
	}
	return &l
}

func (l *ledger) addDefaultTenant(role string) *budget {
	b := l.addTenant(role)
	b.mib = defaultStoreMiB / 4
	return b
}

func TestLedger_WhatCountsAgainstTheMarks(t *testing.T) {
	for name, c := range map[string]struct {
		taken            map[usage]int64
		toSubmit, toStep int64
	}{
		"nothing":                        {nil, 68, 84},
		"open jobs and failures":         {map[usage]int64{forBacklog: 10, forProgress: 20, forFailures: 30}, 8, 24},
		"successes beyond their history": {map[usage]int64{forSuccesses: 15}, 58, 74},
		"unread results give way":        {map[usage]int64{forUnread: 60}, 68, 84},
		"a backlog from a larger memory": {map[usage]int64{forBacklog: 200, forProgress: 4}, -136, 12},
		"records that are being deleted": {map[usage]int64{uncounted: 90}, 68, 84},
	} {
		l := ledgerWith(c.taken)
		require.Equal(t, c.toSubmit*percent, l.roomToSubmit(), name)
		require.Equal(t, c.toStep*percent, l.roomIn(l.launcher, stepMark), name)
	}
}

func TestLedger_SuccessesKeepAHistoryBesideAnyBacklog(t *testing.T) {
	for backlog, limit := range map[int64]int64{0: 50, 30: 20, 68: 5} {
		require.Equal(t, limit*percent, ledgerWith(map[usage]int64{forBacklog: backlog}).successLimit(evictMark))
	}
}

func TestLedger_EachKindOfWorkLeavesTheNextRoom(t *testing.T) {
	l := ledgerWith(map[usage]int64{forProgress: 40})
	for _, b := range []*budget{l.launcher, l.addDefaultTenant("a")} {
		marks := []mark{submitMark, beginMark, childMark, stepMark, handOverMark, reserveMark}
		for i := range marks[1:] {
			require.Greater(t, l.roomIn(b, marks[i+1]), l.roomIn(b, marks[i]), "role %q, mark %d", b.role, marks[i])
		}
	}
}

func TestLedger_AnyTwoLimitsLeaveRoomToSubmit(t *testing.T) {
	empty := ledgerWith(nil)
	limits := []int64{empty.failureLimit(), empty.stuckLimit(), empty.roomInTree(0, stepMark)}
	for i, first := range limits {
		for _, second := range limits[:i] {
			require.Greater(t, empty.roomToSubmit()-first-second, int64(8*percent))
		}
	}
}

func TestLedger_ATenantsExcessRefusesNobodyElse(t *testing.T) {
	l := ledgerWith(map[usage]int64{forBacklog: 40})
	a := l.addDefaultTenant("a")
	l.take(a, forProgress, amounts{memory: 17 * percent})
	require.False(t, l.isOverShare(a))
	require.EqualValues(t, 11*percent, l.roomToSubmit())

	l.take(a, forProgress, amounts{memory: 5 * percent})
	require.True(t, l.isOverShare(a))
	require.EqualValues(t, 11*percent, l.roomToSubmit())

	l.take(a, forProgress, amounts{memory: 20 * percent})
	require.Negative(t, l.roomToSubmit(), "a new job could not begin")
}

func TestLedger_ATenantsFailuresGiveWayAtHalfOfItsShare(t *testing.T) {
	l := ledgerWith(nil)
	l.peakLimit = 8 << 20
	a := l.addDefaultTenant("a")
	l.take(a, forFailures, amounts{memory: l.shareOf(a) / 2, stored: 2 << 20})
	require.False(t, l.hasExcessFailures(a), "nothing waits for the store")

	a.steps.push(new(record), 0)
	require.True(t, l.hasExcessFailures(a))

	a.steps.pop()
	l.take(a, forFailures, amounts{memory: 1})
	require.True(t, l.hasExcessFailures(a))
}

func TestLedger_ExpectedResultsReserveTheStore(t *testing.T) {
	l := ledgerWith(nil)
	l.peakLimit = 8 << 20
	a := l.addDefaultTenant("a")
	toBegin, toStep := l.roomIn(a, beginMark), l.roomIn(a, stepMark)

	a.expected = 3
	require.Equal(t, toBegin, l.roomIn(a, beginMark))
	require.Equal(t, toStep-3*envelope.MaxReport, l.roomIn(a, stepMark))
}

// Asking changes nothing, and releasing all that was taken leaves an empty ledger.
func TestLedger_ReleaseUndoesTake(t *testing.T) {
	type entry struct {
		tenant *budget
		usage  usage
		bytes  amounts
	}
	random := rand.New(rand.NewPCG(1, 0))
	l := ledgerWith(nil)
	l.peakLimit = 64 << 20
	a, b := l.addDefaultTenant("a"), l.addDefaultTenant("b")
	state := func() string { return fmt.Sprint(*l, *l.launcher, *a, *b) }
	empty := state()

	var taken []entry
	for range 200 {
		e := entry{[]*budget{nil, a, b}[random.IntN(3)], usage(random.IntN(int(usages))), amounts{random.Int64N(percent), random.Int64N(percent)}}
		l.take(e.tenant, e.usage, e.bytes)
		taken = append(taken, e)

		before := state()
		require.LessOrEqual(t, l.roomToSubmit(), l.roomBelow(beginMark), "an accepted job can begin")
		require.LessOrEqual(t, l.roomIn(a, stepMark), l.roomInMemory(a, stepMark))
		require.Equal(t, before, state())
	}
	require.Empty(t, l.dropIdleTenants())

	for _, i := range random.Perm(len(taken)) {
		l.release(taken[i].tenant, taken[i].usage, taken[i].bytes)
	}
	require.Equal(t, empty, state())
	require.Equal(t, []string{"a", "b"}, l.dropIdleTenants())
	require.Equal(t, []*budget{l.launcher}, l.budgets)
}
