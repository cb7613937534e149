package sched

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/sim/plants"
	"github.com/meros-project/meros/offer"
)

// Each rule finds a planted bug, on a day that is sound without it.
func TestBusyDay_PlantedBugs(t *testing.T) {
	d := newDay()
	d.length = 3 * time.Minute
	d.addSlaves(1, cpus(4), "a")
	d.addSlaves(1, cpus(1), "b")
	d.guarantee("web", cpus(1))
	d.add(dayJob{role: "batch", size: cpus(2), rack: "a"})
	d.add(dayJob{role: "batch", at: time.Second, size: cpus(1), count: 2, rack: "a", service: true, budget: 2})
	owed := d.add(dayJob{role: "web", at: later, size: cpus(1), rack: "a"})
	d.add(dayJob{role: "hpc", size: cpus(1), rack: "b", runs: 30 * time.Second, limited: true})
	planned := d.add(dayJob{role: "hpc", at: lookEvery, size: cpus(1), rack: "b"})
	require.Positive(t, d.play(t).Promised)

	for rule, plant := range map[string]*sim.Plant{
		"budget":  plants.All["budget-ignored"](),
		"owed":    losesDemand(owed),
		"idle":    losesDemand(planned),
		"promise": losesLaunch(planned),
	} {
		r, err := playDay(t.Context(), d, nil, plant)
		require.NoError(t, err, rule)
		assert.Contains(t, strings.Join(r.Broken, "\n"), rule+": at")
	}
}

func losesDemand(job int) *sim.Plant {
	return &sim.Plant{MasterEvent: func(_ string, ev mastercore.Event) (mastercore.Event, bool) {
		received, _ := ev.(mastercore.Received)
		m, ok := received.Message.(*message.Demands)
		return ev, !ok || !slices.ContainsFunc(m.Declare, func(d offer.Demand) bool { return numberIn(string(d.ID)) == job })
	}}
}

func losesLaunch(job int) *sim.Plant {
	return &sim.Plant{MasterEffects: func(_ string, out []mastercore.Effect) []mastercore.Effect {
		return slices.DeleteFunc(out, func(e mastercore.Effect) bool {
			send, _ := e.(mastercore.Send)
			m, ok := send.Message.(*message.Launch)
			return ok && jobOf(&m.Tasks[0]) == job
		})
	}}
}
