package marathon_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/store/storetest"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

func input(t *testing.T, name string) []byte {
	b, err := os.ReadFile("testdata/" + name + "-a.json")
	require.NoError(t, err)
	return b
}

// The slave has no room for any of them, so no image is pulled.
func TestHandlerAcceptsOrdinaryDefinitions(t *testing.T) {
	s := openWith(t, "cpus:1;mem:1;disk:1")
	for _, x := range []struct{ file, path, want, warning string }{
		{"unknown-field", "/v2/apps", `"id":"/unk-a"`, "/container/docker/type: ignored"},
		{"docker-parameters", "/v2/apps", `"parameters":[{"key":"label","value":"team=billing"}]`, ""},
		{"enum-case", "/v2/apps", `"protocol":"HTTP"`, ""},
		{"ports-both", "/v2/apps", `"portMappings":[{"containerPort":9200`, "/ports: ignored"},
		{"group-role", "/v2/apps", `"role":"billing"`, ""},
		{"bom", "/v2/apps", `"id":"/bom-a"`, ""},
		{"number-form", "/v2/apps", `"instances":2,`, ""},
		{"decimals", "/v2/apps", `"cpus":0.3,`, ""},
		{"pod-bridge", "/v2/pods", `"containerPort":8000`, ""},
	} {
		body := string(input(t, x.file))
		if x.warning != "" {
			status, _, got := s.call("POST", x.path+"?strict=true", body)
			require.Contains(t, []int{400, 422}, status, "%s: %s", x.file, got)
		}
		status, headers, got := s.call("POST", x.path, body)
		require.Equal(t, 201, status, "%s: %s", x.file, got)
		require.Contains(t, got, x.want)
		require.Contains(t, headers.Get("Warning"), x.warning)
		require.Equal(t, x.warning == "", headers.Get("Warning") == "", x.file)
	}
	_, headers, _ := s.call("PUT", "/v2/apps?force=true", "\uFEFF"+`[{"id":"/bom-a"},{"id":"/dec-a","colour":1}]`)
	require.Equal(t, []string{`299 - "/1/colour: ignored: it is not a known field"`}, headers.Values("Warning"))
}

func TestAppWithGPUsRuns(t *testing.T) {
	s := openWith(t, "cpus:1;mem:256;disk:1;gpus:1;ports:[31000-31001]")
	status, _, body := s.call("POST", "/v2/apps", `{"id":"train","cmd":"train","gpus":1}`)
	require.Equal(t, 201, status, body)
	s.until("/v2/apps/train", `"tasksRunning":1`)
}

func TestPodInstanceDeletionAnswersWithAnInstance(t *testing.T) {
	testenv.Integration(t) // slow
	s := open(t)
	s.call("POST", "/v2/pods", `{"id":"/pod","containers":[{"name":"a","exec":{"command":{"shell":"serve"}},"endpoints":[{"name":"web"}]}]}`)
	s.until("/v2/deployments", "=[]")
	id := taskIDs(s)[0]
	status, _, body := s.call("DELETE", "/v2/pods/pod::instances/"+id, "")
	require.Equal(t, 200, status, body)
	var got struct {
		InstanceID struct{ IDString string }
		AgentInfo  struct{ Host string }
		State      struct{ Condition struct{ Str string } }
		TasksMap   map[string]struct {
			Status struct{ NetworkInfo struct{ HostPorts []int } }
		}
	}
	require.NoError(t, json.Unmarshal([]byte(body), &got))
	require.Equal(t, []string{id, "127.0.0.1", "Running"}, []string{got.InstanceID.IDString, got.AgentInfo.Host, got.State.Condition.Str})
	require.Equal(t, []int{31000}, got.TasksMap[id+".a"].Status.NetworkInfo.HostPorts)
}

func (s *service) create(do marathon.Request) {
	_, err := s.ask(do)
	require.NoError(s.t, err)
}

