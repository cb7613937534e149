//go:build integration && linux

package hardcluster

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/offer"
)

func TestMayHaveExpired(t *testing.T) {
	shortened := []offer.Problem{{Code: "retention-shortened", Message: "(work) keeps ended jobs for 1m41s instead of 24h0m0s, for lack of room"}}
	assert.True(t, mayHaveExpired(shortened, 2*time.Minute))
	assert.False(t, mayHaveExpired(shortened, time.Minute))
	assert.False(t, mayHaveExpired(nil, time.Hour))
}

func TestCheckKind_TellsExpiredFromLostAfterARestart(t *testing.T) {
	call := func(id string, age time.Duration) entry { return entry{at: time.Now().Add(-age), kind: "call", id: id} }
	expired, lostInRestart, tooYoung := call("expired", time.Hour), call("lost", time.Hour), call("young", 0)
	entries := []entry{expired, lostInRestart, tooYoung}

	states := map[string]state{lostInRestart.id: succeeded}
	var listErr error
	k := &kind{
		name:   "call",
		list:   func(context.Context, session) (map[string]state, error) { return states, listErr },
		verify: func(context.Context, session, string) error { return nil },
	}
	s := session{dir: t.TempDir()} // it has no cluster, and so finds no problems
	shortened := []offer.Problem{{Code: "retention-shortened", Message: "keeps ended jobs for 10m0s instead of 24h0m0s"}}

	var seen expiries
	seen.note(t.Context(), s, k, entries, shortened)
	states, listErr = nil, errors.New("the launcher restarts")
	seen.note(t.Context(), s, k, entries, shortened)
	listErr = nil
	seen.note(t.Context(), s, k, entries, nil)

	v := &verdict{out: io.Discard, lostEntries: map[entry]bool{}, expired: map[entry]bool{}}
	checkKind(t.Context(), v, s, k, entries, &seen)
	assert.Equal(t, map[entry]bool{expired: true}, v.expired)
	assert.Equal(t, map[entry]bool{lostInRestart: true, tooYoung: true}, v.lostEntries)
}
