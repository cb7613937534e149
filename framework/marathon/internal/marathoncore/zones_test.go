package marathoncore

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// listZones lists one slave for each letter, which is its zone and its hostname.
func (w *world) listZones(zones string) {
	var slaves []offer.ListedSlave
	for _, z := range zones {
		slaves = append(slaves, offer.ListedSlave{Hostname: string(z), Domain: offer.Domain{Zone: string(z)},
			Resources: resource.Must("cpus:4;mem:4096").Quantities()})
	}
	w.step(SlavesListed{slaves})
}

// runInZones starts /web with one instance for each letter.
func runInZones(t *testing.T, constraints, zones string) *world {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	w.begin()
	w.request(marathontypes.Request{Do: marathontypes.Create, Body: fmt.Appendf(nil, `{"id":"/web","cmd":"x","instances":%d,"constraints":[%s]}`, len(zones), constraints)})
	for n, task := range w.waits {
		id, zone := task.Task.ID, zones[n:n+1]
		at := core.Placed{Task: id, Attempt: 1, Slave: offer.SlaveID(zone), Hostname: zone, Domain: offer.Domain{Zone: zone}, Ports: []uint64{31000}}
		w.tell(core.Outcome{Kind: core.Launching, Task: id, Placed: at})
		w.status(string(id), offer.Running)
	}
	w.waits = nil
	w.pass(time.Minute)
	return w
}

const (
	byZone       = `["@zone","GROUP_BY"]`
	byThreeZones = `["@zone","GROUP_BY","3"]`
)

func TestUneven_WhichAppsAreReported(t *testing.T) {
	for name, c := range map[string]struct {
		constraints, instances, slaves string
		reported                       bool
	}{
		"EmptyZone":   {byZone, "aab", "abc", true},
		"ThinZone":    {byThreeZones, "aaabbc", "abc", true},
		"OffByOne":    {byZone, "aabc", "abc", false},
		"ZoneIsDown":  {byThreeZones, "aabb", "ab", false},
		"NoList":      {byZone, "aaab", "", false},
		"EnoughZones": {byThreeZones, "aabbcc", "abcd", false},
		"Excluded":    {byZone + `,["@zone","UNLIKE","c"]`, "aab", "abc", false},
		"NoHostLeft":  {byZone + `,["hostname","UNIQUE"]`, "aaab", "ab", false},
		"Clustered":   {byZone + `,["hostname","CLUSTER"]`, "aa", "ab", false},
		"ByHost":      {`["hostname","GROUP_BY"]`, "aab", "abc", false},
	} {
		t.Run(name, func(t *testing.T) {
			w := runInZones(t, c.constraints, c.instances)
			w.listZones(c.slaves)
			w.pass(12 * time.Minute)
			require.Equal(t, c.reported, len(w.c.problems) > 0)
			require.Empty(t, w.waits, "nothing is moved")
		})
	}
}

func TestUneven_LastsFromTenMinutesUntilARequest(t *testing.T) {
	for _, verb := range []marathontypes.Verb{marathontypes.Restart, marathontypes.Delete} {
		w := runInZones(t, byZone, "aab")
		w.listZones("abc")
		w.pass(10 * time.Minute)
		require.Empty(t, w.c.problems)

		w.pass(2 * time.Minute)
		require.Len(t, w.c.problems, 1)
		require.Equal(t, "service-uneven", w.c.problems[0].Code)
		require.Equal(t, `has 2 instances in @zone "a", but 0 in "c"`, w.c.problems[0].Message)
		require.Contains(t, w.c.problems[0].Advice, "meros apps restart /web")

		w.request(marathontypes.Request{Do: verb, ID: "/web"})
		w.pass(problemInterval)
		require.Empty(t, w.c.problems)
	}
}

func TestUneven_OtherProblemsComeFirst(t *testing.T) {
	w := runInZones(t, byZone, "aab")
	w.listZones("abc")
	w.request(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"/x","cmd":"x"}`)})
	w.pass(12 * time.Minute)
	require.Len(t, w.c.problems, 2)
	require.Equal(t, "service-uneven", w.c.problems[1].Code)
}

func TestZones_DoesWithoutExactlyOneGroup(t *testing.T) {
	w := runInZones(t, byThreeZones, "abc")
	groupsAfter := func(zones string, d time.Duration) int {
		w.listZones(zones)
		w.pass(d)
		return w.c.appOf("/web").zones.groups["@zone"]
	}
	require.Zero(t, groupsAfter("ab", 2*time.Minute), "nothing waits")

	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: []byte(`{"instances":6}`)})
	for _, zones := range []string{"", "a", "abc"} {
		require.Zero(t, groupsAfter(zones, 2*time.Minute), zones)
	}
	require.Zero(t, groupsAfter("ab", 59*time.Second), "the wait had another cause")
	require.Equal(t, 2, groupsAfter("ab", time.Second))
	require.Zero(t, groupsAfter("abc", 0))
}

func TestZones_AFailoverIsNoBlockage(t *testing.T) {
	w := runInZones(t, byZone, "abc")
	zones := &w.c.appOf("/web").zones
	w.request(marathontypes.Request{Do: marathontypes.Restart, ID: "/web"})
	w.step(Apart{Now: true})
	w.pass(time.Minute)
	require.Equal(t, map[string]int{"@zone": 3}, zones.groups, "without a list, those of its instances")

	w.step(Apart{})
	w.pass(slavesReturnWithin)
	require.Empty(t, zones.groups)
}
