package marathoncore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

const mountsLink = `"container":{"type":"MESOS","volumes":[{"containerPath":"d","hostPath":"/srv/a/link","mode":"RW"}]}`

func tenantWithRoot() *marathontypes.Tenant {
	tenant := tenantWith(0, 100)
	tenant.HostRoots = []string{"/srv/a"}
	return tenant
}

func TestHostRoots_ReachTasks(t *testing.T) {
	w := privateWorld(t)
	w.putApp(tenantWithRoot(), "/web", mountsLink)
	w.request(marathontypes.Request{Do: marathontypes.CreatePod, Tenant: tenantWithRoot(), Body: []byte(`{"id":"/pod","volumes":[{"name":"v","host":"/srv/a/link"}],
		"containers":[{"name":"c","exec":{"command":{"shell":"x"}},"volumeMounts":[{"name":"v","mountPath":"d"}]}]}`)})
	w.begin()
	w.place(2)

	launched := map[string]offer.Task{}
	for id, i := range w.c.instances {
		if i.parts == nil {
			launched[id] = i.def().Task(id, nil).Task
		}
	}
	for id, p := range w.c.parts {
		launched[id] = p.def.Task(id, nil).Task
	}
	require.Len(t, launched, 2)
	for id, task := range launched {
		require.NoError(t, w.c.Complete(&task, nil))
		require.Equal(t, "/srv/a", task.Volumes[0].HostRoot, id)
	}
}

func TestHostRoots_ComeWithAChange(t *testing.T) {
	w, tenant := privateWorld(t), tenantWithRoot()
	latest := func() []string { return w.c.latest("/web").def.HostRoots }
	w.putApp(nil, "/web", mountsLink)
	first := w.c.latest("/web").at
	require.Empty(t, latest())

	w.putApp(tenant, "/web", `"instances":2,`+mountsLink)
	require.Empty(t, latest(), "an app that is only scaled keeps running as it did")

	w.putApp(tenant, "/web", `"mem":64,`+mountsLink)
	require.Equal(t, tenant.HostRoots, latest())
	w.request(marathontypes.Request{Do: marathontypes.Cancel, ID: w.c.deployments[0].ID, Tenant: tenant})
	require.Empty(t, latest(), "a cancelled change leaves the app as it was")

	w.putApp(tenant, "/web", `"mem":64,`+mountsLink)
	w.putApp(nil, "/web", `"mem":65,`+mountsLink)
	require.Equal(t, tenant.HostRoots, latest(), "the tenant can still change the links")

	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Force: true, Tenant: tenant, Body: fmt.Appendf(nil, `{"version":%q}`, first)})
	require.Equal(t, first, w.c.latest("/web").configVersion)
	require.Equal(t, tenant.HostRoots, latest())
}
