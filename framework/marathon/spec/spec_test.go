package spec_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

func readApp(t *testing.T, body string) *spec.App {
	t.Helper()
	c, err := spec.ReadApp(spec.NewApp(""), "/", []byte(body))
	require.Nil(t, err, "%v", err)
	return c.App
}

func TestAnAppHasMarathonsDefaultsAndComesBackAsItWas(t *testing.T) {
	a := readApp(t, `{"id":"/a/web","cmd":"serve","cpus":0.25,"labels":null,"unreachableStrategy":"disabled","healthChecks":[{}],
		"env":{"A":"b","C":{"secret":"d"}},"secrets":{"d":{"source":"/x"}},"container":{"docker":{"image":"nginx"}}}`)
	b, err := json.Marshal(a)
	require.NoError(t, err)
	for _, want := range []string{`"id":"/a/web"`, `"instances":1`, `"cpus":0.25`, `"mem":128`, `"backoffFactor":1.15`, `"maxLaunchDelaySeconds":300`,
		`"upgradeStrategy":{"minimumHealthCapacity":1,"maximumOverCapacity":1}`, `"unreachableStrategy":"disabled"`, `"killSelection":"YOUNGEST_FIRST"`,
		`"portDefinitions":[{"port":0,"protocol":"tcp","name":"default"}]`, `"networks":[{"mode":"host"}]`, `"C":{"secret":"d"}`,
		`{"protocol":"HTTP","path":"/","portIndex":0,"gracePeriodSeconds":300,"intervalSeconds":60,"timeoutSeconds":20,"maxConsecutiveFailures":3`} {
		require.Contains(t, string(b), want)
	}
	again := readApp(t, string(b))
	require.Equal(t, a, again)
	require.True(t, a.SameConfig(again.Scaled(7)))
	again.Cmd = "other"
	require.False(t, a.SameConfig(again))
}

// What another Marathon has shown of its apps and pods, and somebody has kept, is taken as it is.
func TestWhatTheOriginalShowsIsTaken(t *testing.T) {
	a := readApp(t, `{"id":"/db","cmd":"serve","args":null,"user":null,"executor":"","gpus":0,"networks":[{"mode":"host"}],"portDefinitions":[],"tty":null,"check":{"http":{"port":80,"path":"/","scheme":"HTTP"}},
		"container":{"type":"MESOS","docker":null,"linuxInfo":null,"volumes":[{"containerPath":"data","mode":"RW",
			"persistent":{"size":10,"type":"root","maxSize":null,"profileName":null,"constraints":[]}}]},
		"residency":{"relaunchEscalationTimeoutSeconds":3600,"taskLostBehavior":"WAIT_FOREVER"},"unreachableStrategy":"disabled","killSelection":"YOUNGEST_FIRST",
		"upgradeStrategy":{"maximumOverCapacity":0,"minimumHealthCapacity":0},"version":"2018-01-01T00:00:00.000Z","tasksRunning":1,"tasks":[{"id":"db.1"}]}`)
	require.Equal(t, &spec.Persistent{Size: 10, Type: "root"}, a.Container.Volumes[0].Persistent)
	p, err := strict().Pod("", []byte(`{"id":"/pod","user":null,"labels":{},"networks":[{"labels":{},"mode":"host","name":null}],"scaling":{"instances":2,"kind":"fixed","maxInstances":null},
		"containers":[{"name":"a","exec":{"command":{"shell":"serve"}},"healthCheck":null,"image":null,"lifecycle":null,"user":null,"endpoints":[],"artifacts":[]}]}`))
	require.Nil(t, err, "%v", err)
	require.Equal(t, 2, p.Instances)
	_, err = spec.ReadApp(a, "/", []byte(`{"container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10,"constraints":[["path","LIKE","/ssd"]]}}]}}`))
	require.ErrorContains(t, err, "/container/volumes/0/persistent/constraints: has 1, must have none")
}

func TestWhatIsNotSaidStaysAsItIs(t *testing.T) {
	a := readApp(t, `{"id":"web","cmd":"serve","instances":3,"labels":{"a":"b"}}`)
	c, err := spec.ReadApp(a, "/", []byte(`{"id":"other","args":["serve","-v"],"env":{"X":"y"}}`))
	require.Nil(t, err)
	require.Equal(t, "/web", c.App.ID)
	require.Equal(t, 3, c.App.Instances)
	require.Equal(t, map[string]string{"a": "b"}, c.App.Labels)
	require.Empty(t, c.App.Cmd)
	c, err = spec.ReadApp(a, "/", []byte(`{"version":"2015-09-30T09:09:17.614Z"}`))
	require.Nil(t, err)
	require.Equal(t, "2015-09-30T09:09:17.614Z", c.Rollback.String())
}

