package marathoncore

import (
	"bytes"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

// putApp replaces an app as a whole, as meros apply does, while slaves serve names.
func (w *world) putApp(tenant *marathontypes.Tenant, id, fields string) string {
	return w.request(marathontypes.Request{Do: marathontypes.Put, ID: id, Force: true, Replace: true, CheckServices: true, Tenant: tenant, Body: fmt.Appendf(nil, `{"cmd":"serve",%s}`, fields)})
}

// completed returns the task of an app's newest definition.
func (w *world) completed(id string) offer.Task { return w.c.latest(id).def.FinishedTasks()[0] }

func privateWorld(t *testing.T) *world {
	w := newWorld(t, marathontypes.Config{Seed: 1, Roles: []string{"apps"}})
	w.begin()
	return w
}

func TestPrivate_AppsShareAPortNumber(t *testing.T) {
	w := privateWorld(t)
	const port = `"portDefinitions":[{"port":5432}]`
	require.Contains(t, w.putApp(nil, "/a/db", `"access":"Tenant",`+port), "launch ")
	require.Contains(t, w.putApp(nil, "/b/db", `"access":"cluster",`+port), "launch ")
	require.Contains(t, w.putApp(nil, "/open", port), "launch ")
	require.True(t, w.waits[0].Task.Private(), "the launcher must know before it places the task")
	d := w.completed("/a/db").Discovery
	require.Equal(t, "tenant 5432 0", fmt.Sprint(d.Access, " ", d.Ports[0].VirtualPort, d.Ports[0].ServicePort))

	require.NotContains(t, w.putApp(nil, "/a/db", port), "launch ")
	require.Equal(t, offer.AccessTenant, w.c.latest("/a/db").def.Access, "leaving the field out opens nothing")
	require.Contains(t, w.putApp(nil, "/a/db", `"access":"anyone",`+port), "must be a service port that no other app has")
}

func TestPrivate_AnOpenedAppGetsAFreePort(t *testing.T) {
	w := privateWorld(t)
	w.putApp(nil, "/db", `"access":"cluster"`)
	w.putApp(nil, "/web", `"instances":1`)
	require.Equal(t, []int{10000}, w.c.latest("/web").def.ServicePorts())
	require.NotContains(t, w.putApp(nil, "/db", `"access":"cluster"`), "launch ")
	w.putApp(nil, "/db", `"access":"anyone"`)
	require.Equal(t, []int{10001}, w.c.latest("/db").def.ServicePorts())
}

func TestPrivate_Refusals(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	w.begin()
	for fields, want := range map[string]string{
		`"access":"friends"`: "must be anyone, cluster or tenant",
		`"access":2`:         "must be anyone, cluster or tenant",
		`"access":"tenant"`:  "in the role *",
		`"access":"cluster","healthChecks":[{"protocol":"TCP"},{}]`:                        "at most one with the access cluster",
		`"access":"cluster","check":{"tcp":{}},"readinessChecks":[{"portName":"default"}]`: "must be one of them with the access cluster",
	} {
		require.Contains(t, w.putApp(nil, "/db", fields), want)
	}
}

func TestPrivate_TenantsDefault(t *testing.T) {
	w := privateWorld(t)
	tenant := tenantWith(1024, 100)
	const checked = `"healthChecks":[{"protocol":"HTTP"}]`
	w.putApp(tenant, "/t/old", checked)
	tenant.Access = offer.AccessTenant
	access := func(id, fields string) offer.ServiceAccess {
		require.NotContains(t, w.putApp(tenant, id, fields), "must")
		return w.completed(id).Discovery.Access
	}
	require.Equal(t, offer.AccessDefault, access("/t/old", checked+`,"instances":2`), "it is only scaled")
	require.Equal(t, offer.AccessTenant, access("/t/old", checked+`,"mem":64`))
	require.Equal(t, offer.CheckHTTP, w.completed("/t/old").Health.Check.Kind, "the slave checks it")
	require.NotContains(t, w.putApp(tenant, "/t/old", checked+`,"mem":64`), "launch ")
	require.Equal(t, offer.AccessTenant, access("/t/low", `"portDefinitions":[{"port":80}]`))
	require.Equal(t, offer.AccessAnyone, access("/t/open", `"access":"anyone"`))
	require.Equal(t, offer.AccessDefault, access("/t/worker", `"portDefinitions":[]`))

	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.CreatePod, Tenant: tenant, Body: []byte(podWithServicePort)}), "launch ")
	d := w.c.latest("/p").def.FinishedTasks()[1].Discovery
	require.Equal(t, "tenant 10000 0", fmt.Sprint(d.Access, " ", d.Ports[1].VirtualPort, d.Ports[1].ServicePort))
}

