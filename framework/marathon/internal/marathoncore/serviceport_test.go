package marathoncore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
)

func TestCheckServices_OnlyWarnsByDefault(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	w.begin()
	w.request(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"a","cmd":"serve","portDefinitions":[{"port":80}]}`)})
	r := marathontypes.Request{Do: marathontypes.Create, Strict: true, DryRun: true, Body: []byte(`{"id":"c..d","cmd":"serve","portDefinitions":[{"port":80}]}`)}
	effects := w.c.Step(w.now, Asked{Ask: 99, Request: r}, nil)
	require.Len(t, effects, 1)
	answer := effects[0].(Answer)
	require.Nil(t, answer.Err)
	require.Len(t, answer.Result.Warnings, 2)
	require.Contains(t, answer.Result.Warnings[0], "not a valid DNS label")
	require.Contains(t, answer.Result.Warnings[1], "/portDefinitions/0/port: is 80 for /c..d")

	r.DryRun = false
	require.Contains(t, w.request(r), "launch ")
}

func TestCheckServices_RequestCanAskForIt(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	w.begin()
	w.request(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"a","cmd":"serve","portDefinitions":[{"port":80}]}`)})
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Create, CheckServices: true, Body: []byte(`{"id":"b","cmd":"serve","portDefinitions":[{"port":80}]}`)}), "is 80 for /b")
}

const podWithServicePort = `{"id":"/p","containers":[{"name":"side","exec":{"command":{"shell":"serve"}}},
	{"name":"main","exec":{"command":{"shell":"serve"}},"endpoints":[{"name":"admin"},{"name":"http","servicePort":10000}]}]}`

// The fixture is a store as this package wrote it for podWithServicePort.
func TestCheckServices_PodHoldsItsPort(t *testing.T) {
	w := loadFixture(t, "store-pod-service-port.json")
	w.request(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"a","cmd":"serve"}`)})
	app, _ := w.c.App("/a", false)
	require.Equal(t, 10001, app.PortDefinitions[0].Port)
	require.NotContains(t, w.request(marathontypes.Request{Do: marathontypes.PutPod, ID: "/p", CheckServices: true, Body: []byte(podWithServicePort)}), "launch", "it is the same pod")
	other := strings.Replace(podWithServicePort, `"/p"`, `"/q"`, 1)
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.CreatePod, CheckServices: true, Body: []byte(other)}), "/containers/1/endpoints/1/servicePort")
}

// tenantWith returns a tenant that owns the group /t, and has only these two limits.
func tenantWith(lowestPort, jointNames int) *marathontypes.Tenant {
	none := func(string) string { return "" }
	return &marathontypes.Tenant{Role: none, User: none, LowestPort: lowestPort, Owns: func(id string) bool { return strings.HasPrefix(id, "/t/") },
		Share: func(of marathontypes.Limit, limit int) (own, all int) {
			if of == marathontypes.LimitServiceNames {
				return limit, jointNames
			}
			return limit, limit
		}}
}

func TestCheckServices_TenantsLowestPort(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	w.begin()
	put := func(id string, port int, served bool) string {
		return w.request(marathontypes.Request{Do: marathontypes.Put, ID: id, Force: true, CheckServices: served, Tenant: tenantWith(1024, 100),
			Body: fmt.Appendf(nil, `{"cmd":"serve %t","portDefinitions":[{"port":%d}]}`, served, port)})
	}
	const refusal = "must be at least 1024 unless service_ports"
	require.Contains(t, put("/t/ssh", 1023, true), refusal)
	require.Contains(t, put("/t/web", 1024, true), "launch ")
	require.Contains(t, put("/t/old", 80, false), "launch ", "without service discovery the port is not served")
	require.NotContains(t, put("/t/old", 80, true), refusal, "an app keeps its port")
}

func TestShares_ServiceNamesOfAllTenants(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	w.begin()
	create := func(id string, tenant *marathontypes.Tenant, served bool) string {
		return w.request(marathontypes.Request{Do: marathontypes.Create, CheckServices: served, Tenant: tenant, Body: fmt.Appendf(nil, `{"id":%q,"cmd":"serve"}`, id)})
	}
	require.Contains(t, create("/other/a", tenantWith(0, 2), true), "launch ")
	require.Contains(t, create("/t/a", tenantWith(0, 2), true), "launch ")
	require.Contains(t, create("/t/b", tenantWith(0, 2), true), "too many service names (allowed for all tenants together: 2)")
	require.Contains(t, create("/ops", nil, true), "launch ")
	require.Contains(t, create("/t/b", tenantWith(0, 2), false), "launch ", "without service discovery a name takes nothing")
}

func TestSpreadPorts(t *testing.T) {
	picks := func(cfg marathontypes.Config, name string, n int) (ports []int) {
		w := newWorld(t, cfg)
		w.begin()
		w.c.SpreadPorts(name)
		for i := range n {
			w.request(marathontypes.Request{Do: marathontypes.Create, Body: fmt.Appendf(nil, `{"id":"a%d","cmd":"serve"}`, i)})
			app, _ := w.c.App(fmt.Sprint("/a", i), false)
			ports = append(ports, app.PortDefinitions[0].Port)
		}
		return ports
	}
	require.Equal(t, []int{10000, 10001}, picks(marathontypes.Config{}, "marathon", 2))

	owners := map[int]string{}
	for _, name := range []string{"marathon", "shop", "blog", "marathon-2", "marathon-user"} {
		for _, port := range picks(marathontypes.Config{}, name, 10) {
			require.Empty(t, owners[port], "%s picks %d", name, port)
			owners[port] = name
		}
	}

	wrapped := picks(marathontypes.Config{PortMin: 100, PortMax: 109}, "shop", 10)
	require.ElementsMatch(t, []int{100, 101, 102, 103, 104, 105, 106, 107, 108, 109}, wrapped)
}
