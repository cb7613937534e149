package apply

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/marathonapi"
)

func TestFollower_Outcome(t *testing.T) {
	t.Parallel()
	silent, a := func(_, _, _ string) {}, marathonapi.AppRef("/a")
	ours, start := []Rollout{{Version: "2", IDs: []string{"/a"}}}, time.Now()
	deploying := marathonapi.Status{Ref: a, Version: "2", Deployments: []marathonapi.Time{"2"}}
	for want, last := range map[string][]marathonapi.Status{
		"rolled back":                {{Ref: a, Version: "3"}},
		"cancelled before":           {{Ref: a, Version: "2"}},
		"cancelled, and the app rem": nil,
		"":                           {{Ref: a, Version: "2", Proven: true}},
	} {
		p := newFollower(silent, false)
		done, err := p.update(start, []marathonapi.Status{deploying}, ours)
		require.NoError(t, err)
		require.False(t, done)
		if done, err = p.update(start, last, ours); want == "" {
			require.NoError(t, err)
			require.True(t, done)
		} else {
			require.ErrorContains(t, err, want)
		}
	}

	// gaveUp returns after how many seconds, up to 100, with one failure each, the command gives up.
	gaveUp := func(p *follower, app marathonapi.Status, progressAt int) (seconds int) {
		for ; seconds < 100; seconds++ {
			app.LastFailure = &marathonapi.Failure{TaskID: fmt.Sprint(seconds), Timestamp: "3"}
			if seconds == progressAt {
				app.AvailableNew++
			}
			if _, err := p.update(start.Add(time.Duration(seconds)*time.Second), []marathonapi.Status{app}, ours); err != nil {
				require.ErrorContains(t, err, "keep failing")
				break
			}
		}
		return seconds
	}
	require.Equal(t, 30, gaveUp(newFollower(silent, false), deploying, -1))
	require.Equal(t, 50, gaveUp(newFollower(silent, false), deploying, 20))
	require.Equal(t, 100, gaveUp(newFollower(silent, true), deploying, -1))
	deploying.RollbackAfter = time.Minute
	require.Equal(t, 90, gaveUp(newFollower(silent, false), deploying, -1))

	// The failures may be those of the old version, beside a fix that is on trial.
	deploying.RollbackAfter, deploying.TrialSecondsLeft = 0, 25
	require.Equal(t, 55, gaveUp(newFollower(silent, false), deploying, -1))
}

func TestFollower_GivesAWaitingReasonOnce(t *testing.T) {
	t.Parallel()
	var said []string
	f := newFollower(func(_, topic, text string) {
		if topic == "waiting" {
			said = append(said, text)
		}
	}, false)
	queued := func(n int) string { return fmt.Sprintf("is number %d in the queue; it lacks cpus:0.7", n) }
	for _, reasons := range [][]string{{queued(9), queued(10), queued(11)}, {queued(1), queued(2)}, {queued(1), "is infeasible"}} {
		app := marathonapi.Status{Ref: marathonapi.AppRef("/a"), Version: "2", Deployments: []marathonapi.Time{"2"}, Waiting: reasons}
		_, err := f.update(time.Now(), []marathonapi.Status{app}, []Rollout{{Version: "2", IDs: []string{"/a"}}})
		require.NoError(t, err)
	}
	require.Equal(t, []string{"waiting: " + queued(9), "waiting: " + queued(1) + "; is infeasible"}, said)
}

// An instance with volumes keeps its ID, and an older Marathon names it in each failure.
func TestFollower_CountsFailuresOfOneInstance(t *testing.T) {
	t.Parallel()
	for failures, givesUp := range map[int]bool{stallFailures - 1: false, stallFailures: true} {
		f, start := newFollower(func(_, _, _ string) {}, false), time.Now()
		var err error
		for second := range 40 {
			last := &marathonapi.Failure{TaskID: "db.1", Timestamp: marathonapi.Time(fmt.Sprint(3 + min(second, failures-1)))}
			app := marathonapi.Status{Ref: marathonapi.AppRef("/db"), Version: "2", Deployments: []marathonapi.Time{"2"}, LastFailure: last}
			_, err = f.update(start.Add(time.Duration(second)*time.Second), []marathonapi.Status{app}, []Rollout{{Version: "2", IDs: []string{"/db"}}})
		}
		require.Equal(t, givesUp, err != nil, "%d failures: %v", failures, err)
	}
}

func TestFollower_SeesAHotfixThroughBesideABrokenApp(t *testing.T) {
	t.Parallel()
	f, start := newFollower(func(_, _, _ string) {}, false), time.Now()
	rollouts := []Rollout{{Version: "3", IDs: []string{"/web"}}, {Version: "2", IDs: []string{"/mail"}, earlier: true}}
	web := marathonapi.Status{Ref: marathonapi.AppRef("/web"), Version: "3", Deployments: []marathonapi.Time{"3"}}
	mail := marathonapi.Status{Ref: marathonapi.AppRef("/mail"), Version: "2", Deployments: []marathonapi.Time{"2"}}
	for second := range 70 {
		mail.LastFailure = &marathonapi.Failure{TaskID: fmt.Sprint(second), Timestamp: "4"}
		done, err := f.update(start.Add(time.Duration(second)*time.Second), []marathonapi.Status{mail, web}, rollouts)
		require.NoError(t, err)
		require.False(t, done)
	}

	web.Deployments, web.Proven = nil, true
	_, err := f.update(start.Add(70*time.Second), []marathonapi.Status{mail, web}, rollouts)
	require.ErrorContains(t, err, "/mail: the deployment has failed")
}

func TestFollower_ExplainsEachTrialAndAdvisesOnce(t *testing.T) {
	t.Parallel()
	var said []string
	f := newFollower(func(id, topic, text string) {
		if topic != "count" {
			said = append(said, fmt.Sprintf("%s: %.28s", id, text))
		}
	}, false)
	for _, left := range [][2]int{{0, 0}, {75, 0}, {74, 25}, {74, 24}, {0, 23}, {73, 22}} {
		var rows []marathonapi.Status
		for n, id := range []string{"/a", "/b"} {
			rows = append(rows, marathonapi.Status{Ref: marathonapi.AppRef(id), Version: "2", Deployments: []marathonapi.Time{"2"}, TrialSecondsLeft: left[n]})
		}
		_, err := f.update(time.Now(), rows, []Rollout{{Version: "2", IDs: []string{"/a", "/b"}}})
		require.NoError(t, err)
	}
	require.Equal(t, []string{"/a: on trial for about 75 s more", "/a: " + trialAdvice[:28],
		"/b: on trial for about 25 s more", "/a: on trial for about 73 s more"}, said)
}