func TestPrivate_ACommandThatUsesTheDefaultPortServes(t *testing.T) {
	const refusal = "is not set, but /t/new serves clients"
	w := privateWorld(t)
	tenant := tenantWith(1024, 100)
	put := func(id, fields string) string {
		return w.request(marathontypes.Request{Do: marathontypes.Put, ID: id, Force: true, Replace: true, CheckServices: true, Tenant: tenant, Body: []byte("{" + fields + "}")})
	}
	require.Contains(t, put("/t/old", `"cmd":"serve $PORT0"`), "launch ")

	tenant.NeedsAccess = true
	for _, fields := range []string{`"cmd":"serve $PORT"`, `"cmd":"serve $HOST:$PORT0 -v"`, `"cmd":"serve ${PORT0:-80}"`, `"args":["sh","-c","serve ${PORT}"]`} {
		require.Contains(t, put("/t/new", fields), refusal, fields)
	}
	require.Contains(t, put("/t/old", `"cmd":"serve -v $PORT0"`), "launch ")
	require.Contains(t, put("/t/client", `"cmd":"PORT=1 fetch $PORTAL $DB_PORT $"`), "launch ")
	require.Contains(t, put("/t/portless", `"cmd":"fetch $PORT","portDefinitions":[]`), "launch ")
	require.Contains(t, put("/t/new", `"cmd":"serve $PORT0","access":"anyone"`), "launch ")
}

func TestPrivate_ATenantsNewAppSaysWhoCanConnect(t *testing.T) {
	const refusal, port = "service_access: anyone", `"portDefinitions":[{"name":"http"}]`
	w := privateWorld(t)
	tenant := tenantWith(1024, 100)
	require.Contains(t, w.putApp(tenant, "/t/old", port), "launch ")

	tenant.NeedsAccess = true
	require.Contains(t, w.putApp(tenant, "/t/new", port), refusal)
	const pod = `{"id":"/t/p","containers":[{"name":"web","exec":{"command":{"shell":"serve"}},"endpoints":[{"name":"http","hostPort":0}]}]}`
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.CreatePod, Tenant: tenant, Body: []byte(pod)}), refusal)
	require.Contains(t, w.putApp(tenant, "/t/old", port+`,"mem":64`), "launch ")
	require.Contains(t, w.putApp(tenant, "/t/worker", `"instances":1`), "launch ")
	require.Contains(t, w.putApp(tenant, "/t/worker", port), refusal, "it begins to serve")
	require.Contains(t, w.putApp(tenant, "/t/worker", `"mem":64`), "launch ")
	require.Contains(t, w.putApp(tenant, "/t/worker", port+`,"access":"anyone"`), "launch ")
	require.Contains(t, w.putApp(tenant, "/t/open", port+`,"access":"anyone"`), "launch ")
	require.Contains(t, w.putApp(nil, "/operators", port), "launch ")

	tenant.Access = offer.AccessAnyone
	require.Contains(t, w.putApp(tenant, "/t/new", port), "launch ")
}

func TestPrivate_ADefaultOfAnyoneIsNotExplicit(t *testing.T) {
	const port = `"portDefinitions":[{"name":"http"}]`
	w := privateWorld(t)
	tenant := tenantWith(1024, 100)
	tenant.Access = offer.AccessAnyone
	access := func(fields string) offer.ServiceAccess {
		require.NotContains(t, w.putApp(tenant, "/t/web", fields), "must")
		return w.completed("/t/web").Discovery.Access
	}
	require.Equal(t, offer.AccessDefault, access(port))
	require.Equal(t, offer.AccessAnyone, access(port+`,"access":"anyone"`))
	require.Equal(t, offer.AccessAnyone, access(port+`,"mem":64`), "as an app that release 14 has given the default")
}

