package mastercore

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func severities(w *world) map[string]offer.Severity {
	found := map[string]offer.Severity{}
	for _, p := range w.core.Look().Problems() {
		found[p.Code] = p.Severity
	}
	return found
}

// Most of the fleet is drained and switched off. That sets no brake, and is a notice for a day.
func TestTakenDown_DrainedSlaves(t *testing.T) {
	w := newWorld(t, Config{PingMisses: DefaultPingMisses})
	w.line("c1 register h1 cpus:1")
	for n := 2; n <= 6; n++ {
		for _, line := range []string{"c%d register h%[1]d cpus:1", "operate drain slave=s-%d", "c%d closes"} {
			w.line(fmt.Sprintf(line, n))
		}
	}
	require.Equal(t, map[string]offer.Severity{"slave-silent": offer.SeverityInfo}, severities(w))

	w.line("idle 100s")
	w.line("leader")
	w.line("c1 reregister s-1 h1 cpus:1")
	require.Equal(t, map[string]offer.Severity{"slave-unreachable": offer.SeverityInfo}, severities(w))
	require.NotNil(t, w.core.slaves.get(2).checkLost())

	w.line("wait 25h")
	require.Equal(t, offer.SeverityWarning, severities(w)["slave-unreachable"])
}

func TestTakenDown_ADistantWindowExcusesNothing(t *testing.T) {
	lost := time.Unix(1e9, 0)
	v := &viewData{at: lost.Add(25 * time.Hour)}
	for ahead, want := range map[time.Duration]offer.Severity{time.Hour: offer.SeverityInfo, 720 * time.Hour: offer.SeverityWarning} {
		window := offer.Unavailability{Start: lost.Add(ahead), Duration: 48 * time.Hour}
		s := &slave{state: slaveUnreachable, since: lost, drained: true, maintenance: &Maintenance{Unavailability: window}}
		require.Equal(t, want, v.takenDownProblem(s).Severity, "a window in %v", ahead)
	}
}
