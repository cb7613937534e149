package access

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestAdmit_ServiceNamesAndPorts(t *testing.T) {
	policy := &Policy{Mode: Enforce, Rules: []Rule{
		{Principals: []string{"alice"}, Grant: "tenant", Roles: []string{"shop"}, Apps: []string{"/shop", "/www.example.com"}},
		{Principals: []string{"bob"}, Grant: "tenant", Roles: []string{"lab/ml"}, Apps: []string{"/bob*"}},
		{Principals: []string{"marathon"}, Grant: "tenant", Apps: []string{"/own"}},
		{Principals: []string{"marathon", "marathon-2", "bob"}, Actions: []Action{Review}},
	}, Admission: []Admission{{Principals: []string{"alice"}, ServicePorts: []string{"443", "10080-10089"}}}}
	table, err := Compile(policy)
	require.NoError(t, err)
	for _, c := range []struct {
		caller, app, name string
		port              uint16
		denied            string
	}{
		{caller: "alice", name: "db.shop"},
		{caller: "bob", name: "train.ml.lab"},
		{caller: "bob", name: "kafka"}, // nobody's
		{caller: "bob", name: "not a name.shop"},
		{caller: "bob", name: "db.shop", denied: `service name "db.shop"`},
		{caller: "bob", name: "DB.Shop.meros.", denied: `service name "db.shop"`},
		{caller: "alice", name: "train.ml.lab", denied: "role lab/ml/train"},
		{caller: "bob", app: "/bob/web", name: "web.bob", port: 10000},
		{caller: "bob", app: "/bob.shop", name: "bob.shop", denied: "app /shop/bob"},
		{caller: "alice", app: "/www.example.com", name: "www.example.com"},
		{caller: "bob", app: "bob-job", name: "kafka", denied: "a job may not have the service name"},
		{caller: "alice", name: "db.shop", port: 10085},
		{caller: "alice", app: "/shop/db", name: "db.shop", port: 10090, denied: "service port 10090"},
		{caller: "bob", name: "web.bob", port: 10085, denied: "service port 10085"},
		{caller: "marathon", name: "db.shop", port: 10085},
		{caller: "marathon-2", name: "db.shop", port: 10085},
	} {
		task := &offer.Task{Discovery: &offer.Discovery{Name: c.name, Ports: []offer.DiscoveryPort{{Number: 31000, ServicePort: c.port}}}}
		terms := Terms{table, Principal{Name: c.caller}}
		if c.app != "" { // Marathon gets only the caller's part of the policy
			terms.table, err = Compile(table.For(terms.principal))
			require.NoError(t, err)
		}
		if err := terms.Admit(t.Context(), Object{Name: c.app}, task, nil); c.denied == "" {
			require.NoError(t, err, "%+v", c)
		} else {
			require.ErrorContains(t, err, c.denied, "%+v", c)
		}
	}
	for caller, want := range map[string]int{"alice": 0, "bob": 1024} {
		require.Equal(t, want, Terms{table, Principal{Name: caller}}.LowestServicePort(), caller)
	}
	require.Zero(t, Terms{}.LowestServicePort(), "without a policy")
	policy.Admission[0].ServicePorts = []string{"9-8"}
	_, err = Compile(policy)
	require.ErrorContains(t, err, "service_ports")
}

func TestInitial_OnlyMarathonAndChronosAreServices(t *testing.T) {
	policy := Initial()
	policy.Rules = append(policy.Rules, Rule{Principals: []string{"alice"}, Grant: "tenant", Roles: []string{"shop"}})
	db := &offer.Task{Discovery: &offer.Discovery{Name: "db.shop"}}
	check := func(name string, service bool) {
		t.Helper()
		table, err := Compile(policy)
		require.NoError(t, err)
		terms := Terms{table, Principal{Name: name, Groups: []string{GroupFramework}}}
		require.Equal(t, []bool{service, service, service, service}, []bool{terms.IsService(), terms.CheckName(t.Context(), "chronos") == nil,
			terms.Admit(t.Context(), Object{}, db, nil) == nil, terms.OwnServiceNames() == 0}, name)
	}
	check("marathon", true)
	check("chronos", true)
	check("bob", false)
	// Clusters of the previous release have this rule.
	policy.Rules = append(policy.Rules, Rule{Principals: []string{"group:framework"}, Actions: []Action{Review}})
	check("bob", true)
}
