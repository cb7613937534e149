package spec_test

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

func TestApp_NamedNetworkRunsOnTheBridge(t *testing.T) {
	for path, fields := range map[string]string{
		"/networks/0":               `"networks":[{"mode":"container","name":"dcos"}],"container":{"type":"MESOS","portMappings":[{"containerPort":80,"networkNames":["dcos"]}]}`,
		"/container/docker/network": `"container":{"docker":{"image":"x","network":"USER","portMappings":[{"containerPort":80}]}}`,
		"/ipAddress":                `"ipAddress":{"networkName":"dcos","groups":[],"discovery":{"ports":[{"number":80,"name":"http","protocol":"tcp"}]}}`,
	} {
		var r spec.Reader
		change, err := r.App(spec.NewApp(""), "/", []byte(`{"id":"/web","cmd":"serve",`+fields+`}`))
		require.Nil(t, err, path)
		require.Len(t, r.Warnings, 1, path)
		require.Contains(t, r.Warnings[0], path+": runs on each slave's bridge instead")
		stored, _ := json.Marshal(change.App)
		for _, a := range []*spec.App{change.App, readApp(t, string(stored))} {
			task := a.Task("web.1", nil).Task
			a.Complete(&task, "host", []int{31000}, nil, "")
			require.Equal(t, offer.NetworkBridge, task.Network, path)
			require.Equal(t, []offer.PortMapping{{Host: 31000, Container: 80}}, task.Ports, path)
			_, ports := task.Service()
			require.EqualValues(t, 80, ports[0].VirtualPort, path)
		}
	}
	worker := readApp(t, `{"id":"/worker","cmd":"work","ipAddress":{}}`)
	require.Equal(t, offer.NetworkBridge, worker.Task("worker.1", nil).Task.Network, "also without ports")
}

func TestApp_CheckedPort(t *testing.T) {
	const check = `"healthChecks":[{"port":80}]`
	for fields, want := range map[string]int{
		`"ipAddress":{}`: 31000,
		`"ipAddress":{"discovery":{"ports":[{"number":80,"protocol":"udp"}]}}`:                           31001,
		`"container":{"docker":{"image":"x","network":"USER","portMappings":[{},{"containerPort":80}]}}`: 31001,
		`"container":{"docker":{"image":"x","network":"BRIDGE","portMappings":[{"containerPort":80}]}}`:  80, // of the host
	} {
		a := readApp(t, `{"id":"/web","cmd":"serve",`+fields+`,`+check+`}`)
		require.Equal(t, want, a.CheckedPort(&a.HealthChecks[0], []int{31000, 31001}), fields)
		stored, _ := json.Marshal(a)
		require.True(t, a.SameConfig(readApp(t, string(stored))), "no further mapping when it is sent again")
	}
}

func TestPod_NamedNetworkWarnsOfTheHostNetwork(t *testing.T) {
	var r spec.Reader
	p, err := r.Pod("", []byte(`{"id":"p","networks":[{"mode":"container","name":"dcos"}],"containers":[{"name":"a","image":{"id":"x"}}]}`))
	require.Nil(t, err, "%v", err)
	require.Equal(t, offer.NetworkHost, p.FinishedTasks()[0].Network)
	require.Len(t, r.Warnings, 1)
	require.Contains(t, r.Warnings[0], "the host's network")
}

func TestApp_MarksItsOwnPortWhereItRepeatsTheDefault(t *testing.T) {
	const bridged = `"container":{"docker":{"image":"x","network":"BRIDGE","portMappings":[{"containerPort":3000,"hostPort":31000}]}}`
	for env, want := range map[string]bool{`{}`: false, `{"PORT":"3000"}`: false, `{"PORT":"31000"}`: true} {
		a := readApp(t, `{"id":"/web","env":`+env+`,`+bridged+`}`)
		task := a.Task("web.1", nil).Task
		a.Complete(&task, "host", []int{31000}, nil, "")
		require.Equal(t, want, slices.Contains(task.Command.Environment, offer.Variable{Name: "MARATHON_APP_SETS_PORT", Value: "true"}), env)
	}
}