func (s *service) get(path string) string {
	w := httptest.NewRecorder()
	s.m.Handler().ServeHTTP(w, httptest.NewRequest("GET", path, nil))
	return w.Body.String()
}

func TestAppInItsGroupsRoleRuns(t *testing.T) {
	s := serve(t, frameworktest.Config{})
	s.create(marathon.Request{Do: marathon.Create, Body: input(t, "group-role")})
	s.c.Until(time.Minute, func() bool { return s.serves("/billing/api", 1) })
	s.f.Restart(s.next())
	s.c.Run(time.Minute)
	require.True(t, s.serves("/billing/api", 1))
	require.Len(t, s.f.Processes(), 1)
}

func TestPodKeepsItsPersistentVolume(t *testing.T) {
	s := serve(t, frameworktest.Config{Slaves: 4})
	pod := strings.Replace(string(input(t, "pod-volume")), `"containers": [`, `"containers": [{"name":"side","exec":{"command":{"shell":"log"}}},`, 1)
	s.create(marathon.Request{Do: marathon.CreatePod, Body: []byte(pod)})
	stable := func() bool { return s.leads() && s.c.Running() == 2 && len(s.m.Deployments()) == 0 }
	s.c.Until(time.Minute, stable)
	for n := range 2 {
		s.create(marathon.Request{Do: marathon.PutPod, ID: "/vol-a", Body: []byte(strings.Replace(pod, "600", fmt.Sprint(n), 1))})
		s.c.Until(time.Minute, stable)
		s.f.Restart(s.next())
		s.c.Run(30 * time.Second)
	}
	all, volumes := s.f.Processes(), map[string]int{}
	require.Len(t, all, 6)
	for _, p := range all {
		require.Equal(t, all[0].Slave, p.Slave)
		require.Contains(t, fmt.Sprint(p.Task.Command.Environment), "MARATHON_APP_ID")
		for _, v := range p.Task.Resources.Volumes() {
			volumes[v.Volume.ID]++
		}
	}
	require.Equal(t, map[string]int{string(all[0].Task.ID[:len("vol-a.")+36]) + ".main.0": 3}, volumes)
	s.create(marathon.Request{Do: marathon.DeletePod, ID: "/vol-a"})
	s.put(map[string]any{"id": "/all", "cmd": "serve", "instances": 4, "cpus": 4, "mem": 4096, "disk": 4096})
	s.c.Until(time.Minute, func() bool { return s.serves("/all", 4) })
}

func TestPodConstraintsCompareInstances(t *testing.T) {
	s := serve(t, frameworktest.Config{Slaves: 3})
	s.create(marathon.Request{Do: marathon.CreatePod, Body: []byte(`{"id":"/pod","scaling":{"instances":4},
		"scheduling":{"placement":{"constraints":[{"fieldName":"hostname","operator":"UNIQUE"}]}},
		"containers":[{"name":"main","exec":{"command":{"shell":"serve"}}},{"name":"side","exec":{"command":{"shell":"log"}}}]}`)})
	s.c.Run(time.Minute)
	s.f.Restart(s.next())
	s.c.Run(5 * time.Minute)
	perSlave := map[int]int{}
	for _, p := range s.f.Processes() {
		perSlave[p.Slave]++
	}
	require.Equal(t, []int{2, 2, 2}, slices.Collect(maps.Values(perSlave)))
	require.Equal(t, 6, s.c.Running())
}

func TestHealthCheckKillIsTheLastTaskFailure(t *testing.T) {
	s := serve(t, frameworktest.Config{})
	s.failing = true
	s.create(marathon.Request{Do: marathon.Create, Body: input(t, "health-kill")})
	s.c.Run(15 * time.Second)
	s.f.Restart(s.next())
	s.c.Until(time.Minute, s.leads)
	a, _ := s.m.App("/hk-a")
	require.Equal(t, []string{"TASK_KILLED", "killed because its HTTP health check failed: status 500"}, []string{a.LastTaskFailure.State, a.LastTaskFailure.Message})
}

