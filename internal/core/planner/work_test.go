package planner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// The pauses of blocked roles add up, which bounds their part of the master's time. Roles and backlogs
// that do not search lengthen no pause.
func TestSearchPause_GrowsOnlyWithFailedSearches(t *testing.T) {
	const roles = 30
	p := New(Config{})
	p.now = time.Hour
	p.demands = 1000
	p.queued = roles
	p.work.charge(1_000_000) // a pause of a second

	for i := range 2 * roles {
		d := &demand{client: &client{}}
		assert.Equal(t, time.Duration(min(i+1, roles))*time.Second, p.searchPause(d, meter{}))
	}
}
