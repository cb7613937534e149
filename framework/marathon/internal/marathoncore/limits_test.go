package marathoncore

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

// request has a client ask, and returns what follows.
func (w *world) request(r marathontypes.Request) string {
	w.out.Reset()
	w.ask++
	w.step(Asked{Ask: w.ask, Request: r})
	return w.out.String()
}

func TestInstancesCanBeKilledWhileAsManyDeploymentsRunAsMay(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1, MaxDeployments: 1})
	w.begin()
	ask := w.request
	ask(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"web","cmd":"x"}`)})
	w.place(1)
	w.status(w.id("web1"), offer.Running)
	ask(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"slow","cmd":"x"}`)})
	require.Contains(t, ask(marathontypes.Request{Do: marathontypes.KillInstances, Instances: []string{w.id("web1")}, Scale: true}), "answer 403")
	require.Contains(t, ask(marathontypes.Request{Do: marathontypes.KillInstances, Instances: []string{w.id("web1")}}), "kill web1")
}

// A store takes only so many changes at once.
func TestAnyNumberOfInstancesCanBeKilledAtOnce(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1, Work: 10_000})
	w.begin()
	n := kvtable.MaxChanges + 1
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Create, Body: fmt.Appendf(nil, `{"id":"web","cmd":"x","instances":%d}`, n)}), "answer: done")
	w.place(n)
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.KillInstances, ID: "/web", Scale: true, Force: true}),
		fmt.Sprintf("answer 422: The request changes %d apps, groups and tasks", n+3), "a version, a deployment and the end of the one before")
	require.Zero(t, w.c.appOf("/web").count(terminating, 0))
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.KillInstances, ID: "/web"}), "answer: done")
	require.Equal(t, n, w.c.appOf("/web").count(terminating, 0))
}

func TestAllAppsOfALargeGroupCanBeDeletedAtOnce(t *testing.T) {
	testenv.Integration(t) // slow
	w := newWorld(t, marathontypes.Config{Seed: 1, MaxVersions: 1})
	w.begin()
	fill := func(group string, n int) {
		var apps []any
		for i := range n {
			apps = append(apps, map[string]any{"id": fmt.Sprint("a", i), "cmd": "x", "instances": 0})
		}
		b, err := json.Marshal(map[string]any{"id": group, "apps": apps})
		require.NoError(t, err)
		require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.CreateGroup, Body: b}), "answer: done")
	}
	fill("/x/one", 2100)
	fill("/x/two", 2100)
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.DeleteGroup, ID: "/x"}), "answer 422: The request changes 42")
	require.Len(t, w.c.Apps("/", false), 4200)
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.DeleteGroup, ID: "/x/one"}), "answer: done")
	require.Len(t, w.c.Apps("/", false), 2100)
}

// What was told of it could not be written before the version that it had was forgotten.
func TestAnInstanceOfAVersionThatIsForgottenHasEnded(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1, MaxVersions: 1})
	w.begin()
	w.request(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"web","cmd":"x"}`)})
	w.place(1)
	w.broken = true // it never runs: a version that was available would be kept for rollbacks
	w.status(w.id("web1"), offer.Failed)
	w.broken, w.telling = false, 1 // the launcher does not tell it again yet
	for n := range 3 {
		w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: fmt.Appendf(nil, `{"cmd":"y%d"}`, n), Force: true})
	}
	require.Equal(t, 1, countOf(sortedKeys(w.store), instancePrefix))
	w.out.Reset()
	w.begin()
	require.NotContains(t, w.out.String(), "fail")
	require.Zero(t, countOf(sortedKeys(w.store), instancePrefix))
}

// Of what belongs together, the part in which the home was to go may not have been written.
func TestAHomeInWhichAnInstanceLivesIsNotGivenToAnother(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1, Roles: []string{"db"}})
	w.begin()
	app := `{"id":"db","cmd":"x","instances":%d,"role":"db","container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10}}]}}`
	w.request(marathontypes.Request{Do: marathontypes.Create, Body: fmt.Appendf(nil, app, 1)})
	w.place(1)
	w.status(w.id("db1"), offer.Running)
	w.status(w.id("db1"), offer.Failed)
	key := volumePrefix + w.id("db1")
	home := w.store[key]
	require.NotNil(t, home)
	w.pass(time.Minute)
	w.place(1)
	require.NotContains(t, w.store, key)
	w.store[key] = home
	w.begin()
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/db", Body: []byte(`{"instances":2}`)}), "launch db2 as db")
}