func TestAWrongFieldIsNamedWithItsValueAndWhatIsAllowed(t *testing.T) {
	deep := strings.Repeat(`{"id":"g","groups":[`, 40) + strings.Repeat(`]}`, 40)
	for _, x := range []struct {
		status     int
		path, body string
	}{
		{400, "/", `{"cmd"`},
		{400, "/", `[]`},
		{400, "/", `"text"`},
		{400, "/id", `{}`},
		{400, "/id", `{"id":"../x"}`},
		{400, "/id", `{"id":"a//b"}`},
		{400, "/id", `{"id":"/a/tasks"}`},
		{400, "/id", `{"id":"A"}`},
		{400, "/id", `{"id":"a b"}`},
		{400, "/id", `{"id":"/"}`},
		{400, "/id", `{"id":"` + strings.Repeat("a", 300) + `"}`},
		{400, "/instanses", `{"instanses":2}`},
		{400, "/instances", `{"instances":"two"}`},
		{400, "/instances", `{"instances":1.5}`},
		{400, "/instances", `{"instances":1e99}`},
		{400, "/cpus", `{"cpus":-1}`},
		{400, "/env/A", `{"env":{"A":[]}}`},
		{400, "/cpus", `{"cpus":0.0001}`},
		{400, "/resourceLimits/cpus", `{"resourceLimits":{"cpus":1e-9}}`},
		{400, "/cmd", `{"cmd":"a","cmd":"b"}`},
		{400, "/env/A", "{\"env\":{\"A\":\"\xff\"}}"},
		{422, "/cmd", `{"cmd":"a\u0000b"}`},
		{422, "/args/1", `{"args":["a","\u0000"]}`},
		{422, "/labels/a", `{"labels":{"a":"\u0000"}}`},
		{422, "/healthChecks/0/command/value", `{"healthChecks":[{"protocol":"COMMAND","command":{"value":"\u0000"}}]}`},
		{422, "/upgradeStrategy/rollbackAfterSeconds", `{"upgradeStrategy":{"rollbackAfterSeconds":-1}}`},
		{400, "/container/docker/parameters/1", `{"container":{"docker":{"image":"x","parameters":[{"key":"volume-driver","value":"local"},{"key":"volume-driver","value":"nfs"}]}}}`},
		{400, "/container/docker/parameters/0", `{"container":{"docker":{"image":"x","parameters":[{"key":"cap-add","value":"ALL"}]}}}`},
		{400, "/container/docker/parameters/0", `{"container":{"docker":{"image":"x","parameters":[{"key":"hostname","value":"a b"}]}}}`},
		{400, "/args", `{"args":["x"],"cmd":"y"}`},
		{400, "/uris", `{"uris":["http://a/b"],"fetch":[{"uri":"http://a/c"}]}`},
		{400, "/networks/0/mode", `{"networks":[{"mode":"overlay"}]}`},
		{400, "/networks", `{"networks":[{"mode":"host"},{"mode":"container/bridge"}]}`},
		{400, "/ipAddress", `{"ipAddress":{},"networks":[{"mode":"host"}]}`},
		{400, "/container/docker/network", `{"container":{"docker":{"image":"x","network":"OVERLAY"}}}`},
		{400, "/container/docker/network", `{"networks":[{"mode":"host"}],"container":{"docker":{"image":"x","network":"BRIDGE"}}}`},
		{400, "/container/portMappings", `{"container":{"docker":{"image":"x"},"portMappings":[{}]}}`},
		{400, "/container/portMappings/0/networkNames", `{"networks":[{"mode":"container/bridge"}],"container":{"type":"MESOS","portMappings":[{"networkNames":"a"}]}}`},
		{400, "/portDefinitions", `{"networks":[{"mode":"container/bridge"}],"portDefinitions":[{"port":80}]}`},
		{422, "/container/portMappings/0/containerPort", `{"container":{"docker":{"image":"x","network":"BRIDGE","portMappings":[{"containerPort":65536}]}}}`},
		{422, "/container/portMappings/0/hostPort", `{"networks":[{"mode":"container/bridge"}],"container":{"type":"MESOS","portMappings":[{"hostPort":70000}]}}`},
		{422, "/container/portMappings/1/servicePort", `{"networks":[{"mode":"container/bridge"}],"container":{"type":"MESOS","portMappings":[{"servicePort":9},{"servicePort":9}]}}`},
		{422, "/container/portMappings/2/hostPort", `{"networks":[{"mode":"container/bridge"}],"container":{"type":"MESOS","portMappings":[{"hostPort":53},{"hostPort":53,"protocol":"udp"},
			{"hostPort":53,"protocol":"udp,tcp"}]}}`},
		{400, "/container/docker/privileged", `{"container":{"docker":{"image":"x","privileged":true}}}`},
		{400, "/container/volumes/0/external", `{"container":{"volumes":[{"containerPath":"x","external":{"size":1}}]}}`},
		{422, "/container/volumes/0/persistent/size", `{"container":{"type":"MESOS","volumes":[{"containerPath":"x","mode":"RW","persistent":{}}]}}`},
		{422, "/upgradeStrategy/maximumOverCapacity", `{"container":{"type":"MESOS","volumes":[{"containerPath":"x","mode":"RW","persistent":{"size":1}}]},
			"upgradeStrategy":{}}`},
		{400, "/unreachableStrategy", `{"unreachableStrategy":"never"}`},
		{400, "/healthChecks/0/intervall", `{"healthChecks":[{"intervall":1}]}`},
		{422, "/cmd", `{"cmd":""}`},
		{422, "/instances", `{"instances":1000000000}`},
		{422, "/instances", `{"instances":-1}`},
		{422, "/cpus", `{"cpus":0,"mem":0}`},
		{422, "/executor", `{"executor":"/x"}`},
		{422, "/upgradeStrategy/minimumHealthCapacity", `{"upgradeStrategy":{"minimumHealthCapacity":2}}`},
		{422, "/upgradeStrategy", `{"labels":{"MARATHON_SINGLE_INSTANCE_APP":"1"}}`},
		{422, "/backoffFactor", `{"backoffFactor":0.5}`},
		{422, "/killSelection", `{"killSelection":"ANY"}`},
		{422, "/unreachableStrategy/expungeAfterSeconds", `{"unreachableStrategy":{"inactiveAfterSeconds":5,"expungeAfterSeconds":4}}`},
		{422, "/portDefinitions/1/name", `{"portDefinitions":[{"name":"a"},{"name":"a"}]}`},
		{422, "/portDefinitions/0/port", `{"ports":[70000]}`},
		{422, "/healthChecks/0/protocol", `{"healthChecks":[{"protocol":"ICMP"}]}`},
		{422, "/healthChecks/0/portIndex", `{"healthChecks":[{"portIndex":3}]}`},
		{422, "/healthChecks/0/path", `{"healthChecks":[{"path":"x y"}]}`},
		{422, "/healthChecks/0/command/value", `{"healthChecks":[{"protocol":"COMMAND"}]}`},
		{422, "/healthChecks", `{"healthChecks":[{"protocol":"MESOS_HTTP","gracePeriodSeconds":90000}]}`},
		{422, "/check", `{"check":{"tcp":{},"intervalSeconds":-1}}`},
		{422, "/check", `{"check":{"tcp":{},"timeoutSeconds":600}}`},
		{422, "/check", `{"check":{"http":{"path":"health"}}}`},
		{422, "/check", `{"check":{"exec":{"command":{}}}}`},
		{422, "/readinessChecks/0/portName", `{"readinessChecks":[{}]}`},
		{422, "/constraints/0/1", `{"constraints":[["rack","NEAR"]]}`},
		{422, "/constraints/0", `{"constraints":[["rack"]]}`},
		{422, "/constraints/0", `{"constraints":[["rack","LIKE","((a{100}){100}){100}"]]}`},
		{422, "/constraints/0", `{"constraints":[["rack","LIKE","("]]}`},
		{422, "/dependencies", `{"dependencies":["/web"]}`},
		{422, "/env/A/secret", `{"env":{"A":{"secret":"s"}}}`},
		{422, "/fetch/0/uri", `{"fetch":[{"uri":"gopher://x/y"}]}`},
		{422, "/container/volumes/0", `{"container":{"type":"MESOS","volumes":[{"containerPath":"x","hostPath":"../y","mode":"RW"}]}}`},
		{422, "/container/volumes/0/mode", `{"container":{"type":"MESOS","volumes":[{"containerPath":"x","hostPath":"/y","mode":"RWX"}]}}`},
		{422, "/container/docker/image", `{"container":{}}`},
		{422, "/resourceLimits/cpus", `{"resourceLimits":{"cpus":0.5}}`},
	} {
		base := spec.NewApp("/web")
		base.Cmd = "serve"
		if x.path == "/id" {
			base.ID = ""
		}
		if x.path == "/cmd" {
			base.Cmd = ""
		}
		_, err := spec.ReadApp(base, "/", []byte(x.body))
		require.NotNil(t, err, x.body)
		require.Equal(t, x.status, err.Status, "%s: %v", x.body, err)
		require.Equal(t, x.path, err.Details[0].Path, "%s: %v", x.body, err)
		require.Regexp(t, "must|allowed|is not a known field|is not allowed|is missing|is not JSON|contains", err.Details[0].Errors[0], x.body)
	}
	_, err := spec.ReadApp(spec.NewApp("/web"), "/", []byte(`{"cmd":"`+strings.Repeat("x", spec.MaxBody)+`"}`))
	require.Equal(t, 400, err.Status)
	_, err = spec.ReadApp(spec.NewApp("/web"), "/", []byte(`{"Instances":1}`))
	require.ErrorContains(t, err, "did you mean instances?")
	_, err = strict().Group("/", []byte(deep))
	require.ErrorContains(t, err, "deep")
	_, err = strict().Group("", []byte(`{"id":"a","apps":[{"id":"/b/x","cmd":"x"}]}`))
	require.ErrorContains(t, err, "must be inside the group /a")
	_, err = strict().Group("", []byte(`{"id":"a","groups":[{"id":"b","apps":[{"id":"x","cmd":"x","instances":-1}]}]}`))
	require.Equal(t, "/groups/0/apps/0/instances", err.Details[0].Path)
	_, err = strict().Group("", []byte(`{"id":"a","dependencies":["/b"`+strings.Repeat(`,"/b"`, 100)+`]}`))
	require.ErrorContains(t, err, "/dependencies: has 101, must have at most 100")
	_, err = strict().Group("", []byte(`{"id":"a","groups":[{"id":"b"}`+strings.Repeat(`,{"id":"b"}`, 10_000)+`]}`))
	require.ErrorContains(t, err, "/groups/10000: is one too many")
	for path, body := range map[string]string{
		"/containers":                       `{"id":"p"}`,
		"/containers/0/name":                `{"id":"p","containers":[{"name":"a/b","exec":{"command":{"shell":"x"}}}]}`,
		"/containers/0/cmd":                 `{"id":"p","containers":[{"name":"a"}]}`,
		"/volumes/1/host":                   `{"id":"p","volumes":[{"name":"v"},{"name":"w","host":"data"}],"containers":[{"name":"a"}]}`,
		"/volumes/0":                        `{"id":"p","volumes":[{"name":"v","host":"/a","secret":"s"}],"containers":[{"name":"a"}]}`,
		"/volumes/1/name":                   `{"id":"p","volumes":[{"name":"v"},{"name":"v"}],"containers":[{"name":"a"}]}`,
		"/containers/0/volumeMounts/0/name": `{"id":"p","containers":[{"name":"a","volumeMounts":[{"name":"v"}]}]}`,
		"/scaling/kind":                     `{"id":"p","scaling":{"kind":"auto"},"containers":[{"name":"a"}]}`,
		"/constraints/0/1":                  `{"id":"p","scheduling":{"placement":{"constraints":[{"fieldName":"x","operator":"NEAR"}]}},"containers":[{"name":"a"}]}`,
	} {
		_, err = strict().Pod("", []byte(body))
		require.NotNil(t, err, body)
		require.Equal(t, path, err.Details[0].Path, body)
	}
}

