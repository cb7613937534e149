package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestScripts_ReachTheirStates(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	for _, s := range scripts {
		t.Run(s.name(), func(t *testing.T) {
			var reached States
			for _, state := range s.reaches {
				if reached[state] > 0 {
					continue
				}
				r := Reach(state)
				require.Nil(t, r.Violation, r.Scenario())
				require.Positive(t, r.States[state], "%s is not reached in %d seeds", state, scriptSeeds)
				reached.Add(&r.States)
			}
		})
	}
}

func TestScripts_ScenarioRepeatsTheRun(t *testing.T) {
	t.Parallel()
	r := Reach(StateTimedOut)
	require.Positive(t, r.States[StateTimedOut])
	read, err := ParseScenario(strings.NewReader(r.Scenario()), nil)
	require.NoError(t, err)
	require.Equal(t, r.Hash, Run(read).Hash)

	_, err = ParseScenario(strings.NewReader("script timeout"), nil)
	require.ErrorContains(t, err, `script "timeout" is not known (allowed: [timed-out `)
}

// Accepting a grant that was rescinded takes nothing off the demand, so the program must withdraw
// it (D6). Here the demand fits no slave, so no later grant makes up for that.
func TestDemander_WithdrawsAfterALateAccept(t *testing.T) {
	t.Parallel()
	w := New(Config{Seed: 1, Masters: 1, Frameworks: -1, Demanders: 1, Faults: NoFaults})
	w.Calm()
	w.Advance(time.Minute)
	f, p := w.frameworks[0], w.programs()[0]
	queued := func() (ids []offer.DemandID) {
		w.Advance(5 * time.Second)
		for _, d := range w.Leading().Queue() {
			ids = append(ids, d.ID)
		}
		return ids
	}
	x := &wish{Demand: offer.Demand{ID: "late", Gang: true, Units: []offer.Unit{{Resources: resource.Must("cpus:100"), Count: 1}}}}
	p.demander.waiting = append(p.demander.waiting, x)
	x.declare(f)
	require.Equal(t, []offer.DemandID{"late"}, queued())

	p.launchOn(f, []offer.Offer{{ID: "rescinded", Demand: "late", SlaveID: w.SlaveID(0), Units: []int{1}}})

	require.Empty(t, queued())
	require.Nil(t, w.Failed())
}