func TestAnAppThatIsGoneDoesNotComeBackWhenItsVersionsAreForgotten(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1, MaxVersions: 1})
	w.begin()
	w.request(marathontypes.Request{Do: marathontypes.PutAll, Body: []byte(`[{"id":"/gone","cmd":"x","instances":0},{"id":"/web","cmd":"x"}]`)})
	w.place(1)
	w.status(w.id("web1"), offer.Running)
	w.request(marathontypes.Request{Do: marathontypes.Delete, ID: "/gone"})
	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: []byte(`{"cmd":"y"}`)}) // which may go back to the version that both had
	require.Len(t, w.c.Apps("/", false), 1)
	require.Zero(t, countOf(sortedKeys(w.store), "app/gone@"))
	w.begin()
	require.Len(t, w.c.Apps("/", false), 1)
}

// An operator may give the framework other roles than it had.
func TestWhatRunsIsAdoptedThoughItsRoleIsGone(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1, Roles: []string{"*", "db"}})
	w.begin()
	w.request(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"web","cmd":"x","role":"*"}`)})
	w.request(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"db","cmd":"x","role":"db","container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10}}]}}`)})
	w.request(marathontypes.Request{Do: marathontypes.CreateGroup, Body: []byte(`{"id":"/db","enforceRole":true}`)})
	w.place(2)
	for _, roles := range [][]string{{"other"}, {"*"}} {
		w.cfg.Roles = roles
		w.out.Reset()
		w.begin() // which fails if the launcher would refuse one of them
		require.Equal(t, "adopt db1 on host2\nadopt web1 on host1\n", w.out.String())
	}
}

// The order in which apps come is worked out for every change, and nobody else is served meanwhile.
func TestGroupsThatDependOnLargeGroupsHoldNobodyUp(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	w.begin()
	apps := `"apps":[{"id":"a","cmd":"x","instances":0}`
	for n := range 1000 {
		apps += fmt.Sprintf(`,{"id":"a%d","cmd":"x","instances":0}`, n)
	}
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.CreateGroup, Body: []byte(`{"id":"b",` + apps + `]}`)}), "answer: done")
	cost := func(fields string) int {
		return testenv.AllocatedMiB(func() {
			require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.CreateGroup, Body: []byte(`{` + fields + `,` + apps + `]}`)}), "answer: done")
		})
	}
	independent := cost(`"id":"c"`)
	dependent := cost(`"id":"d","dependencies":["b"` + strings.Repeat(`,"b"`, 99) + `]`)
	require.Less(t, dependent, 2*independent, "MiB allocated")
}

func TestPersistentVolumesStayWithTheRoleForWhichTheyAreReserved(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1, Roles: []string{"db", "other"}})
	w.begin()
	w.request(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"db","cmd":"x","container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10}}]}}`)})
	w.place(1)
	w.status(w.id("db1"), offer.Running)
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/db", Body: []byte(`{"role":"other"}`)}), "/role: is other, must stay db")
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/db", Body: []byte(`{"role":"db"}`)}), "answer: done")
}

// Otherwise nothing could be changed any more, and nothing be deleted.
func TestAStoreThatIsFullOfOldVersionsGetsRoom(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1, MaxVersions: 3})
	w.begin()
	for _, id := range []string{"/a", "/b", "/c"} {
		for n := range 3 {
			require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: id, Body: fmt.Appendf(nil, `{"cmd":"x%d","instances":0}`, n)}), "answer: done")
			w.pass(time.Second)
		}
	}
	w.limit = w.grown(Commit{})
	require.Equal(t, 9, countOf(sortedKeys(w.store), "app/"))
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Delete, ID: "/a"}), "answer: done")
	require.Equal(t, 6, countOf(sortedKeys(w.store), "app/"), "the last of each, what the last three changes have made, and that one is gone")
	for range 2 {
		kept := w.c.GroupVersions("/")
		require.Len(t, kept, 3)
		for _, at := range kept[1:] {
			require.Len(t, w.c.Group("/", at, false).Apps, 3, "what is kept of everything together is whole")
		}
		w.begin()
	}
	w.limit = 1
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/b", Body: []byte(`{"cmd":"y"}`)}), "answer 503: Nothing was changed, since it could not be stored: there is no room")
	require.Len(t, w.c.Apps("/", false), 2)
}