func TestContainersOfAnInstanceShareItsVolumes(t *testing.T) {
	p, err := strict().Pod("", []byte(`{"id":"p","volumes":[{"name":"cache"},{"name":"host","host":"/srv"},{"name":"spare"}],"containers":[
		{"name":"a","exec":{"command":{"shell":"x"}},"volumeMounts":[{"name":"cache","mountPath":"/var/cache"},{"name":"host","mountPath":"/srv"}]},
		{"name":"b","exec":{"command":{"shell":"x"}},"volumeMounts":[{"name":"cache","mountPath":"in","readOnly":true}]}]}`))
	require.Nil(t, err, "%v", err)
	volumes := func(part int, id string) []offer.Volume { return p.Pod.Parts()[part].Task(id, nil).Task.Volumes }
	first := volumes(0, "p.instance-1.a")
	require.NotEmpty(t, first[0].Shared)
	require.Equal(t, []offer.Volume{{ContainerPath: "/var/cache", Shared: first[0].Shared}, {ContainerPath: "/srv", HostPath: "/srv"}}, first)
	require.Equal(t, []offer.Volume{{ContainerPath: "in", Shared: first[0].Shared, ReadOnly: true}}, volumes(1, "p.instance-1.b"))
	require.NotEqual(t, first[0].Shared, volumes(0, "p.instance-2.a")[0].Shared, "another instance has its own")
}

