package masterhttp_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// liveSource reads and changes the cluster's core.
func (c *cluster) liveSource(compat bool) masterhttp.Source {
	s := source(c.core.View())
	s.MesosCompat = compat
	s.View = func(context.Context) *mastercore.View { return c.core.View() }
	s.Operate = func(_ context.Context, call message.Operate) error {
		for effects := c.core.Step(c.now, mastercore.Called{Token: 1, Call: call}, nil); len(effects) > 0; effects = effects[1:] {
			switch e := effects[0].(type) {
			case mastercore.Propose:
				effects = c.core.Step(c.now, mastercore.Committed{Token: e.Token, Results: c.state.Apply(registry.Entry{Reign: 1, Commands: e.Commands})}, effects)
			case mastercore.Answer:
				if e.Refusal != nil {
					return e.Refusal
				}
			}
		}
		return nil
	}
	return s
}

// field returns, as JSON, the part of an answer at a path such as "slaves.0.id".
func field(t *testing.T, h http.Handler, url, path string) string {
	t.Helper()
	var v any
	require.NoError(t, json.Unmarshal(serve(h, "GET", url, "").Body.Bytes(), &v))
	for key := range strings.SplitSeq(path, ".") {
		if list, ok := v.([]any); ok {
			v = list[key[0]-'0']
		} else {
			v = v.(map[string]any)[key]
		}
	}
	b, err := json.Marshal(v)
	require.NoError(t, err)
	return string(b)
}

func TestMaintenanceEndpoints(t *testing.T) {
	c := aCluster(t)
	h := masterhttp.New(c.liveSource(false))
	const machine = `{"hostname":"h1","ip":"10.0.0.7"}`
	const schedule = `{"windows":[{"machine_ids":[` + machine + `],"unavailability":{"start":{"nanoseconds":1900000000000000001},"duration":{"nanoseconds":5}}}]}`
	status := func() string { return serve(h, "GET", "/maintenance/status", "").Body.String() }
	require.Equal(t, "{}", status())
	require.Equal(t, 200, serve(h, "POST", "/master/maintenance/schedule", strings.Replace(schedule, "h1", "H1", 1)).Code)
	require.Equal(t, schedule, serve(h, "GET", "/maintenance/schedule", "").Body.String())

	c.step(mastercore.Tick{})
	require.Contains(t, status(), `"status":"UNKNOWN"`)
	require.Contains(t, asked(h, `{"type":"GET_FRAMEWORKS"}`), `"inverse_offers":[{"id":{"value":"i-1-1-1"}`)
	c.step(mastercore.Received{Conn: 2, Message: &message.AnswerInverse{Offers: []offer.OfferID{"i-1-1-1"}}})
	require.Equal(t, fmt.Sprintf(`{"draining_machines":[{"id":%s,"statuses":[{"status":"DECLINE","framework_id":{"value":"f-1"},"timestamp":{"nanoseconds":%d}}]}]}`,
		machine, c.now.UnixNano()), status())

	require.Equal(t, 200, serve(h, "POST", "/machine/down", "["+machine+"]").Code)
	require.Equal(t, `{"down_machines":[`+machine+`]}`, status())
	require.Equal(t, "true", field(t, h, "/slaves", "slaves.0.deactivated"))
	for body, want := range map[string]string{
		`{}`: "is down and cannot leave", `{`: "is not JSON", `{"windows":[{}]}`: "unavailability",
		strings.Replace(schedule, "windows", "window", 1):   `schedule: unknown key "window" (allowed: windows)`,
		strings.Replace(schedule, "duration", "duraton", 1): `windows[0].unavailability: unknown key "duraton" (allowed: start, duration)`,
		strings.Replace(schedule, "10.0.0.7", "10.0.0", 1):  `windows[0].machine_ids[0].ip "10.0.0": is not an IP address`,
	} {
		w := serve(h, "POST", "/maintenance/schedule", body)
		require.Equal(t, 400, w.Code)
		require.Contains(t, w.Body.String(), want)
	}
	require.Equal(t, schedule, serve(h, "GET", "/maintenance/schedule", "").Body.String())
	require.Contains(t, asked(h, `{"type":"UPDATE_QUOTA","updateQuota":{"quotaConfigs":[{"role":"a","limit":{}}]}}`),
		`400 update_quota.quotaConfigs[0]: unknown key "limit"`)
	require.Equal(t, "200 \n", asked(h, `{"type":"STOP_MAINTENANCE","stop_maintenance":{"machines":[`+machine+`]}}`))
	require.Equal(t, "{}", status())
	require.Equal(t, "false", field(t, h, "/slaves", "slaves.0.deactivated"))
}