func TestPrivate_ARollbackOpensNothing(t *testing.T) {
	const refusal = "would open /db"
	// The app has run without access, and the deployment that makes it private has begun.
	closing := func(t *testing.T) (w *world, back []byte) {
		w = privateWorld(t)
		w.putApp(nil, "/db", `"instances":1`)
		runWaiting(w)
		w.pass(time.Hour)
		back = fmt.Appendf(nil, `{"version":%q}`, w.c.latest("/db").at)
		w.putApp(nil, "/db", `"access":"cluster"`)
		return w, back
	}
	cancel := func(w *world) {
		w.request(marathontypes.Request{Do: marathontypes.Cancel, ID: w.c.Deployments()[0].ID})
	}

	t.Run("Finished", func(t *testing.T) {
		w, back := closing(t)
		runWaiting(w)
		w.pass(time.Hour)
		w.status(w.id("db1"), offer.Killed)
		require.Empty(t, w.c.Deployments())
		require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/db", Body: back}), refusal)
		require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.PutGroup, ID: "/", Body: back}), refusal)

		w.putApp(nil, "/db", `"mem":64`)
		require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/db", Force: true, Body: back}), refusal)
		cancel(w)
		require.Equal(t, offer.AccessCluster, w.c.latest("/db").def.Access)
	})
	t.Run("FinishedWhileStopped", func(t *testing.T) {
		w, back := closing(t)
		w.putApp(nil, "/db", `"instances":0`)
		w.putApp(nil, "/db", `"instances":1`)
		w.putApp(nil, "/db", `"mem":64`)
		require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/db", Force: true, Body: back}), refusal)
	})
	for name, backOut := range map[string]func(w *world, back []byte){
		"Cancel": func(w *world, _ []byte) { cancel(w) },
		"Rollback": func(w *world, back []byte) {
			w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/db", Force: true, Body: back})
		},
		"SecondTry": func(w *world, _ []byte) {
			w.putApp(nil, "/db", `"mem":64`)
			cancel(w)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, back := closing(t)
			backOut(w, back)
			require.Equal(t, offer.AccessDefault, w.c.latest("/db").def.Access)
		})
	}
}

func TestPrivate_TheSlaveChecksReadiness(t *testing.T) {
	w := privateWorld(t)
	w.putApp(nil, "/web", `"access":"cluster","readinessChecks":[{"portName":"default","path":"/ready","httpStatusCodesForReady":[204]}]`)
	require.Equal(t, "/ready", w.completed("/web").Check.Path)
	w.place(1)
	available := func(status int) int {
		id := offer.TaskID(w.id("web1"))
		result := &offer.CheckResult{Kind: offer.CheckHTTP, Known: true, Status: status}
		w.tell(core.Outcome{Kind: core.Changed, Task: id, Status: offer.Status{TaskID: id, State: offer.Running, Check: result}})
		w.pass(time.Minute)
		require.Empty(t, w.probes)
		app, _ := w.c.App("/web", false)
		return app.TasksAvailable
	}
	require.Zero(t, available(200))
	require.Equal(t, 1, available(204))
}

// The fixture is a store as this package first wrote it for an app and a pod with an access.
func TestPrivate_Fixture(t *testing.T) {
	w := loadFixture(t, "store-private.json")
	require.Len(t, w.waits, 3)
	for _, waiting := range w.waits {
		require.Equal(t, offer.AccessCluster, waiting.Task.Discovery.Access)
	}
}

// Releases 1 to 3 decode each version into a struct, and stop if that fails.
func TestPrivate_OlderReleasesCannotLoadIt(t *testing.T) {
	w := privateWorld(t)
	w.putApp(nil, "/open", `"access":"anyone"`)
	w.putApp(nil, "/db", `"access":"cluster"`)
	for id, loads := range map[string]bool{"/open": true, "/db": false} {
		stored := w.store[versionKey(id, w.c.latest(id).at)]
		require.NotEmpty(t, stored)
		require.Equal(t, loads, json.Unmarshal(stored, new(struct{})) == nil, id)
	}
	w.begin()
	require.Equal(t, offer.AccessCluster, w.c.latest("/db").def.Access)
}

