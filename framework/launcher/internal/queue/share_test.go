package queue

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

func TestShare_TenantsLeaveRoomForOthers(t *testing.T) {
	w := newWorld(t)
	w.total = 0
	w.lead()
	data := make([]byte, 255<<10)
	fill := func(tenant string) (n int, err error) {
		for ; err == nil; n++ {
			task := function(fmt.Sprint(tenant, n), tenant, "")
			task.Task.Data = data
			w.request(Action{Share: &Share{Names: []string{tenant}, MiB: 4, PoolMiB: 10}}, []Spec{{Task: &task}},
				func(_ Answer, failure error) { err = failure })
			w.settle()
		}
		return n - 1, err
	}
	for i, want := range []int{16, 12, 6, 4, 4} {
		n, err := fill(string(rune('a' + i)))
		require.Equal(t, want, n)
		require.Equal(t, i > 0, strings.Contains(err.Error(), "is crowded"), err)
	}
	for i := range 16 {
		w.request(Action{Cancel: fmt.Sprint("a", i)}, nil, func(_ Answer, err error) { require.NoError(t, err) })
		w.settle()
	}
	n, _ := fill("f")
	require.Equal(t, 7, n, "jobs that end give their room back")
}

func TestWindow_IsBoundedByBytes(t *testing.T) {
	testenv.Integration(t) // slow
	w := newWorld(t)
	w.total = 0
	w.lead()
	w.q.cfg.Window = smallWindows
	const fit = 32
	for i := range fit + 2 {
		task := function(fmt.Sprint(i), "", "")
		task.Task.Command = &offer.Command{Value: fmt.Sprint(i, strings.Repeat("x", windowBytes/fit))}
		require.NoError(t, w.submitTask(task))
	}
	require.Equal(t, fit, w.q.dispatch.offered)
	w.request(Action{Cancel: "0"}, nil, func(_ Answer, err error) { require.NoError(t, err) })
	w.settle()
	require.Equal(t, fit, w.q.dispatch.offered, "the next job moves up")
}

// A workflow that fills its tenant's share may end only through a signal.
func TestShare_PassesAnAwaitedSignal(t *testing.T) {
	p := newPlayer(t)
	var keys, ids []string
	for i := range 20 {
		keys, ids = append(keys, fmt.Sprint("c", i)), append(ids, fmt.Sprint("a:c", i))
	}
	p.run("start bytes=10000000\nsubmit a\nsuspend a name=g children=" + strings.Join(keys, ","))
	p.run("finish " + strings.Join(ids, ",") + " result=1 times=60000\nsuspend a.2 wait=w signal=go")

	require.Contains(t, p.run("send a signal=other share=1"), "would take 1.1 MiB")
	require.Contains(t, p.run("send a signal=go share=1"), "send a: ok")
	require.Contains(t, p.run("send a signal=go id=again share=1"), "would take 1.1 MiB")
}

func TestShare_BlamesFailuresOnlyForMemory(t *testing.T) {
	w := newSmallWorld(t)
	w.runAs("a", calls("f", 1), failWithStack(0))
	w.step(Resized{Limit: 4096})
	w.storeLimit = 4096

	err := w.submitAs("a", function("large", "f", strings.Repeat("i", 2000)))
	require.ErrorContains(t, err, "of the store")
	require.NotContains(t, err.Error(), "failed jobs")
}

func TestShare_CountsTheJobsThatItsRoleHadBefore(t *testing.T) {
	owed := func(earlier *Share) int64 {
		w := newWorld(t)
		w.total = 0
		w.lead()
		first := function("first", "f", strings.Repeat("i", 5000))
		first.Role = "a"
		w.must(Action{Share: earlier}, first)
		w.must(Action{}, function("other", "g", ""))
		require.NoError(t, w.submitAs("a", function("second", "h", "")))
		return w.q.ledger.byRole["a"].account.owed()
	}
	require.Equal(t, owed(shareOfRole("a")), owed(nil))
}
