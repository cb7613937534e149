package scorecard

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
)

// misreadDemands plants a master that changes each demand that it receives.
func misreadDemands(change func(*offer.Demand)) func(*sim.Plant) {
	return func(plant *sim.Plant) {
		plant.MasterEvent = func(_ string, ev mastercore.Event) (mastercore.Event, bool) {
			received, _ := ev.(mastercore.Received)
			demands, is := received.Message.(*message.Demands)
			if !is {
				return ev, true
			}

			changed := *demands
			changed.Declare = slices.Clone(demands.Declare)
			for i := range changed.Declare {
				changed.Declare[i].Units = slices.Clone(changed.Declare[i].Units)
				change(&changed.Declare[i])
			}
			received.Message = &changed
			return received, true
		}
	}
}

// A planted bug makes a cell of the job table worse, in the column that a user would notice.
func TestPlantedBugs_Jobs(t *testing.T) {
	neverLend := misreadDemands(func(d *offer.Demand) { d.Patient = false })
	neverAvoid := misreadDemands(func(d *offer.Demand) { d.Units[0].Avoid = nil })
	neverPrefer := misreadDemands(func(d *offer.Demand) { d.Units[0].Preferences = nil })
	lendToAll := misreadDemands(func(d *offer.Demand) { d.Patient = true })
	neverReport := ignore(func(*message.Problems) bool { return true })

	for _, test := range []struct {
		cell    string
		plant   func(*sim.Plant)
		columns []int
	}{
		{"calm/late-run-lends", neverLend, []int{lateSeconds}},
		{"calm/late-run-backlog", lendToAll, []int{lateSeconds}},
		{"bad-slave/array-long-retries", neverAvoid, []int{failedUnits}},
		{"bad-slave/singles", neverPrefer, []int{failedUnits}},
		{"dead/periodic-skip-once", neverReport, []int{unnamedSeconds}},
	} {
		t.Run(test.cell, func(t *testing.T) {
			require.Subset(t, jobCard.worseColumns(t, test.cell, test.plant), test.columns)
		})
	}
}
