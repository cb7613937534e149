package mastercore

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// onlyOverruled returns the one budget that a drain has left short.
func (w *world) onlyOverruled() OverruledBudget {
	var budgets []OverruledBudget
	for s := range w.core.View().Slaves() {
		budgets = append(budgets, s.Overruled...)
	}
	require.Len(w.t, budgets, 1)
	return budgets[0]
}

func TestOverruledBudget_Replacements(t *testing.T) {
	const (
		drain   = "operate drain slave=s-1 deadline=1m, idle 1s, "
		replace = "c11 demand r cpus:1 on=s-2, c11 use budget=web/2, "
		fail    = replace + "finish r1, idle 1s, "
	)
	for name, c := range map[string]struct {
		script   string
		failed   offer.TaskID
		starting bool
	}{
		"None":                    {script: drain},
		"Starting":                {script: drain + replace, starting: true},
		"Unreachable":             {script: drain + replace + "c2 closes, "},
		"Failed":                  {script: drain + fail, failed: "r1"},
		"FailedBeforeARepeat":     {script: drain + fail + drain, failed: "r1"},
		"FailedBeforeTheDrain":    {script: "idle 1s, " + fail + drain},
		"FailedInACancelledDrain": {script: drain + fail + "operate reactivate slave=s-1, " + drain},
		"FailedOnTheDrainedSlave": {script: drain + "finish t1, "},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{})
			w.play("c1 register h1 cpus:2", "c2 register h2 cpus:2", "c11 subscribe a roles=* timeout=1h suppressed=*",
				"c11 demand t cpus:1*2 on=s-1", "c11 use budget=web/2", "started")
			w.play(strings.Split(c.script+"idle 70s", ", ")...)

			want := OverruledBudget{Framework: "f-1", Budget: offer.Budget{Name: "web", MinRunning: 2}, Failed: c.failed, Starting: c.starting}
			require.Equal(t, want, w.onlyOverruled())
		})
	}
}

func TestOverruledBudget_HasVolumes(t *testing.T) {
	w := newWorld(t, Config{})
	w.play("c1 register h1 cpus:4;mem:1024;disk:100", "c2 subscribe a roles=db timeout=1h", "idle 2s")
	accept := w.message("accept", strings.Fields("o-1-1 reserve=disk:10(db) create=disk:10(db,v1) launch=t1~cpus:1;disk:10(db|v1)"))
	accept.(*message.Accept).Operations[2].Tasks[0].Budget = offer.Budget{Name: "db", MinRunning: 1}
	w.step(Received{Conn: w.conn("c2"), Message: accept})

	w.play("started", "operate drain slave=s-1 deadline=5s", "idle 10s")
	require.True(t, w.onlyOverruled().HasVolumes)
}
