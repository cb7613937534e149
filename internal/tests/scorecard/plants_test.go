package scorecard

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
)

// ignore plants a master that ignores some messages.
func ignore[M message.Message](matches func(M) bool) func(*sim.Plant) {
	return func(plant *sim.Plant) {
		plant.MasterEvent = func(_ string, ev mastercore.Event) (mastercore.Event, bool) {
			received, _ := ev.(mastercore.Received)
			m, is := received.Message.(M)
			return ev, !is || !matches(m)
		}
	}
}

// A planted bug makes a cell worse than the stored table, in the column that a user would notice.
func TestPlantedBugs(t *testing.T) {
	neverPublish := ignore(func(m *message.SetReady) bool { return m.Ready })
	neverReport := ignore(func(*message.Problems) bool { return true })
	neverLaunch := ignore(func(*message.Accept) bool { return true })

	for _, test := range []struct {
		cell    string
		plant   func(*sim.Plant)
		columns []int
	}{
		{"release/plain/HTTP", neverPublish, []int{dark, missing, done}},
		{"bad-503/plain/pod", neverReport, []int{unnamed}},
		{"power-cut/plain/MESOS_HTTP", neverLaunch, []int{bystanderLoss, cronMissed}},
	} {
		t.Run(test.cell, func(t *testing.T) {
			require.Subset(t, serviceCard.worseColumns(t, test.cell, test.plant), test.columns)
		})
	}
}
