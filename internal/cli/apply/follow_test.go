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
		"cancelled before":           {{Ref: a, Version: "2", Proven: new(false)}},
		"cancelled, and the app rem": nil,
		"":                           {{Ref: a, Version: "2", Proven: new(true)}},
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
}