func TestATaskFindsItsPortsAndItsAppInTheEnvironment(t *testing.T) {
	a := readApp(t, `{"id":"/group/app","cmd":"serve","env":{"HOST":"mine"},"labels":{"my-label":"x"},"requirePorts":true,
		"portDefinitions":[{"port":0,"name":"http-api"},{"port":8080}],"healthChecks":[{"protocol":"MESOS_HTTP","portIndex":1,"gracePeriodSeconds":0}]}`)
	task := a.Task("group_app.1", nil)
	require.Equal(t, "app.group", task.Task.Name)
	require.Equal(t, 1, task.Ports)
	require.Contains(t, task.Task.Resources.String(), "ports:[8080-8080]")
	ports := a.Ports([]uint64{31005})
	require.Equal(t, []int{31005, 8080}, ports)
	a.Complete(&task.Task, "host-1", ports, nil, "")
	vars := map[string]string{}
	for _, v := range task.Task.Command.Environment {
		vars[v.Name] = v.Value
	}
	for name, want := range map[string]string{"HOST": "mine", "PORT": "31005", "PORT0": "31005", "PORT1": "8080", "PORTS": "31005,8080", "PORT_8080": "8080",
		"PORT_31005": "31005", "PORT_HTTP_API": "31005", "MESOS_TASK_ID": "group_app.1", "MARATHON_APP_ID": "/group/app", "MARATHON_APP_LABELS": "MY_LABEL",
		"MARATHON_APP_LABEL_MY_LABEL": "x", "MARATHON_APP_RESOURCE_CPUS": "1", "MARATHON_APP_RESOURCE_MEM": "128"} {
		require.Equal(t, want, vars[name], name)
	}
	require.Equal(t, uint16(8080), task.Task.Health.Port)
	require.Zero(t, task.Task.Health.EffectiveGrace())
	require.NoError(t, offercheck.ValidateChecks(&task.Task))
}