func TestServiceName_OneAppHasIt(t *testing.T) {
	w := privateWorld(t)
	const refusal = "must not have the same service name as /"
	both := `[{"id":"/shop/db","cmd":"serve"},{"id":"/db.shop","cmd":"serve"}]`
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.PutAll, CheckServices: true, Body: []byte(both)}), refusal)
	w.putApp(nil, "/shop/db", `"instances":0`)
	require.Contains(t, w.putApp(nil, "/db.shop", `"instances":0`), refusal+"shop/db: db.shop.meros")

	// A pair from before keeps running, can be changed, and is a problem.
	w.request(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"/db.shop","cmd":"serve","instances":0}`)})
	w.begin()
	require.NotContains(t, w.putApp(nil, "/db.shop", `"instances":0,"mem":64`), refusal)
	w.pass(problemInterval)
	require.Len(t, w.c.problems, 2)
	require.Equal(t, "service-name-shared", w.c.problems[0].Code)
	w.request(marathontypes.Request{Do: marathontypes.Delete, ID: "/db.shop", Force: true})
	w.pass(problemInterval)
	require.Empty(t, w.c.problems)
}

func TestPrivate_ATenantsAppWithoutAPortIsNotPublished(t *testing.T) {
	const refusal = "serves clients; set it to"
	tenant := tenantWith(1024, 100)
	tenant.NeedsAccess = true
	worker := func(t *testing.T) *world {
		w := privateWorld(t)
		require.Contains(t, w.putApp(tenant, "/t/worker", `"instances":1`), "launch ")
		return w
	}
	patch := func(w *world, by *marathontypes.Tenant, body string) string {
		return w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/t/worker", Force: true, CheckServices: true, Tenant: by, Body: []byte(body)})
	}
	servicePort := func(w *world, id string) int { return int(w.completed(id).Discovery.Ports[0].ServicePort) }

	t.Run("ItKeepsItsNumber", func(t *testing.T) {
		w := worker(t)
		require.Zero(t, servicePort(w, "/t/worker"))
		require.Contains(t, w.completed("/t/worker").Command.Environment, offer.Variable{Name: "PORT_10000", Value: "1"})
		require.Contains(t, w.completed("/t/worker").Command.Environment, offer.Variable{Name: "PORT", Value: "1"})

		w.putApp(nil, "/operators", `"instances":1`)
		require.Equal(t, 10001, servicePort(w, "/operators"))
	})
	t.Run("AStoredAppStaysPublished", func(t *testing.T) {
		w := privateWorld(t)
		w.putApp(tenantWith(1024, 100), "/t/old", `"instances":1`)
		w.putApp(tenant, "/t/old", `"mem":64`)
		require.Equal(t, 10000, servicePort(w, "/t/old"))
	})

	for name, change := range map[string]func(*world){
		"Scaling":    func(w *world) { patch(w, tenant, `{"instances":2}`) },
		"Restart":    func(w *world) { w.play("restart /t/worker") },
		"NewFile":    func(w *world) { w.putApp(tenant, "/t/worker", `"mem":64`) },
		"NextLeader": func(w *world) { w.begin() },
		"Operator":   func(w *world) { w.putApp(nil, "/t/worker", `"healthChecks":[{}]`) },
		"GetThenPut": func(w *world) {
			shown, _ := w.c.App("/t/worker", false)
			body := bytes.Replace(entry("", shown).Value, []byte(`"mem":128`), []byte(`"mem":64`), 1)
			require.Contains(w.t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/t/worker", Force: true, Replace: true, Tenant: tenant, Body: body}), "launch ")
		},
		"PortRemovedAndBack": func(w *world) {
			patch(w, tenant, `{"portDefinitions":[]}`)
			w.putApp(tenant, "/t/worker", `"mem":64`)
		},
		"CancelledOpening": func(w *world) {
			patch(w, tenant, `{"access":"anyone"}`)
			w.play("cancel")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := worker(t)
			change(w)
			require.Zero(t, servicePort(w, "/t/worker"))
		})
	}

	for _, fields := range []string{`"portDefinitions":[{"name":"http"}]`, `"portDefinitions":[{"name":"default","port":10007}]`, `"cmd":"serve $PORT"`} {
		t.Run(fields, func(t *testing.T) {
			w := worker(t)
			require.Contains(t, patch(w, tenant, "{"+fields+"}"), refusal)
			require.Contains(t, patch(w, tenant, "{"+fields+`,"access":"anyone"}`), "launch ")
			require.NotZero(t, servicePort(w, "/t/worker"))
		})
	}
	t.Run("ANewAppDeclaresItsDefaultPort", func(t *testing.T) {
		const mapped = `"networks":[{"mode":"container/bridge"}],"container":{"type":"MESOS","portMappings":[{"name":"default","containerPort":80}]}`
		for _, fields := range []string{`"portDefinitions":[{"name":"default","port":10007}]`, mapped} {
			require.Contains(t, privateWorld(t).putApp(tenant, "/t/new", fields), refusal)
		}
	})
	t.Run("AnOperatorsCheckSparesNoQuestion", func(t *testing.T) {
		w := worker(t)
		patch(w, nil, `{"healthChecks":[{}]}`)
		require.Contains(t, patch(w, tenant, `{"mem":64}`), "launch ")
		require.Contains(t, patch(w, tenant, `{"portDefinitions":[{"name":"http"}]}`), refusal)
	})
	t.Run("TheTenantGetsADefault", func(t *testing.T) {
		w := worker(t)
		open := tenantWith(1024, 100)
		open.Access = offer.AccessAnyone
		patch(w, open, `{"instances":2}`)
		require.Zero(t, servicePort(w, "/t/worker"))
		patch(w, open, `{"mem":64}`)
		require.Equal(t, 10000, servicePort(w, "/t/worker"))
	})
	t.Run("AnOperatorDeclaresAPort", func(t *testing.T) {
		w := worker(t)
		patch(w, nil, `{"portDefinitions":[{"name":"http"}]}`)
		require.Equal(t, 10000, servicePort(w, "/t/worker"))
	})
}
