package marathon_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/marathon/spec"
)

// jsonReaders are the ways in which a program turns a file into an app.
var jsonReaders = map[string]func(t *testing.T, file string) *spec.App{
	"Unmarshal": func(t *testing.T, file string) *spec.App {
		app := spec.NewApp("")
		require.NoError(t, json.Unmarshal([]byte(file), app))
		return app
	},
	"UnmarshalWithStatus": func(t *testing.T, file string) *spec.App {
		app := marathon.App{App: spec.NewApp("")}
		require.NoError(t, json.Unmarshal([]byte(file), &app))
		return app.App
	},
	"LoadApp": func(t *testing.T, file string) *spec.App {
		app, err := spec.LoadApp("", []byte(file))
		require.NoError(t, err)
		app.PortDefinitions = spec.NewApp("").PortDefinitions
		return app
	},
	"ReadApp": func(t *testing.T, file string) *spec.App {
		read, err := spec.ReadApp(spec.NewApp(""), "/", []byte(file))
		require.Nil(t, err)
		return read.App
	},
}

func TestClientPut_SendsWhatAFileSays(t *testing.T) {
	s := open(t)
	c := s.goClient()
	for _, fields := range []string{
		`"cpus":0.001,"mem":0.5,"disk":1.5`,
		`"upgradeStrategy":{"maximumOverCapacity":0}`,
		`"upgradeStrategy":{"minimumHealthCapacity":0}`,
		`"fetch":[{"uri":"http://h/a.zip","extract":false},{"uri":"http://h/b.zip"}]`,
		`"check":{"tcp":{},"delaySeconds":0}`,
		`"healthChecks":[{"maxConsecutiveFailures":0}]`,
		`"healthChecks":[{"protocol":"MESOS_TCP","intervalSeconds":5,"timeoutSeconds":2,"delaySeconds":0}]`,
	} {
		want := s.define("/web", fields)
		for name, read := range jsonReaders {
			t.Run(name+"/"+fields, func(t *testing.T) {
				_, err := c.Put(t.Context(), read(t, `{"id":"/web","cmd":"serve","instances":0,`+fields+`}`), false)
				require.NoError(t, err)
				require.Equal(t, want, s.settled("/web"))
			})
		}
		_, err := c.Delete(t.Context(), "/web")
		require.NoError(t, err)
	}
}

func TestClientPut_AFileExcusesNoSlipOfTheProgram(t *testing.T) {
	c := open(t).goClient()
	const file = `{"id":"/web","cmd":"serve","cpus":0.001}`
	for name, read := range jsonReaders {
		app := read(t, file)
		app.CPUs = 2
		_, err := c.Put(t.Context(), app, false)
		require.ErrorContains(t, err, "/cpus", name)
	}

	base := spec.NewApp("")
	base.Mem = 64
	read, invalid := spec.ReadApp(base, "/", []byte(file))
	require.Nil(t, invalid)
	require.NoError(t, json.Unmarshal([]byte(file), base))
	for _, app := range []*spec.App{base, read.App} {
		_, err := c.Put(t.Context(), app, false)
		require.ErrorContains(t, err, "/mem")
		require.NotContains(t, err.Error(), "/cpus")
	}
}

func TestApp_DecodesItsDefinitionAndItsStatus(t *testing.T) {
	var app marathon.App
	require.NoError(t, json.Unmarshal([]byte(`{"id":"/web","tasksRunning":2,"upgradeStrategy":{"rollbackAfterSeconds":9}}`), &app))
	require.Equal(t, "/web", app.ID)
	require.Equal(t, 2, app.TasksRunning)
	require.Equal(t, spec.UpgradeStrategy{MinimumHealthCapacity: 1, MaximumOverCapacity: 1, RollbackAfterSeconds: 9}, app.UpgradeStrategy)

	var embedding struct{ *spec.App }
	require.ErrorContains(t, json.Unmarshal([]byte(`{"id":"/web"}`), &embedding), "its own UnmarshalJSON")
}
