package marathoncore

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

func loadFixture(t *testing.T, name string) *world {
	text, err := os.ReadFile("../../testdata/" + name)
	require.NoError(t, err)
	var stored map[string]string
	require.NoError(t, json.Unmarshal(text, &stored))
	w := newWorld(t, marathontypes.Config{Seed: 1})
	for key, value := range stored {
		w.store[key] = []byte(value)
	}
	w.begin()
	return w
}

// The fixture is a store as this package wrote it when versions and instances first recorded their
// availability: "good" ran and was ready, and "bad" and then "worse" were deployed over it.
func TestLoad_AvailabilityFixture(t *testing.T) {
	w := loadFixture(t, "store-availability.json")
	require.Len(t, w.c.Versions("/web"), 3)
	require.Equal(t, w.c.Versions("/web")[2:], w.c.AvailableVersions("/web"))

	w.status(w.id("web1"), offer.Running)
	w.request(marathontypes.Request{Do: marathontypes.Cancel, ID: w.c.deployments[0].ID})
	app, _ := w.c.App("/web", false)
	require.Equal(t, "good", app.Cmd)
	require.Equal(t, 1, app.TasksAvailable, "without another readiness check")
}

// The fixture is a store as this package wrote it for namedNetworkApp, with one running instance,
// when it first accepted the network mode "container".
func TestLoad_NamedNetworkFixture(t *testing.T) {
	const namedNetworkApp = `{"id":"web","cmd":"serve","networks":[{"mode":"container","name":"shop"}],
		"container":{"type":"MESOS","portMappings":[{"containerPort":80,"name":"http"}]}}`
	w := loadFixture(t, "store-named-network.json")
	w.status(w.id("web1"), offer.Running)
	app, _ := w.c.App("/web", false)
	require.Equal(t, "container", app.Networks[0].Mode)
	require.Equal(t, 80, app.Container.PortMappings[0].ContainerPort)
	require.Equal(t, 1, app.TasksAvailable)
	require.NotContains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: []byte(namedNetworkApp)}), "launch", "it is the same app")
}

// The fixture is an empty store as it was when it first recorded the masters' leader epoch.
func TestLoad_LeaderEpochFixture(t *testing.T) {
	w := loadFixture(t, "store-leader-epoch.json")
	w.epoch = 7 + 1<<18 + 1 // the smallest jump that counts as a restore
	w.begin()
	require.NotNil(t, w.c.restore)
	w.epoch--
	w.begin()
	require.Nil(t, w.c.restore)
}

// The fixture is a store as this package first wrote it for stopSignal and onChange.
func TestLoad_StopSignalAndOnChangeFixture(t *testing.T) {
	const app = `{"id":"web","cmd":"serve","stopSignal":"SIGQUIT","env":{"PASSWORD":{"secret":"db"}},
		"secrets":{"db":{"source":"store:a/db","onChange":"restart"}}}`
	w := loadFixture(t, "store-stop-signal.json")
	require.Len(t, w.waits, 1)
	require.Equal(t, 3, w.waits[0].Task.StopSignal)
	require.Equal(t, "restart", w.c.latest("/web").def.Secrets["db"].OnChange)
	require.NotContains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: []byte(app)}), "launch", "it is the same app")
}

// The fixture is a store as this package first wrote it for an app and a pod with these fields.
func TestLoad_PriorityAndDiskIOFixture(t *testing.T) {
	w := loadFixture(t, "store-priority.json")
	for _, id := range []string{"/a", "/p"} {
		def := w.c.latest(id).def
		require.Equal(t, 7, def.Priority)
		require.True(t, def.Preempt)
		require.Equal(t, offer.DiskIO{Bandwidth: 50, IOPS: 500}, def.DiskIO)
	}
}

// The fixture is a version in the format that introduced host roots.
func TestLoad_HostRootsFixture(t *testing.T) {
	w := loadFixture(t, "store-host-roots.json")
	require.Equal(t, []string{"/srv/a"}, w.c.latest("/web").def.HostRoots)
}

// The fixture is a store as this package first wrote it for a rejection: "good" and then "bad" were
// fully available, and a rollback to "good" has begun.
func TestLoad_RejectionFixture(t *testing.T) {
	w := loadFixture(t, "store-rejection.json")
	require.Len(t, w.c.AvailableVersions("/web"), 2)
	require.Equal(t, []string{"2 good"}, w.goodVersions())
}

// The fixture is a store as this package first wrote it for a tenant's app that declares no port.
func TestLoad_UnpublishedFixture(t *testing.T) {
	w := loadFixture(t, "store-unpublished.json")
	require.Equal(t, []int{10000}, w.c.latest("/t/worker").def.ServicePorts())
	require.Zero(t, w.completed("/t/worker").Discovery.Ports[0].ServicePort)
}
