package masterhttp_test

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func serve(h http.Handler, method, path, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
	return w
}

func TestCompatChangesAnswersOnlyWhenAskedFor(t *testing.T) {
	s := source(aView(t))
	s.Version = "own"
	plain := masterhttp.New(s)
	s.MesosCompat = true
	compat := masterhttp.New(s)

	require.JSONEq(t, `{"version":"own"}`, serve(plain, "GET", "/version?jsonp=f", "").Body.String())
	require.Regexp(t, `^a\.b_0\({"version":"1.11.0",.*}\);$`, serve(compat, "GET", "/version?jsonp=a.b_0", "").Body.String())
	require.Equal(t, "text/javascript", serve(compat, "GET", "/state?jsonp=f", "").Header().Get("Content-Type"))
	require.Equal(t, 400, serve(compat, "GET", "/version?jsonp=alert(1)//", "").Code)
	require.NotContains(t, serve(compat, "GET", "/explain?jsonp=f", "").Body.String(), "f(", "an error is no script")

	tasks := func(h http.Handler) any {
		_, _, answer := get(t, h, "GET", "/frameworks", "")
		return answer["frameworks"].([]any)[0].(map[string]any)["tasks"]
	}
	require.Equal(t, 1.0, tasks(plain))
	require.Equal(t, "t1", tasks(compat).([]any)[0].(map[string]any)["id"])
	require.Equal(t, 404, serve(plain, "POST", "/teardown", "frameworkId=f-1").Code)
}

func TestCompatWriteEndpoints(t *testing.T) {
	var made []message.Operate
	s := source(aView(t))
	s.MesosCompat = true
	s.Operate = func(_ context.Context, call message.Operate) error {
		made = append(made, call)
		return nil
	}
	h := masterhttp.New(s)
	const cpus = `[{"name":"cpus","type":"SCALAR","scalar":{"value":2}}]`
	two := resource.Must("cpus:2")
	for _, c := range []struct {
		method, path, body string
		status             int
		want               []message.Operate
	}{
		{"POST", "/master/teardown", "frameworkId=f-1", 200, []message.Operate{{Verb: message.VerbTeardown, Framework: "f-1"}}},
		{"POST", "/reserve", "slaveId=s-1&resources=" + url.QueryEscape(cpus), 202, []message.Operate{{Verb: message.VerbReserve, Slave: "s-1", Resources: two}}},
		{"POST", "/destroy-volumes", "slaveId=s-1&volumes=" + url.QueryEscape(cpus), 202, []message.Operate{{Verb: message.VerbDestroy, Slave: "s-1", Resources: two}}},
		{"PUT", "/weights", `[{"role":"web","weight":2}]`, 200, []message.Operate{{Verb: message.VerbSetWeight, Role: "web", Weight: 2000}}},
		{"POST", "/quota", `{"role":"web","guarantee":` + cpus + `}`, 200,
			[]message.Operate{{Verb: message.VerbSetQuota, Role: "web", Guarantee: two.Quantities(), Limit: two.Quantities()}}},
		{"DELETE", "/quota/eng/web", "", 200, []message.Operate{{Verb: message.VerbSetQuota, Role: "eng/web"}}},
		{"POST", "/teardown", "", 400, nil},
		{"POST", "/reserve", `slaveId=s-1&resources=[],"type":"TEARDOWN"`, 400, nil},
		{"PUT", "/weights", "{", 400, nil},
		{"POST", "/quota", `{"role":"web"}`, 400, nil},
		{"POST", "/quota", `{"role":"web","guarantee":[{"name":"ports","type":"RANGES","ranges":{"range":[{"begin":1,"end":2}]}}]}`, 400, nil},
		{"POST", "/quota", `{"role":"web","guarantee":[{"name":"cpus","type":"SCALAR","scalar":{"value":2},"role":"web"}]}`, 400, nil},
	} {
		made = nil
		w := serve(h, c.method, c.path, c.body)
		require.Equal(t, c.status, w.Code, "%s %s: %s", c.method, c.path, w.Body)
		require.Equal(t, c.want, made, "%s %s", c.method, c.path)
	}

	made = nil
	r := httptest.NewRequest("POST", "/teardown", strings.NewReader("frameworkId=f-1"))
	r.Header.Set("Sec-Fetch-Site", "cross-site")
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	require.Equal(t, 403, w.Code, "a form on another site")
	require.Empty(t, made)
}

func TestRouteMatchesByLongestPrefix(t *testing.T) {
	for path, want := range map[string]string{"/api/v1/operator": "/api/v1", "/master/api/v1/": "/api/v1", "/master/api/v1/scheduler": "/api/v1/scheduler",
		"/api/v1/scheduler/x": "/api/v1/scheduler", "/api/v1/schedulers": "/api/v1", "/api/v10": "/api/v10", "/master/state": "/master/state"} {
		require.Equal(t, want, masterhttp.Route(path), path)
	}
}