func TestHealthIsUnknownInTheGracePeriod(t *testing.T) {
	s := serve(t, frameworktest.Config{})
	s.failing = true
	body := strings.Replace(string(input(t, "health-grace")), `"maxConsecutiveFailures": 1`, `"maxConsecutiveFailures": 0`, 1)
	s.create(marathon.Request{Do: marathon.Create, Body: []byte(body)})
	s.c.Run(15 * time.Second)
	got := s.get("/v2/apps/hg-a?embed=app.taskStats")
	require.Contains(t, got, `"tasksRunning":1,"tasksHealthy":0,"tasksUnhealthy":0`)
	require.Contains(t, got, `"running":1,"healthy":0,"unhealthy":0`)
	require.NotContains(t, got, "healthCheckResults")
	s.c.Run(10 * time.Minute)
	require.Contains(t, s.get("/v2/apps/hg-a"), `"tasksUnhealthy":1`)
}

func TestUnhealthyUpgradeRollsBack(t *testing.T) {
	s := serve(t, frameworktest.Config{})
	app := map[string]any{"id": "/web", "cmd": "serve", "instances": 3, "upgradeStrategy": map[string]any{"rollbackAfterSeconds": 120},
		"healthChecks": []any{map[string]any{"protocol": "HTTP", "intervalSeconds": 2, "gracePeriodSeconds": 10}}}
	s.put(app)
	s.c.Until(time.Minute, func() bool { return s.serves("/web", 3) })
	app["healthChecks"] = []any{map[string]any{"path": "/broken", "intervalSeconds": 2, "gracePeriodSeconds": 10}}
	s.put(app)
	s.c.Run(115 * time.Second)
	require.Contains(t, s.get("/v2/apps/web"), `"path":"/broken"`)
	s.c.Until(time.Minute, func() bool { return s.serves("/web", 3) })
	require.Contains(t, s.get("/v2/apps/web"), `"path":"/"`)
	for _, p := range s.f.Processes()[:3] {
		require.Zero(t, p.Ended, "the old instances never stopped")
	}
}

func TestFullStoreRefusesOnlyNewDefinitions(t *testing.T) {
	testenv.Integration(t) // slow
	s := serve(t, frameworktest.Config{Slaves: 3})
	for n := range 24 { // too large to be rewritten in one commit
		s.put(map[string]any{"id": fmt.Sprint("/large/a", n), "cmd": "serve", "instances": 0, "env": map[string]any{"A": strings.Repeat("x", 180_000)}})
	}
	s.put(map[string]any{"id": "/db", "cmd": "serve", "instances": 2,
		"container": map[string]any{"type": "MESOS", "volumes": []any{map[string]any{"containerPath": "data", "mode": "RW", "persistent": map[string]any{"size": 1}}}}})
	s.c.Until(time.Minute, func() bool { return s.serves("/db", 2) })
	fill := func() { storetest.Fill(t, s.store, func(done func() bool) { s.c.Until(time.Minute, done) }) }
	fill()
	s.create(marathon.Request{Do: marathon.Put, ID: "/db", Body: []byte(`{"instances":1}`)})
	s.c.Until(time.Minute, func() bool { return s.serves("/db", 1) })
	_, err := s.ask(marathon.Request{Do: marathon.Create, Body: []byte(`{"id":"/new","cmd":"serve"}`)})
	require.ErrorContains(t, err, "could not be stored", "the room that was released is not for new apps")
	require.Equal(t, offer.ReasonLimitReached, err.(*marathon.Error).Reason)
	fill()
	s.create(marathon.Request{Do: marathon.Restart, ID: "/db"})
	s.c.Until(time.Minute, func() bool { return s.serves("/db", 1) && len(s.f.Processes()) == 3 })
	fill()
	s.create(marathon.Request{Do: marathon.DeleteGroup, ID: "/large"})
	s.put(map[string]any{"id": "/new", "cmd": "serve"})
}
