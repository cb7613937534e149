package spec_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func strict() *spec.Reader { return &spec.Reader{Strict: true} }

// Each ordinary form gives the same app as its clean form.
func TestReaderOrdinaryForms(t *testing.T) {
	const image = `"container":{"docker":{"image":"x"`
	for _, x := range []struct{ ordinary, clean, warning string }{
		{`"instances":2.0,"ports":[8e1],"backoffSeconds":1E1`, `"instances":2,"ports":[80],"backoffSeconds":10`, ""},
		{`"cpus":5e-1,"mem":30.30000000000000004,"disk":1.0005e3`, `"cpus":0.5,"mem":30.3,"disk":1000.5`, ""},
		{`"resourceLimits":{"cpus":"2.5"}`, `"resourceLimits":{"cpus":2.5}`, ""},
		{`"resourceLimits":{"cpus":2.5e0}`, `"resourceLimits":{"cpus":2.5}`, ""},
		{`"args":["sleep",60,true],"env":{"A":1.0},"labels":{"a":false}`, `"args":["sleep","60","true"],"env":{"A":"1.0"},"labels":{"a":"false"}`, ""},
		{`"constraints":[["rack","MAX_PER",2]]`, `"constraints":[["rack","MAX_PER","2"]]`, ""},
		{`"killSelection":"oldest_first","networks":[{"mode":"HOST"}],"portDefinitions":[{"protocol":"TCP,UDP"}],"healthChecks":[{"protocol":"Mesos_Http"}]`,
			`"killSelection":"OLDEST_FIRST","portDefinitions":[{"protocol":"udp,tcp"}],"healthChecks":[{"protocol":"MESOS_HTTP"}]`, ""},
		{`"container":{"type":"mesos","volumes":[{"containerPath":"a/","hostPath":"/a/","mode":"ro"}]}`, `"container":{"type":"MESOS","volumes":[{"containerPath":"a","hostPath":"/a","mode":"RO"}]}`, ""},
		{`"healthChecks":[{"path":"ping"}]`, `"healthChecks":[{"path":"/ping"}]`, ""},
		{`"uris":["http://a/b"],"fetch":[]`, `"fetch":[{"uri":"http://a/b"}]`, ""},
		{`"instanses":2,"instances":3`, `"instances":3`, "/instanses: ignored: it is not a known field; did you mean instances?"},
		{`"memory":2`, `"instances":1`, "/memory: ignored: it is not a known field; did you mean mem?"},
		{`"_env":{}`, `"instances":1`, "/_env: ignored: it is not a known field"},
		{`"instanses":null`, `"instances":1`, ""},
		{image + `,"portMappings":[{"containerPort":80}]}}`, image + `}}`, "/container/portMappings: ignored"},
		{image + `,"network":"bridge"}},"portDefinitions":[{"port":80}]`, image + `,"network":"BRIDGE"}}`, "/portDefinitions: ignored"},
	} {
		base := spec.NewApp("/web")
		base.Cmd = "serve"
		want, err := spec.ReadApp(base, "/", []byte("{"+x.clean+"}"))
		require.Nil(t, err, "%s: %v", x.clean, err)
		var r spec.Reader
		body := []byte("\uFEFF{\r\n" + x.ordinary + "}\r\n")
		got, err := r.App(base, "/", body)
		require.Nil(t, err, "%s: %v", x.ordinary, err)
		require.Equal(t, want, got)
		_, strict := spec.ReadApp(base, "/", body)
		if x.warning == "" {
			require.Empty(t, r.Warnings)
			require.Nil(t, strict)
			continue
		}
		require.Len(t, r.Warnings, 1)
		require.Contains(t, r.Warnings[0], x.warning)
		require.Equal(t, 400, strict.Status)
	}
}

func TestReaderWarningsHaveFullPaths(t *testing.T) {
	var r spec.Reader
	_, err := r.Group("/g", []byte(`{"apps":[{"id":"a","cmd":"x","one":1}],"pods":[{"id":"p","containers":[{"name":"c","exec":{"command":{"shell":"x"}},"two":2}]}]}`))
	require.Nil(t, err, "%v", err)
	require.Equal(t, []string{"/apps/0/one: ignored: it is not a known field", "/pods/0/containers/0/two: ignored: it is not a known field"}, r.Warnings)
}

