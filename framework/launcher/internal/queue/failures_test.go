package queue

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// failCleanup leaves a cancelled workflow whose clean-up has failed.
func failCleanup(id string) string {
	return fmt.Sprintf("submit %[1]s\nsuspend %[1]s cleanup=undo\ncancel %[1]s\nfail %[1]s:undo~cleanup error=boom\n", id)
}

func TestFailures_CleanupStaysUntilRetriedOrForgotten(t *testing.T) {
	for _, remedy := range []string{"forget a", "retry a:undo~cleanup\nfinish a:undo~cleanup.2"} {
		p := newPlayer(t)
		p.run("start\n" + failCleanup("a"))
		for _, meanwhile := range []string{"pass for=5s", "takeover", "pass for=8h", "takeover\npass for=1h"} {
			p.run(meanwhile)
			require.Len(t, p.failures.Cleanups, 1, meanwhile)
			require.Equal(t, "a:undo~cleanup", p.failures.Cleanups[0].ID)
			require.Equal(t, "boom", p.failures.Cleanups[0].Error)
		}
		require.NotContains(t, p.run(remedy+"\npass for=5s"), "error")
		require.Empty(t, p.failures.Cleanups)
		p.run("pass for=2h")
		require.Empty(t, p.q.jobs)
	}
}

func TestFailures_KeptCleanupsAreBounded(t *testing.T) {
	p := newPlayer(t)
	p.run("start count=16\n" + failCleanup("a") + failCleanup("b") + failCleanup("c") + "pass for=8h")
	require.Equal(t, 2, p.failures.Cleanups[0].Count)
	require.Nil(t, p.q.jobs["a"])

	require.False(t, p.q.evictAny(true), "they do not give way to memory")
}

func TestFailures_FunctionWhoseCallsAllFail(t *testing.T) {
	for _, remedy := range []string{"submit g\nfinish g", "retry_all", "forget a", "pass for=8h"} {
		p := newPlayer(t)
		p.run("start\nsubmit a,b,c,d,e\nfail a,b,c,d error=first\ntakeover\npass for=5s")
		require.Empty(t, p.failures.Failing)
		for _, meanwhile := range []string{"fail e error=boom", "submit x name=other\nfinish x", "takeover"} {
			p.run(meanwhile + "\npass for=5s")
			require.Equal(t, []FailedCalls{{Name: "f", ID: "e", Error: "boom", Count: 5, Since: p.start}}, p.failures.Failing)
		}
		p.run(remedy + "\npass for=5s")
		require.Empty(t, p.failures.Failing, remedy)
		p.run("takeover")
		require.Empty(t, p.failures.Failing, remedy)
	}
}

// Failed records are kept longer than others, so in the end they are all that a healthy function has.
func TestFailures_ExpiredSuccessesLeaveNoStreak(t *testing.T) {
	p := newPlayer(t)
	p.run("start")
	for i := range minFailing {
		p.run(fmt.Sprintf("submit bad%[1]d,good%[1]d\nfail bad%[1]d\npass for=1s\nfinish good%[1]d", i))
	}
	p.run("pass for=2h\ntakeover")
	require.Len(t, p.q.jobs, minFailing)
	require.Empty(t, p.failures.Failing)
}