// So an image finds a persistent volume where it looks for its data.
func TestAVolumesPathMayBeInTheSandbox(t *testing.T) {
	a := readApp(t, `{"id":"/db","role":"db","container":{"type":"DOCKER","docker":{"image":"mysql"},"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10}},
		{"containerPath":"/var/lib/mysql","hostPath":"data","mode":"RW"},{"containerPath":"/etc/db","hostPath":"/srv/db","mode":"RO"}]}}`)
	require.Equal(t, []offer.Volume{{ContainerPath: "/var/lib/mysql", SandboxPath: "data"}, {ContainerPath: "/etc/db", HostPath: "/srv/db", ReadOnly: true}},
		a.Task("db.1", nil).Task.Volumes)
}

func TestABridgedAppHasThePortsOfItsHost(t *testing.T) {
	a := readApp(t, `{"id":"/web","container":{"docker":{"image":"nginx","network":"BRIDGE","portMappings":[{"name":"http","servicePort":10001,"labels":{"a":"b"}},
		{"containerPort":8443,"hostPort":8443,"protocol":"udp"}]}},"ports":[10001,0],"healthChecks":[{"protocol":"TCP","portIndex":1}]}`)
	b, err := json.Marshal(a)
	require.NoError(t, err)
	require.Contains(t, string(b), `"networks":[{"mode":"container/bridge"}]`)
	require.NotContains(t, string(b), "portDefinitions", "load balancers would look there")
	require.Equal(t, a, readApp(t, string(b)))
	task := a.Task("web.1", nil)
	require.Equal(t, 1, task.Ports)
	require.Contains(t, task.Task.Resources.String(), "ports:[8443-8443]")
	vars := map[string]string{}
	placed := task.Task
	a.Complete(&placed, "h", a.Ports([]uint64{31005}), nil, "MY_")
	for _, v := range placed.Command.Environment {
		vars[v.Name] = v.Value
	}
	for name, want := range map[string]string{"MY_HOST": "h", "MY_PORT": "31005", "MY_PORTS": "31005,8443", "MY_PORT1": "8443", "MY_PORT_31005": "31005", "MY_PORT_HTTP": "31005",
		"MY_PORT_8443": "8443", "MARATHON_APP_ID": "/web"} {
		require.Equal(t, want, vars[name], name)
	}

	require.Equal(t, offer.NetworkHost, task.Task.Network)

	plain := readApp(t, `{"id":"/web","cmd":"serve","networks":[{"mode":"container/bridge"}]}`)
	require.Equal(t, []spec.Port{{Protocol: "tcp", Name: "default"}}, plain.Served())
	require.Empty(t, readApp(t, `{"id":"/web","cmd":"serve","networks":[{"mode":"container/bridge"}],"container":{"type":"MESOS","portMappings":[]}}`).Served())
	c, bad := spec.ReadApp(plain, "/", []byte(`{"networks":[{"mode":"host"}]}`))
	require.Nil(t, bad, "%v", bad)
	require.Len(t, c.App.PortDefinitions, 1)
}

