package mastercore

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// newRecoveringWorld has a new leader with a full slave, a missing slave, and a demand that may preempt.
func newRecoveringWorld(t *testing.T) *world {
	w := newWorld(t, Config{QuotaPercent: 50})
	w.play("c1 register h1 cpus:1;mem:64", "c2 register h2 cpus:1;mem:64", "c11 subscribe f timeout=1h suppressed=*", "leader",
		"c1 reregister s-1 h1 cpus:1;mem:64 task=f-1/old/running", "c11 subscribe f id=f-1 timeout=1h suppressed=*")
	assert.NotContains(t, w.line("c11 demand urgent cpus:1 priority=1 preempt=1")+w.line("idle 10s"), "kill")
	return w
}

func TestPreempt_NewLeaderWaitsForMissingSlaves(t *testing.T) {
	t.Run("VictimHasEnded", func(t *testing.T) {
		did := newRecoveringWorld(t).line("c2 reregister s-2 h2 cpus:1;mem:64")
		assert.Contains(t, did, "for urgent")
		assert.NotContains(t, did, "kill")
	})
	t.Run("UntilTheLastIsBack", func(t *testing.T) {
		assert.Contains(t, newRecoveringWorld(t).line("c2 reregister s-2 h2 cpus:1;mem:64 task=f-1/other/running"), "kill")
	})
	t.Run("AtMost15Seconds", func(t *testing.T) {
		assert.Contains(t, newRecoveringWorld(t).line("idle 5s"), "kill f-1/old")
	})
}
