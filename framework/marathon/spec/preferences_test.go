package spec_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon/spec"
)

func TestPreferencesAndRunner_ReachTheTask(t *testing.T) {
	read := func(fields string) (*spec.App, *spec.Error) {
		change, bad := spec.ReadApp(spec.NewApp("/a"), "/", []byte(`{"id": "/a", "args": ["serve.wasm"], `+fields+`}`))
		if bad != nil {
			return nil, bad
		}
		return change.App, change.App.Validate()
	}
	want := []core.Constraint{{Field: "disk", Op: core.Is, Value: "ssd"}}
	app, bad := read(`"preferences": [["disk", "is", "ssd"]], "runner": "wasm"`)
	require.Nil(t, bad)
	task := app.Task("t", nil)
	require.Equal(t, want, task.Preferences)
	require.Equal(t, "wasm", task.Task.Runner)

	pod, bad := strict().Pod("/p", []byte(`{"id": "/p", "containers": [{"name": "c", "resources": {"cpus": 1, "mem": 32}, "exec": {"command": {"shell": "x"}}}],
		"scheduling": {"placement": {"preferences": [{"fieldName": "disk", "operator": "IS", "value": "ssd"}]}}}`))
	require.Nil(t, bad)
	require.Equal(t, want, pod.PreferredRules())

	for fields, path := range map[string]string{`"preferences": [["hostname", "UNIQUE"]]`: "/preferences/0", `"runner": "Wasm"`: "/runner"} {
		_, bad := read(fields)
		require.NotNil(t, bad, fields)
		require.ErrorContains(t, bad, path)
	}
}
