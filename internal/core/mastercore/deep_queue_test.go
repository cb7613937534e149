package mastercore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// A pass looks at 512 demands of each of two frameworks. None of those has a claim.
func TestDeepQueue_TheFirstDemandForAGuaranteedResourcePreempts(t *testing.T) {
	w := newWorld(t, Config{})
	w.play("c1 register h1 cpus:4;fpgas:1", "c11 subscribe f roles=ext timeout=1h suppressed=ext", "c12 subscribe g roles=ml timeout=1h suppressed=ml",
		"c11 demand t cpus:1;fpgas:1*2", "c11 use", "c12 demand own cpus:3", "c12 use", "started",
		"operate quota role=ml guarantee=fpgas:1", "operate preempt role=ml mode=guarantee")
	for i := range 600 {
		w.line(fmt.Sprintf("c12 demand backlog%d cpus:1", i))
	}

	require.Contains(t, w.line("c12 demand job cpus:1;fpgas:1")+w.line("idle 2s"), "kill f-1/t1")
}