func TestStateValues(t *testing.T) {
	c := aCluster(t)
	began := c.now
	c.now = c.now.Add(time.Minute)
	c.step(mastercore.Received{Conn: 7, Message: &message.Subscribe{Framework: offer.Framework{ID: "f-1", Name: "fw", Roles: []string{"*"},
		Constraints: map[string][]offer.ConstraintGroup{"*": {{{Attribute: "rack", Op: offer.Equals, Value: "r2"}}}}}}})
	h := masterhttp.New(c.liveSource(true))
	require.Equal(t, "200 \n", asked(h, `{"type":"UPDATE_QUOTA","update_quota":{"quota_configs":[
		{"role":"ops","limits":{"cpus":{"value":3}}},{"role":"web","guarantees":{"mem":{"value":64}}}]}}`))
	for _, x := range [][3]string{
		{"/slaves", "slaves.0.registered_time", fmt.Sprint(began.Unix())},
		{"/slaves", "slaves.0.reregistered_time", "null"},
		{"/slaves", "slaves.0.domain", "null"},
		{"/slaves", "slaves.0.used_resources_full.0.allocation_info.role", `"*"`},
		{"/slaves/anything", "slaves.0.reserved_resources_full.ops.0.role", `"ops"`},
		{"/state", "flags.cluster", `"c"`},
		{"/state", "frameworks.0.registered_time", fmt.Sprint(began.Unix())},
		{"/state", "frameworks.0.reregistered_time", fmt.Sprint(c.now.Unix())},
		{"/state", "frameworks.0.recovered", "false"},
		{"/state", "frameworks.0.offer_constraints.role_constraints.*.groups.0.attribute_constraints",
			`[{"predicate":{"text_equals":{"value":"r2"}},"selector":{"attribute_name":"rack"}}]`},
		{"/state", "frameworks.0.used_resources", `{"cpus":1.5,"disk":0,"gpus":0,"mem":100,"ports":"[31003-31003]"}`},
		{"/state-summary", "frameworks.0.used_resources.cpus", "1.5"},
		{"/roles", "roles.0.allocated.ports", "1"},
		{"/roles", "roles.1.reserved.cpus", "1"},
		{"/roles", "roles.1.quota", `{"consumed":{"cpus":1,"disk":0,"gpus":0,"mem":0},"guarantee":{},"limit":{"cpus":3},"role":"ops"}`},
		{"/quota", "configs.1", `{"guarantees":{"mem":{"value":64}},"role":"web"}`},
		{"/quota", "infos.0.role", `"web"`},
		{"/metrics/snapshot", "master/messages_register_framework", "2"},
		{"/metrics/snapshot", "allocator/mesos/quota/roles/ops/resources/cpus/limit", "3"},
		{"/metrics/snapshot", "allocator/mesos/roles/*/shares/dominant", "0.3"},
		{"/tasks?limit=x&order=y", "tasks.0.id", `"t1"`},
		{"/help/master/state?format=json", "processes.0.endpoints.0.name", `"/state"`},
	} {
		require.Equal(t, x[2], field(t, h, x[0], x[1]), "%s %s", x[0], x[1])
	}
	require.Equal(t, 400, serve(h, "GET", "/metrics/snapshot?timeout=soon", "").Code)
	require.Equal(t, 200, serve(h, "GET", "/metrics/snapshot?timeout=1.5secs", "").Code)
	require.Equal(t, 200, serve(h, "POST", "/master/state", "").Code)
	require.Equal(t, 405, serve(masterhttp.New(c.liveSource(false)), "POST", "/state", "").Code)

	c.step(mastercore.Received{Conn: 1, Message: &message.StatusUpdate{Framework: "f-1", Latest: offer.Failed,
		Status: &offer.Status{TaskID: "t1", State: offer.Failed, Source: offer.SourceExecutor, UUID: offer.UUID{4}, Time: c.now}}})
	require.Contains(t, field(t, h, "/tasks", "tasks.0.statuses.0"), `"ip_address":"10.0.0.7"`)
	require.NotContains(t, field(t, masterhttp.New(c.liveSource(false)), "/tasks", "tasks.0.statuses.0"), "ip_address")

	require.Equal(t, 200, serve(h, "POST", "/teardown", "frameworkId=f-1").Code)
	require.Equal(t, fmt.Sprint(c.now.Unix()), field(t, h, "/state", "completed_frameworks.0.unregistered_time"))
}

