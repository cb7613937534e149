package marathoncore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

const databaseFields = `"cmd":"serve","role":"db","container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10}}]}`

// recoverVolume does what meros volumes recover asks of Marathon, for the first placeholder of an app.
func recoverVolume(w *world, do func(cmd, input string, args ...string) string, id string) {
	placeholder := w.name(w.c.appOf(id).idleVolumes[0].ID)
	do("change-volumes", `{"action":"hold","target":true,"stop":true}`, id, placeholder)
	do("place", "")
	do("change-volumes", `{"action":"finish","filled":[0],"restored":true}`, id, placeholder)
}

// runWaiting places and starts all instances that wait.
func runWaiting(w *world) {
	waiting := w.waits
	w.place(len(waiting))
	for _, t := range waiting {
		w.status(string(t.Task.ID), offer.Running)
	}
}

func TestAwaitData_StartsNoEmptyDatabase(t *testing.T) {
	w, do := newDeletedDatabase(t) // its instances have yet to end
	body := []byte(`{"instances":2,` + databaseFields + `}`)
	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/db", Body: body, AwaitData: true, Force: true})
	do("kill-done", "db1 db2")
	do("next-leader", "")
	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/db", Body: body, Force: true})
	w.pass(time.Minute)
	require.Empty(t, w.waits)
	require.Contains(t, w.problemCodes(), "volume-missing")

	for range 2 {
		recoverVolume(w, do, "/db")
		require.Len(t, w.waits, 1)
		require.NotEmpty(t, w.waits[0].Home)
		runWaiting(w)
	}
	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/db", Body: []byte(`{"instances":3}`), AwaitData: true})
	require.Len(t, w.waits, 1, "an app that has volumes awaits nothing")
}

func TestAwaitData_OfAnUnknownApp(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1, Roles: []string{"*", "db"}})
	w.begin()
	w.request(marathontypes.Request{Do: marathontypes.PutAll, AwaitData: true, Body: []byte(`[{"id":"web","cmd":"serve"},{"id":"db",` + databaseFields + `}]`)})
	w.pass(time.Minute)
	require.Len(t, w.waits, 1)
	require.Empty(t, w.waits[0].Volumes)
	require.Contains(t, w.problemCodes(), "volume-missing")
}

// The broken app comes after the database, since it depends on another app.
func TestRollback_ADatabaseHoldsBackOnlyItsDependents(t *testing.T) {
	w, do := newDatabase(t)
	runWaiting(w)
	do("put-all", `[{"id":"dns","cmd":"serve"},{"id":"web","cmd":"old","dependencies":["/dns"]},
		{"id":"proxy","cmd":"serve","dependencies":["/db"]},{"id":"api","cmd":"old","dependencies":["/proxy"]}]`)
	for range 3 {
		runWaiting(w)
	}
	require.Empty(t, w.c.deployments)

	do("put-group", `{"apps":[{"id":"dns","cmd":"serve"},{"id":"proxy","cmd":"serve","dependencies":["/db"]},
		{"id":"web","cmd":"broken","dependencies":["/dns"],"upgradeStrategy":{"minimumHealthCapacity":0,"rollbackAfterSeconds":30}},
		{"id":"api","cmd":"new","dependencies":["/proxy"],"upgradeStrategy":{"minimumHealthCapacity":0}}]}`, "/")
	do("kill-done", "db1")
	do("kill-done", "web1 api1")
	w.pass(time.Minute)
	runs := func(id string) string { return w.c.appOf(id).want.def.Cmd }
	require.Equal(t, "old", runs("/web"))
	require.Equal(t, "new", runs("/api"))

	do("next-leader", "")
	require.Equal(t, "old", runs("/web"))
	runWaiting(w)
	do("next-leader", "")
	w.pass(time.Minute)
	require.Equal(t, "new", runs("/api"), "it depends on the database through the proxy")
	require.Contains(t, w.problemCodes(), "volume-missing")

	for _, i := range w.c.instances { // they answer the new leader
		if i.placed() {
			w.status(i.id, offer.Running)
		}
	}
	recoverVolume(w, do, "/db")
	runWaiting(w)
	require.Equal(t, "old", runs("/api"))
	w.status(w.c.appOf("/api").instances.Values()[0].id, offer.Killed)
	runWaiting(w)
	require.Empty(t, w.c.deployments)
}

func TestAwaitData_TwoDatabasesAreIndependent(t *testing.T) {
	w, do := newDatabase(t)
	runWaiting(w)
	w.request(marathontypes.Request{Do: marathontypes.PutAll, AwaitData: true, Body: []byte(`[{"id":"a",` + databaseFields + `},{"id":"b","dependencies":["/db"],` + databaseFields + `},
		{"id":"on-a","cmd":"serve","dependencies":["/a"]},{"id":"on-b","cmd":"serve","dependencies":["/b"]}]`)})
	w.pass(time.Minute)
	require.Empty(t, w.waits)

	for _, db := range []string{"a", "b"} {
		recoverVolume(w, do, "/"+db)
		runWaiting(w)
		require.Len(t, w.waits, 1)
		require.Equal(t, "on-"+db, w.waits[0].Task.Name)
		runWaiting(w)
	}
	require.Empty(t, w.c.deployments)
}
