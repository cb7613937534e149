package baddays

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
)

// ignore plants a master that ignores some messages.
func ignore[M message.Message](matches func(M) bool) action {
	return func(r *run) {
		r.plant.MasterEvent = func(_ string, ev mastercore.Event) (mastercore.Event, bool) {
			received, _ := ev.(mastercore.Received)
			m, is := received.Message.(M)
			return ev, !is || !matches(m)
		}
	}
}

// Each rule finds a bug that is planted behind the checker's back.
func TestRules_FindPlantedBugs(t *testing.T) {
	api := service("api")
	neverPublish := ignore(func(m *message.SetReady) bool { return m.Ready })
	neverReport := ignore(func(*message.Problems) bool { return true })
	undoRelease := func(r *run) { r.meros("", "apps", "rollback", api.id()) }
	stopOne := func(r *run) { r.meros("", "apps", "scale", api.id(), "2") }

	zoned := service("api", func(s *appSpec) { s.constraint = anyZones })
	drainZoneUnseen := func(r *run) {
		r.cluster.DrainSlave(0, time.Minute)
		r.cluster.DrainSlave(zones, time.Minute)
	}

	for rule, w := range map[string]world{
		"minimum":  story(api, stopOne),
		"returns":  story(api, neverPublish, loseDatabase("api", 15*time.Second)),
		"refills":  story(api, neverPublish, badRelease, crash("api", 1)),
		"complete": story(api, goodRelease, undoRelease),
		"spread":   story(zoned, drainZoneUnseen),
		"uneven":   story(zoned, neverReport, loseZone(0, 3*time.Minute)),
		"named":    story(api, neverReport, badRelease),
	} {
		t.Run(rule, func(t *testing.T) {
			r := play(t, w)
			require.Equal(t, rule, r.broken, r.report())
		})
	}
}