func TestAnAppThatListensOnAPortOfItsOwnHasItsOwnNetwork(t *testing.T) {
	a := readApp(t, `{"id":"/web","container":{"docker":{"image":"nginx","network":"BRIDGE","portMappings":[{"containerPort":80,"hostPort":0},
		{"containerPort":53,"hostPort":5353,"protocol":"udp,tcp"},{}]}},"healthChecks":[{"protocol":"MESOS_TCP","portIndex":0}]}`)
	task := a.Task("web.1", nil)
	require.Equal(t, offer.NetworkBridge, task.Task.Network)
	a.Complete(&task.Task, "h", a.Ports([]uint64{31005, 31006}), nil, "")
	require.Equal(t, []offer.PortMapping{{Host: 31005, Container: 80}, {Host: 5353, Container: 53, UDP: true}, {Host: 5353, Container: 53}, {Host: 31006, Container: 31006}}, task.Task.Ports)
	require.EqualValues(t, 80, task.Task.Health.Port, "the slave looks in there")
	require.Contains(t, task.Task.Command.Environment, offer.Variable{Name: "PORT_80", Value: "31005"})
}

func FuzzReadApp(f *testing.F) {
	f.Add([]byte(`{"id":"/a","cmd":"x","constraints":[["a","GROUP_BY","2"]],"ports":[0],"container":{"volumes":[{}]}}`))
	f.Add([]byte(`{"id":"/a","cmd":"x","networks":[{"mode":"container/bridge"}],"container":{"type":"MESOS","portMappings":[{"containerPort":1,"hostPort":1}]},"ports":[0]}`))
	f.Add([]byte(`{"id":"/a","containers":[{"name":"x"}],"groups":[{"id":"b"}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		c, err := new(spec.Reader).App(spec.NewApp(""), "/", body)
		if err == nil && c.App != nil {
			b, bad := json.Marshal(c.App)
			require.NoError(t, bad)
			again, err := new(spec.Reader).App(spec.NewApp(c.App.ID), "/", b)
			require.Nil(t, err, "%s: %v", b, err)
			require.True(t, again.App.SameConfig(c.App))
			loaded, bad := spec.LoadApp(c.App.ID, b)
			require.NoError(t, bad)
			require.True(t, loaded.SameConfig(c.App))
			task := c.App.Task("x", nil)
			c.App.Complete(&task.Task, "h", c.App.Ports([]uint64{1, 2, 3}), nil, "")
		}
		_, _ = strict().Group("", body)
		_, _ = strict().Pod("", body)
	})
}
