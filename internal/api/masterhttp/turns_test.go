package masterhttp_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/api/masterhttp"
)

// A forwarded request lasts as long as the leader takes, and the follower has few turns.
func TestForward_HoldsNoTurn(t *testing.T) {
	for name, deposed := range map[string]bool{"Follower": false, "DeposedWhileItWaits": true} {
		for _, path := range []string{"/state", "/tasks", "/services/web", "/events?follow=true"} {
			leading, held, forwarded := deposed, 0, 0
			s := source(nil)
			s.Leading = func() bool { return leading }
			s.Turn = func(*http.Request) (func(), bool) {
				assert.True(t, leading, "a follower waits for a turn to forward %s", path)
				leading = false
				held++
				return func() { held-- }, true
			}
			s.Forward = func(http.ResponseWriter, *http.Request, string) bool {
				assert.Zero(t, held, "%s %s", name, path)
				forwarded++
				return true
			}

			get(t, masterhttp.New(s), "GET", path, "")
			assert.Equal(t, 1, forwarded, "%s %s", name, path)
		}
	}
}

func TestProblems_AskTheLeaderWithoutATurn(t *testing.T) {
	held := 0
	s := source(nil)
	s.Turn = func(*http.Request) (func(), bool) {
		held++
		return func() { held-- }, true
	}
	asked := false
	s.Problems = masterhttp.ProblemSource{FromLeader: func(*http.Request) (masterhttp.ProblemList, bool) {
		asked = true
		assert.Zero(t, held)
		return masterhttp.ProblemList{Leader: "m1:5050"}, true
	}}

	get(t, masterhttp.New(s), "GET", "/problems", "")
	assert.True(t, asked)
}
