package marathoncore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

func TestLoad_RunnerAndPreferencesFixtures(t *testing.T) {
	onSSD := []core.Constraint{{Field: "disk", Op: core.Is, Value: "ssd"}}
	task := loadFixture(t, "store-runner.json").c.latest("/a").def.Task("a.1", nil)
	require.Equal(t, "wasm", task.Task.Runner)
	require.Equal(t, onSSD, task.Preferences)
	require.Equal(t, onSSD, loadFixture(t, "store-pod-preferences.json").c.latest("/p").def.PreferredRules())
}

func TestRunner_ACommandCheckLimitsThePlacement(t *testing.T) {
	slave := offer.Support{Runners: offer.Runners("").With("wasm", offer.AbilityExec)}
	for check, missing := range map[string]offer.Abilities{
		`{"protocol": "COMMAND", "command": {"value": "true"}}`: offer.AbilityExec,
		`{"protocol": "MESOS_TCP"}`:                             0,
	} {
		change, bad := spec.ReadApp(spec.NewApp("/a"), "/", []byte(`{"id": "/a", "cmd": "serve", "runner": "wasm", "healthChecks": [`+check+`]}`))
		require.Nil(t, bad)
		task := change.App.Task("a.1", nil).Task
		require.Equal(t, missing, slave.Missing(task.Needs()), check)
		require.Equal(t, missing, missingOn(slave, change.App), check)
	}
}