func TestOperationsAreListedUntilAcknowledged(t *testing.T) {
	c := aCluster(t)
	h := masterhttp.New(c.liveSource(false))
	c.now = c.now.Add(10 * time.Second)
	c.step(mastercore.Received{Conn: 7, Message: &message.Subscribe{Nonce: offer.UUID{7}, Framework: offer.Framework{Name: "db", Roles: []string{"ops"}}}})
	reserve := offer.Reserve(resource.Must("mem:64"))
	reserve.ID, reserve.Resources[0].Reservations = "op", []resource.Reservation{{Type: resource.Dynamic, Role: "ops"}}
	c.step(mastercore.Received{Conn: 7, Message: &message.Accept{Last: true, Offers: []offer.OfferID{c.step(mastercore.Tick{})[0].ID}, Operations: []offer.Operation{reserve}}})
	before := c.core.View()
	require.Contains(t, asked(h, `{"type":"GET_OPERATIONS"}`), `"info":{"type":"RESERVE","id":{"value":"op"}},"latest_status":{"operation_id":{"value":"op"},"state":"OPERATION_PENDING"`)

	c.step(mastercore.Received{Conn: 1, Message: &message.OperationUpdate{Framework: "f-2", Status: offer.OperationStatus{ID: "op", State: offer.OperationFinished}}})
	c.step(mastercore.Received{Conn: 7, Message: &message.AcknowledgeOperation{Slave: "s-1", Operation: "op"}})
	require.Contains(t, asked(h, `{"type":"GET_OPERATIONS"}`), `"operations":[]`)
	require.Contains(t, asked(masterhttp.New(source(before)), `{"type":"GET_OPERATIONS"}`), "OPERATION_PENDING", "a view never changes")
}

func TestFilteredViewHidesFrameworks(t *testing.T) {
	v := aBusyView(t)
	s := source(v.Filtered(func(f offer.Framework) bool { return f.ID == "f-1" }))
	s.MesosCompat = true
	filtered, whole := masterhttp.New(s), masterhttp.New(source(v))
	for _, path := range []string{"/state", "/state-summary", "/frameworks", "/tasks?order=none", "/tasks?framework_id=f-2", "/tasks?slave_id=s-3&order=none", "/roles"} {
		require.Contains(t, serve(whole, "GET", path, "").Body.String(), `"f-2"`, path)
		require.NotContains(t, serve(filtered, "GET", path, "").Body.String(), `"f-2"`, path)
	}
	require.NotContains(t, asked(filtered, `{"type":"GET_STATE"}`), `"f-2"`)
	require.Contains(t, asked(filtered, `{"type":"GET_STATE"}`), `"t1"`)
}

func TestTinyAmountsAreRefused(t *testing.T) {
	s := aCluster(t).liveSource(true)
	const tiny = `[{"name":"cpus","type":"SCALAR","scalar":{"value":0.0001}}]`
	for _, call := range []string{
		`{"type":"RESERVE_RESOURCES","reserve_resources":{"agent_id":{"value":"s-1"},"resources":` + tiny + `}}`,
		`{"type":"SET_QUOTA","set_quota":{"quota_request":{"role":"a","guarantee":` + tiny + `}}}`,
		`{"type":"UPDATE_QUOTA","update_quota":{"quota_configs":[{"role":"a","limits":{"cpus":{"value":0.0001}}}]}}`,
		`{"type":"UPDATE_QUOTA","update_quota":{"quota_configs":[{"role":"a","guarantees":{"cpus":{"value":0.0001}}}]}}`,
		`{"type":"UPDATE_WEIGHTS","update_weights":{"weight_infos":[{"role":"a","weight":0.0001}]}}`,
	} {
		require.Regexp(t, `^400 .*0.0001 would be rounded to 0`, asked(masterhttp.New(s), call))
	}
}

func TestLogLevelIsRaisedForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		s := source(aView(t))
		h, log := masterhttp.New(s), slog.New(s.Compat.Log.Handler(slog.NewTextHandler(&out, nil), false)).With("k", "v")
		log.Debug("before")
		require.Equal(t, "200 \n", asked(h, `{"type":"SET_LOGGING_LEVEL","set_logging_level":{"level":2,"duration":{"nanoseconds":1000000000}}}`))
		log.Debug("during")
		require.Contains(t, asked(h, `{"type":"GET_LOGGING_LEVEL"}`), `"level":2`)
		time.Sleep(time.Second)
		log.Debug("after")
		require.Contains(t, asked(h, `{"type":"GET_LOGGING_LEVEL"}`), `"level":0`)
		require.Regexp(t, `^time=\S+ level=DEBUG msg=during k=v\n$`, out.String())
		require.Regexp(t, "^404 ", asked(h, `{"type":"READ_FILE","read_file":{"path":"/master/log","offset":0}}`))
	})
}

func TestLogIsServedAsAFile(t *testing.T) {
	s := source(aView(t))
	s.MesosCompat = true
	h, log := masterhttp.New(s), s.Compat.Log
	const read = "/files/read?path=/master/log"
	fmt.Fprint(log, "0123456789")
	require.Equal(t, "10", field(t, h, read, "offset"))
	require.Equal(t, `"234"`, field(t, h, read+"&offset=2&length=3", "data"))
	require.Equal(t, `""`, field(t, h, read+"&offset=99", "data"))
	require.Contains(t, asked(h, `{"type":"READ_FILE","read_file":{"path":"/master/log","offset":7}}`), `{"size":10,"data":"Nzg5"}`)
	require.Equal(t, 400, serve(h, "GET", read+"&offset=-2", "").Code)
	require.Equal(t, 404, serve(h, "GET", read+"/../../etc/passwd", "").Code)

	fmt.Fprint(log, strings.Repeat("x", 3<<20))
	require.Equal(t, fmt.Sprint(2<<20+10), field(t, h, read+"&offset=0&length=1", "offset"), "older bytes are dropped")
	slog.New(log.Handler(slog.NewTextHandler(new(bytes.Buffer), nil), true)).With("k", "v").Info("kept")
	require.True(t, strings.HasSuffix(serve(h, "GET", "/files/download?path=/master/log", "").Body.String(), "msg=kept k=v\n"))

	viewer := &access.Checker{Authenticator: access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) { return access.Principal{Name: "v"}, nil }),
		Authorizer: access.AuthorizerFunc(func(_ context.Context, _ access.Principal, a access.Action, _ access.Object) error {
			if a != access.ViewCluster {
				return fmt.Errorf("a viewer")
			}
			return nil
		})}
	require.Equal(t, 403, serve(viewer.Handler(h), "GET", read, "").Code)
	for _, call := range []string{`{"type":"GET_METRICS"}`, `{"type":"READ_FILE","read_file":{"path":"/master/log","offset":0}}`,
		`{"type":"SET_LOGGING_LEVEL","set_logging_level":{"level":2,"duration":{"nanoseconds":1}}}`} {
		require.Regexp(t, "^403 ", asked(viewer.Handler(h), call))
	}
}

func TestQueue_ARoleIncludesTheRolesBelowIt(t *testing.T) {
	c := aCluster(t)
	roles := []string{"dept", "dept/a", "dept/a/x", "depth"}
	c.step(mastercore.Received{Conn: 3, Message: &message.Subscribe{Nonce: offer.UUID{4}, Framework: offer.Framework{Name: "teams", Roles: roles}}})
	var demands []offer.Demand
	for i, role := range roles {
		demands = append(demands, offer.Demand{ID: offer.DemandID(fmt.Sprint("d", i)), Role: role,
			Units: []offer.Unit{{Resources: resource.Must("cpus:100"), Count: 1}}})
	}
	c.step(mastercore.Received{Conn: 3, Message: &message.Demands{Declare: demands}})
	c.step(mastercore.Tick{})

	h := masterhttp.New(c.liveSource(false))
	for role, total := range map[string]string{"": "4", "dept": "3", "dept/a": "2", "depth": "1", "dep": "0"} {
		require.Equal(t, total, field(t, h, "/queue?role="+role, "total"), role)
	}
}
