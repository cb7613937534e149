package planner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/offer/resource"
)

func TestCredits_OneLargePreemptionEvictsNone(t *testing.T) {
	var m preemption
	cpu := resource.Must("cpus:1")
	m.record("web", &Task{Role: "early", Resources: cpu}, false, time.Minute)
	for range maxCredits {
		m.record("web", &Task{Role: "a", Resources: cpu}, false, time.Hour)
		m.record("web", &Task{Role: "b", Resources: cpu}, false, time.Hour)
	}

	assert.Equal(t, time.Minute, m.redeem(0, "early", cpu, time.Hour))
}

func TestCredits_TheOldestHarmlessOneGoesAtTheBound(t *testing.T) {
	for credits, lost := range map[int]time.Duration{maxCredits: time.Minute, maxCredits + 1: 0} {
		var m preemption
		cpu := resource.Must("cpus:1")
		m.record("web", &Task{Role: "harmed", Resources: cpu}, true, time.Minute)
		m.record("web", &Task{Role: "early", Resources: cpu}, false, time.Minute)
		for i := range credits - 2 {
			m.record("web", &Task{Role: "a", Resources: cpu}, false, time.Hour+time.Duration(i))
		}

		assert.Equal(t, time.Minute, m.redeem(0, "harmed", cpu, 2*time.Hour))
		assert.Equal(t, lost, m.redeem(0, "early", cpu, 2*time.Hour))
	}
}