func TestStateFiltersAndOrder(t *testing.T) {
	h := masterhttp.New(source(aBusyView(t)))
	list := func(path, key, field string) (out []string) {
		code, _, answer := get(t, h, "GET", path, "")
		require.Equal(t, 200, code, path)
		for _, row := range answer[key].([]any) {
			out = append(out, fmt.Sprint(row.(map[string]any)[field]))
		}
		return out
	}
	require.Equal(t, []string{"s-2"}, list("/slaves?slave_id=s-2", "slaves", "id"))
	require.Equal(t, []string{"f-2"}, list("/frameworks?framework_id=f-2", "frameworks", "id"))
	require.Empty(t, list("/frameworks?framework_id=f-9", "frameworks", "id"))
	require.Equal(t, []string{"t1"}, list("/tasks?slave_id=s-1&framework_id=f-1", "tasks", "id"))
	require.Contains(t, list("/roles", "roles", "name"), "*", "it has a framework and no settings")
	require.Equal(t, 400, serve(h, "GET", "/tasks?order=up", "").Code)
}

func TestTasksInOrderIncludeEndedOnes(t *testing.T) {
	c := aCluster(t)
	end := &offer.Status{TaskID: "t1", SlaveID: "s-1", State: offer.Finished, UUID: offer.UUID{4}, Time: c.now}
	c.step(mastercore.Received{Conn: 1, Message: &message.StatusUpdate{Framework: "f-1", Latest: offer.Finished, Status: end}})
	c.step(mastercore.Received{Conn: 2, Message: &message.Acknowledge{Slave: "s-1", Task: "t1", UUID: end.UUID}})
	h := masterhttp.New(source(c.core.View()))
	require.NotContains(t, serve(h, "GET", "/tasks", "").Body.String(), "t1")
	require.Contains(t, serve(h, "GET", "/tasks?order=des", "").Body.String(), "TASK_FINISHED")
}

func TestSchedulerFollowsMesosConventions(t *testing.T) {
	cluster, l := aCluster(t), newLink()
	cluster.step(mastercore.Disconnected{Conn: 2})
	s := source(cluster.core.View())
	s.Framework = func(*http.Request) (masterhttp.Link, string) { return l, "" }
	s.Principal = func(*http.Request) string { return "" }
	server := httptest.NewServer(masterhttp.New(s))
	defer server.Close()
	defer server.CloseClientConnections()
	c := &client{t: t, url: server.URL}

	require.Regexp(t, `^403 .*disconnected`, c.refused(`{"type":"REVIVE","framework_id":{"value":"f-1"}}`, "Mesos-Stream-Id", "old"))
	require.Regexp(t, `(?s)^200 .*"ERROR".*a b`, c.refused(`{"type":"SUBSCRIBE","subscribe":{"framework_info":{"user":"u","name":"n","role":"a b"}}}`))

	l.say <- &message.Subscribed{ID: "f-2", Demands: true}
	l.say <- &message.Offers{Offers: []offer.Offer{{ID: "o-1", SlaveID: "s-1", Address: "10.0.0.7:5051", Role: "dev", Resources: resource.Must("cpus:1")}}}
	resp := c.post(`{"type":"SUBSCRIBE","subscribe":{"framework_info":{"user":"u","name":"n","roles":["dev","ops"],"capabilities":[{"type":"MULTI_ROLE"}]}}}`)
	defer resp.Body.Close()
	events := bufio.NewReader(resp.Body)
	for _, want := range []string{"SUBSCRIBED", "HEARTBEAT", "OFFERS"} {
		require.Equal(t, want, event(t, events)["type"])
	}
	status := func() map[string]any { return event(t, events)["update"].(map[string]any)["status"].(map[string]any) }

	require.Equal(t, "202 ", c.refused(`{"type":"ACCEPT","framework_id":{"value":"f-2"},"accept":{"offer_ids":[{"value":"o-1"}],"operations":[{"type":"LAUNCH",
		"launch":{"task_infos":[{"name":"t","task_id":{"value":"t"},"agent_id":{"value":"s-1"},"command":{"value":"true"},
		"resources":[{"name":"cpus","type":"SCALAR","scalar":{"value":1},"allocation_info":{"role":"ops"}}]}]}}]}}`, "Mesos-Stream-Id", resp.Header.Get("Mesos-Stream-Id")))
	refused := status()
	require.Equal(t, "TASK_ERROR", refused["state"])
	require.Contains(t, refused["message"], `"ops": is not the role of the offer`)

	l.say <- &message.Update{Status: &offer.Status{TaskID: "t", SlaveID: "s-1", State: offer.Error, Reason: offer.ReasonInsufficient}}
	require.Equal(t, "REASON_TASK_INVALID", status()["reason"])
	l.say <- &message.Update{Status: &offer.Status{TaskID: "t", SlaveID: "s-1", State: offer.Failed, Exit: &offer.Exit{Code: 1}, Container: &offer.Container{ID: "c"}}}
	failed := status()
	require.Equal(t, "REASON_COMMAND_EXECUTOR_FAILED", failed["reason"])
	require.Contains(t, fmt.Sprint(failed["container_status"]), "ip_address:10.0.0.7")
}