func TestAppTaskAppliesDockerSettings(t *testing.T) {
	var r spec.Reader
	c, err := r.App(spec.NewApp("/web"), "/", []byte(`{"env":{"A":"app"},"container":{"docker":{"image":"x","forcePullImage":true,"parameters":[{"key":"label","value":"team=billing"},
		{"key":"env","value":"A=docker"},{"key":"hostname","value":"web"},{"key":"user","value":1000},{"key":"log-driver","value":"syslog"},
		{"key":"workdir","value":"/srv"},{"key":"ulimit","value":"nofile=64"},{"key":"shm-size","value":"1m"}]}}}`))
	require.Nil(t, err, "%v", err)
	require.Equal(t, []string{"/container/docker/parameters/4: ignored: it sets log-driver, but a task's output goes to its sandbox"}, r.Warnings)
	task := c.App.Task("web.1", nil).Task
	c.App.Complete(&task, "h", []int{1}, nil, "")
	require.Equal(t, offer.PullAlways, task.Image.Pull)
	require.Equal(t, []any{"/srv", []offer.Rlimit{{Name: "nofile", Soft: 64, Hard: 64}}, uint64(1 << 20)}, []any{task.WorkingDir, task.Rlimits, task.ShmSize})
	require.Equal(t, []resource.Label{{Key: "team", Value: "billing"}}, task.Labels)
	require.Equal(t, []string{"web", "1000"}, []string{task.Hostname, task.Command.User})
	require.Contains(t, task.Command.Environment, offer.Variable{Name: "A", Value: "docker"})
	require.Equal(t, offer.PullDefault, readApp(t, `{"id":"a","container":{"docker":{"image":"x"}}}`).Task("a.1", nil).Task.Image.Pull)
}

func TestPodBridgePortsAndVolumes(t *testing.T) {
	p, err := strict().Pod("", []byte(`{"id":"p","role":"db","networks":[{"mode":"container/bridge"}],"secrets":{"key":{"source":"tls/key"}},"environment":{"A":{"secret":"key"}},
		"volumes":[{"name":"data","persistent":{"size":10}},{"name":"key","secret":"key"}],
		"containers":[{"name":"a","image":{"id":"x","forcePull":true},"endpoints":[{"name":"web","containerPort":80,"hostPort":0,"protocol":["tcp","udp"]}],
			"healthCheck":{"http":{"endpoint":"web"}},"volumeMounts":[{"name":"data","mountPath":"data"},{"name":"key","mountPath":"key.pem"}]}]}`))
	require.Nil(t, err, "%v", err)
	stored, bad := json.Marshal(p.Pod)
	require.NoError(t, bad)
	loaded, bad := spec.LoadPod(stored)
	require.NoError(t, bad)
	require.Equal(t, p, loaded)

	part := p.Pod.Parts()[0]
	task := part.Task("p.1.a", nil)
	part.Complete(&task.Task, "h", part.Ports([]uint64{31000}), map[string][]byte{"key": []byte("secret")}, "")
	require.Equal(t, offer.NetworkBridge, task.Task.Network)
	require.Equal(t, []offer.PortMapping{{Host: 31000, Container: 80, UDP: true}, {Host: 31000, Container: 80}}, task.Task.Ports)
	require.EqualValues(t, 80, task.Task.Health.Port)
	require.Equal(t, offer.PullAlways, task.Task.Image.Pull)
	require.Equal(t, []offer.Volume{{ContainerPath: "key.pem", ReadOnly: true, Secret: []byte("secret")}}, task.Task.Volumes)
	require.Contains(t, task.Task.Command.Environment, offer.Variable{Name: "MEROS_SECRET_SOURCES", Value: "tls/key"})
	require.Equal(t, "data", task.Volumes[0].Path)
	require.True(t, p.Resident() && p.UnreachableStrategy.Disabled)
}

func TestLoadAppRestoresWhatWasStored(t *testing.T) {
	for _, body := range []string{
		`{"id":"a","cmd":"x","portDefinitions":[],"env":{"A":"b","C":{"secret":"d"}},"secrets":{"d":{"source":"e"}},"resourceLimits":{"mem":"unlimited"},
			"unreachableStrategy":{"inactiveAfterSeconds":1,"expungeAfterSeconds":2},"check":{"tcp":{"port":1}},"taskKillGracePeriodSeconds":0}`,
		`{"id":"a","unreachableStrategy":"disabled","container":{"docker":{"image":"x","network":"BRIDGE","parameters":[{"key":"env","value":"A=b"}]}},"healthChecks":[{}]}`,
	} {
		a := readApp(t, body)
		stored, err := json.Marshal(a)
		require.NoError(t, err)
		loaded, err := spec.LoadApp(a.ID, stored)
		require.NoError(t, err)
		require.Equal(t, a, loaded)
	}
}

func TestReader_RefusesNearMisses(t *testing.T) {
	for fields, want := range map[string]string{
		`"acess":"tenant"`:                             "/acess: is not a known field; did you mean access?",
		`"acess":"tenant","access":null`:               "/acess: is not a known field; did you mean access?",
		`"healthchecks":[]`:                            "did you mean healthChecks?",
		`"container":{"volume":[]}`:                    "/container/volume: is not a known field; did you mean volumes?",
		`"secrets":{"s":{"Source":"s","onChang":"x"}}`: "/secrets/s/onChang: is not a known field; did you mean onChange?",
	} {
		_, err := new(spec.Reader).App(spec.NewApp("/a"), "/", []byte(`{"cmd":"x",`+fields+`}`))
		require.NotNil(t, err, fields)
		require.Len(t, err.Details, 1)
		require.ErrorContains(t, err, want)
	}
	_, err := new(spec.Reader).Pod("/p", []byte(`{"containers":[{"name":"c","healthCheck":{"http":{"endpoint":"e","pth":"/"}}}]}`))
	require.NotNil(t, err)
	require.ErrorContains(t, err, "/containers/0/healthCheck/http/pth: is not a known field; did you mean path?")
}
