package baddays

import (
	"maps"
	"slices"
	"testing"
	"time"
)

// service returns an app of three instances, with Marathon's default upgrade strategy.
func service(name string, edits ...func(*appSpec)) appSpec {
	s := appSpec{name: name, instances: 3, minimumCapacity: 1, overCapacity: 1,
		check: marathonCheck, intervalSeconds: 10, warmup: time.Second}
	for _, edit := range edits {
		edit(&s)
	}
	return s
}

func checkedBySlave(s *appSpec)    { s.check = slaveCheck }
func checkedEachMinute(s *appSpec) { s.intervalSeconds = 60 }

// story returns a world of one app, in which the actions are two minutes apart.
func story(spec appSpec, actions ...action) world {
	w := world{apps: []appSpec{spec}}
	for i, do := range actions {
		w.steps = append(w.steps, step{time.Duration(i) * 2 * time.Minute, do})
	}
	return w
}

var (
	goodRelease = deploy(releases{"api": works})
	badRelease  = deploy(releases{"api": crashes})
)

// besideSickSlave releases an app after a slave has returned sick from a drain. Being the emptiest,
// that slave attracts new instances.
func besideSickSlave(api appSpec) world {
	api.instances = 1 // so that a replacement starts only when the sick slave is empty again
	w := story(api, drain(0, time.Minute), sicken(0, forever), goodRelease)
	w.apps = append(w.apps, appSpec{name: "worker", instances: 30})
	return w
}

// fixedWorlds are outages that Meros once made larger or longer than their cause.
var fixedWorlds = map[string]world{
	"ForcedFixUpgradesDependents": {
		apps:  []appSpec{service("api"), service("web", func(s *appSpec) { s.dependsOn = "api" })},
		steps: []step{{0, deploy(releases{"api": crashes, "web": works})}, {time.Minute, goodRelease}},
	},
	"WorkersExitHourly": {
		apps:  []appSpec{{name: "worker", instances: 100, lifetime: time.Hour}},
		steps: []step{{3 * time.Hour, func(*run) {}}},
		tick:  time.Minute,
	},
	"CrashesInStuckUpgrade":  story(service("api"), badRelease, crash("api", 3)),
	"DrainInStuckUpgrade":    story(service("api"), badRelease, onHostOf("api", drain, 20*time.Minute)),
	"LostZoneInStuckUpgrade": story(service("api", func(s *appSpec) { s.constraint = anyZones }), badRelease, loseZone(0, forever)),
	"OneFailedMarathonCheck": story(service("api", checkedEachMinute), loseDatabase("api", 65*time.Second)),
	"OneFailedSlaveCheck":    story(service("api", checkedEachMinute, checkedBySlave), loseDatabase("api", 65*time.Second)),
	"RollbackAfterStop":      story(service("api"), badRelease, scale("api", 0), scale("api", 3), rollBack("api")),
	"RollbackAfterScalingUp": story(service("api"), goodRelease, scale("api", 8), rollBack("api")),
	"SickSlave":              besideSickSlave(service("api")),
}

func TestFixedWorlds(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(fixedWorlds)) {
		t.Run(name, func(t *testing.T) {
			r := play(t, fixedWorlds[name])
			t.Log("\n" + r.report())
			if r.broken != "" {
				t.Error(r.failure)
			}
		})
	}
}
