package spec_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// discoveryOf returns how an app's task on the host port 31000 is found.
func discoveryOf(app *spec.App) *offer.Discovery {
	task := offer.Task{ID: "t", Command: &offer.Command{}}
	app.Complete(&task, "host", []int{31000}, nil, "")
	return task.Discovery
}

func TestApp_Discovery(t *testing.T) {
	const bridge = `"networks":[{"mode":"container/bridge"}],"container":{"type":"MESOS","portMappings":[%s]}`
	for _, c := range []struct{ id, fields, want string }{
		{"/shop/db", `"portDefinitions":[{"port":5432}]`, "db.shop 5432 5432 2s"},
		{"/shop/db", fmt.Sprintf(bridge, `{"containerPort":5432,"servicePort":15432}`), "db.shop 5432 15432 2s"},
		{"/db", `"portDefinitions":[{"port":10001,"labels":{"VIP_0":"/db:5432"}}]`, "db 0 10001 2s"},
		{"/db", `"requirePorts":true,"portDefinitions":[{"port":31000}]`, "db 31000 0 2s"},
		{"/worker", `"portDefinitions":[{"port":10000,"name":"default"}]`, "worker 10000 10000 0s"},
		{"/a..b", `"portDefinitions":[{"port":80}]`, "a..b 0 0 2s"}, // from an earlier release: it runs, unpublished
	} {
		app, err := spec.LoadApp(c.id, fmt.Appendf(nil, `{"id":%q,"cmd":"x",%s}`, c.id, c.fields))
		require.NoError(t, err)
		d := discoveryOf(app)
		require.True(t, d.AwaitReady)
		require.Equal(t, c.want, fmt.Sprint(d.Name, " ", d.Ports[0].VirtualPort, d.Ports[0].ServicePort, d.StopDelay))
	}
}

func TestPod_ServicePort(t *testing.T) {
	read := func(network, endpoints string) (*spec.App, *spec.Error) {
		return new(spec.Reader).Pod("", fmt.Appendf(nil, `{"id":"/p","networks":[{"mode":%q}],
			"containers":[{"name":"main","exec":{"command":{"shell":"x"}},"endpoints":[%s]}]}`, network, endpoints))
	}
	for _, c := range []struct{ network, endpoint, want string }{
		{"host", `{"name":"http","servicePort":8000}`, "8000 8000"},
		{"host", `{"name":"http"}`, "0 0"},
		{"host", `{"name":"http","hostPort":31000,"servicePort":8000}`, "8000 8000"},
		{"container/bridge", `{"name":"http","containerPort":80,"servicePort":8000}`, "80 8000"},
	} {
		pod, err := read(c.network, c.endpoint)
		require.Nil(t, err)
		port := discoveryOf(pod.Pod.Parts()[0]).Ports[0]
		require.Equal(t, c.want, fmt.Sprint(port.VirtualPort, port.ServicePort))
	}
	for _, bad := range []string{`{"name":"a","servicePort":65536}`, `{"name":"a","servicePort":-1}`, `{"name":"a","servicePort":80},{"name":"b","servicePort":80}`} {
		_, err := read("host", bad)
		require.Contains(t, err.Details[0].Path, "/servicePort")
	}
}