// Otherwise nobody could make room.
func TestWhatThereIsCanBeDeletedFromAFullStore(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1, Roles: []string{"*", "db"}})
	w.begin()
	web := marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"web","cmd":"x","instances":2}`)}
	for _, r := range []marathontypes.Request{web, {Do: marathontypes.CreatePod, Body: []byte(`{"id":"/pod","containers":[{"name":"a","exec":{"command":{"shell":"x"}}}]}`)},
		{Do: marathontypes.Create, Body: []byte(`{"id":"/data/db","cmd":"x","role":"db","container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10}}]}}`)},
		{Do: marathontypes.CreateGroup, Body: []byte(`{"id":"/shop","dependencies":["/data"],"apps":[{"id":"/shop/api","cmd":"x"}]}`)}} {
		require.Contains(t, w.request(r), "answer: done")
	}
	w.place(len(w.waits))
	for _, name := range []string{"data_db1", "pod1/a", "shop_api1", "web1", "web2"} {
		w.status(w.id(name), offer.Running)
	}
	require.Empty(t, w.c.deployments)
	w.limit = 1
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: []byte(`{"cmd":"y"}`)}), "answer 503")
	require.Equal(t, "kill shop_api1\nanswer: done shop_api1\nlaunch shop_api2\n", w.request(marathontypes.Request{Do: marathontypes.KillInstances, Instances: []string{w.id("shop_api1")}}))
	w.limit = w.grown(Commit{}) + 400 // for the next one
	w.status(w.id("shop_api1"), offer.Killed)
	w.place(1)
	w.status(w.id("shop_api2"), offer.Running)
	w.limit = 1
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Delete, ID: "/web"}), "answer: done\nkill web2\nkill web1\n")
	for range 10 {
		w.out.Reset()
		w.begin()
		require.Equal(t, 2, strings.Count(w.out.String(), "kill "), w.out)
		require.Len(t, w.c.Apps("/", false), 3)
	}
	out := w.request(marathontypes.Request{Do: marathontypes.DeleteGroup, ID: "/"})
	require.Contains(t, out, "kill shop_api2")
	require.NotContains(t, out, "kill data_db1", "the shop depends on it")
	w.limit = w.grown(Commit{})
	for _, name := range []string{"shop_api2", "data_db1", "pod1/a", "web1", "web2"} {
		w.status(w.id(name), offer.Killed)
	}
	require.Contains(t, w.out.String(), "kill data_db1\nkill pod1/a\nwipe data_db1")
	require.NotContains(t, w.out.String(), "not written")
	require.Empty(t, w.c.deployments)
	require.Contains(t, w.request(web), "answer: done")
}

func TestAStoreThatIsFullOfOldVersionsGetsRoomForAnInstance(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1, MaxVersions: 3})
	w.begin()
	for _, id := range []string{"/a", "/b"} {
		for n := range 3 {
			require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: id, Body: fmt.Appendf(nil, `{"cmd":"x%d","instances":0}`, n)}), "answer: done")
		}
	}
	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/b", Body: []byte(`{"instances":1}`)})
	w.limit = w.grown(Commit{})
	w.place(1)
	w.tell()
	require.Empty(t, w.untold)
}

// Nothing can be launched that cannot be written down.
func TestInstancesEndThoughOthersFindNoRoomInTheStore(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	w.begin()
	w.request(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"web","cmd":"x"}`)})
	w.place(1)
	w.status(w.id("web1"), offer.Running)
	w.request(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"many","cmd":"x","instances":5}`)})
	w.limit = w.grown(Commit{})
	w.place(5)
	require.Contains(t, w.out.String(), "not written: there is no room")
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Delete, ID: "/web"}), "kill web1")
	w.status(w.id("web1"), offer.Killed)
	require.Zero(t, countOf(sortedKeys(w.store), instancePrefix))
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Delete, ID: "/many", Force: true}), "kill many5")
	w.out.Reset()
	w.tell()
	require.Empty(t, w.out.String())
	require.Empty(t, w.untold, "they are launched now, and killed")
}
