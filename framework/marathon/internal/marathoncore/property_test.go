package marathoncore

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

// A task is what is true of an instance, whoever knows it.
type task struct {
	app                string
	at                 offer.SlaveID
	runs, well, ending bool
	lost               bool        // its host is not reached
	asked              bool        // a client has asked for its end
	ended              offer.State // zero: it has not
	reported           offer.State // that this leader has heard of last; zero: none
}

func (t *task) serves() bool { return t.runs && t.well && !t.lost && !t.ending && t.ended == 0 }

// A fleet runs the instances of some apps, each on a host of its own, and sees to it that none that serves is killed while it is needed.
type fleet struct {
	*world
	rnd      *rand.Rand
	strategy spec.UpgradeStrategy
	kills    string
	away     any  // what is done about instances that are unreachable
	pods     bool // they have two containers each
	resident bool // they have volumes, and come back to them
	tasks    map[string]*task
	volumes  map[string]string    // that hold something, by instance: of which app
	dropped  map[string]bool      // apps that may have been deleted since all was settled
	whole    map[string]spec.Time // by app: the last version that was seen to serve with all its instances
	needed   map[string]int       // by app: so many must be left of those that serve when one of them is killed
	killed   int                  // of those that served
	ill      int                  // so many health checks in a hundred fail
	forced   bool                 // a deployment was cancelled where it was, and may leave old instances
	refuses  bool                 // the store takes some commits, and others not
	failed   bool                 // this leader has given up
	prompt   bool                 // everybody says at once what there is to say
}

func newFleet(t *testing.T, seed uint64) *fleet {
	f := &fleet{rnd: rand.New(rand.NewPCG(seed, 1)), tasks: map[string]*task{}, needed: map[string]int{}, volumes: map[string]string{}, dropped: map[string]bool{}}
	f.whole = map[string]spec.Time{}
	f.world = newWorld(t, marathontypes.Config{Seed: seed, MaxVersions: 1 + f.rnd.IntN(4), Work: 1 + f.rnd.IntN(10), Roles: []string{"db"}})
	f.strategy = spec.UpgradeStrategy{MinimumHealthCapacity: float64(f.rnd.IntN(11)) / 10, MaximumOverCapacity: float64(f.rnd.IntN(11)) / 10}
	f.away = []any{"disabled", spec.Unreachable{}, spec.Unreachable{InactiveAfterSeconds: 5, ExpungeAfterSeconds: 60}}[f.rnd.IntN(3)]
	f.kills = []string{spec.OldestFirst, spec.YoungestFirst}[f.rnd.IntN(2)]
	switch f.rnd.IntN(5) {
	case 0:
		f.resident, f.strategy.MaximumOverCapacity, f.away = true, 0, "disabled"
	case 1:
		f.pods = true
	}
	f.begin()
	return f
}

// fleetApps are those that there may be, each after the one that it depends on.
var fleetApps = []string{"/a", "/b", "/c"}

// put sets apps to so many instances that run a command.
func (f *fleet) put(cmd string, n map[string]int) {
	var all []any
	for _, id := range sortedKeys(n) {
		if f.pods {
			b, err := json.Marshal(map[string]any{"id": id, "scaling": map[string]int{"instances": n[id]},
				"scheduling": map[string]any{"upgrade": f.strategy, "unreachableStrategy": f.away, "killSelection": f.kills},
				"containers": json.RawMessage(fmt.Sprintf(`[{"name":"x","exec":{"command":{"shell":%q}}},{"name":"y","exec":{"command":{"shell":"help"}}}]`, cmd))})
			require.NoError(f.t, err)
			r := marathontypes.Request{Do: marathontypes.PutPod, ID: id, Body: b, Force: true}
			if f.c.latest(id).def == nil {
				r = marathontypes.Request{Do: marathontypes.CreatePod, Body: b, Force: true}
			}
			f.request(r)
			f.look()
			continue
		}
		app := map[string]any{"id": id, "cmd": cmd, "instances": n[id], "upgradeStrategy": f.strategy, "unreachableStrategy": f.away, "killSelection": f.kills,
			"healthChecks": []any{map[string]any{"intervalSeconds": 2}}}
		if above := slices.Index(fleetApps, id) - 1; above >= 0 {
			app["dependencies"] = fleetApps[above : above+1]
		}
		if f.resident {
			app["container"] = json.RawMessage(`{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10}}]}`)
		}
		all = append(all, app)
	}
	if f.pods {
		return
	}
	b, err := json.Marshal(all)
	require.NoError(f.t, err)
	f.request(marathontypes.Request{Do: marathontypes.PutAll, Body: b, Force: true})
	f.look()
}

// some chooses apps, and numbers for them.
func (f *fleet) some() map[string]int {
	n := map[string]int{}
	for len(n) == 0 {
		for _, id := range fleetApps {
			if f.rnd.IntN(2) == 0 {
				n[id] = 1 + f.rnd.IntN(8)
			}
		}
	}
	return n
}

func (f *fleet) wants(app string) int {
	v := f.c.latest(app)
	if v.def == nil {
		return 0
	}
	if a := f.c.appOf(app); len(v.def.Dependencies) > 0 && f.c.hasOtherConfig(app, v.configVersion) && a.ceiling > 0 {
		// It is held back, and so may stay smaller than its release, but not smaller than it was.
		return min(v.def.Instances, max(a.ceiling, a.lastAvailable(v.configVersion).def.Instances))
	}
	return v.def.Instances
}

// least is how many of n an upgrade leaves.
func (f *fleet) least(n int) int {
	least := int(math.Ceil(float64(n)*f.strategy.MinimumHealthCapacity - 1e-9))
	if f.resident { // the next one moves in where one has moved out
		least = min(least, n-1)
	}
	return least
}

func (f *fleet) serving(app string) (n int) {
	for _, t := range f.tasks {
		if t.app == app && t.serves() {
			n++
		}
	}
	return n
}

// look follows what the core has done since the last time.
func (f *fleet) look() {
	for id, i := range f.c.instances { // in no order that matters
		if _, written := f.store[instancePrefix+id]; written && i.placed() && (f.tasks[id] == nil || f.tasks[id].at != i.at.Slave) {
			f.tasks[id] = &task{app: i.app.id, at: i.at.Slave, ending: i.killed}
		}
	}
	for line := range strings.Lines(f.out.String()) {
		if strings.HasPrefix(line, "fail: ") {
			require.True(f.t, f.refuses, "seed %d: %s", f.cfg.Seed, line)
			f.failed = true
		}
		name, is := strings.CutPrefix(strings.TrimSpace(line), "kill ")
		name, _, _ = strings.Cut(name, "/") // any container of a pod
		t := f.tasks[f.id(name)]
		if !is || t == nil {
			continue
		}
		served := t.serves() && !t.asked
		if t.ending = true; served && !f.refuses { // a kill that could not be written down is not known to the next leader
			f.killed++
			require.GreaterOrEqual(f.t, f.serving(t.app), f.needed[t.app], "seed %d: %s is killed:\n%s", f.cfg.Seed, name, f.c.Describe())
		}
	}
	f.out.Reset()
}

// say tells the leader how an instance is, unless it knows.
func (f *fleet) say(id string) {
	t := f.tasks[id]
	state := t.ended
	switch {
	case state != 0:
	case t.lost:
		state = offer.Unreachable
	case t.runs:
		state = offer.Running
	}
	if i := f.c.instances[id]; i != nil && i.placed() && state != t.reported {
		if t.reported = state; t.ended != 0 && t.runs && i.started.IsZero() && !f.pods {
			f.status(id, offer.Running) // which comes before
		}
		parts := []string{id}
		if f.pods {
			parts = []string{id + ".x", id + ".y"}
		}
		for _, id := range parts {
			f.status(id, state)
			f.look()
		}
	}
}

// lead has another leader go on from what is stored. Some of what was in flight has arrived.
func (f *fleet) lead() {
	for _, e := range f.flying[:f.rnd.IntN(len(f.flying)+1)] {
		f.write(e)
	}
	f.slow, f.failed = false, false
	f.look()
	for _, k := range sortedKeys(f.store) {
		var i storedInstance
		if id, is := strings.CutPrefix(k, instancePrefix); is {
			require.NoError(f.t, json.Unmarshal(f.store[k], &i))
			if f.tasks[id] == nil || f.tasks[id].at != i.At.Slave {
				f.tasks[id] = &task{app: i.App, at: i.At.Slave, ended: offer.Dropped} // the leader before did not come to launch it
			}
		}
	}
	for _, t := range f.tasks {
		t.reported = 0
		t.ending = t.ending && !t.lost // it has not heard of it, and nobody says it again
	}
	f.begin()
	f.look()
}

// live has everything happen that a cluster does by itself, in an order of its own.
func (f *fleet) live() {
	later := func() bool { return !f.prompt && f.rnd.IntN(2) == 0 }
	if len(f.waits) > 0 && !later() {
		f.place(len(f.waits))
		f.look()
	}
	for _, id := range sortedKeys(f.tasks) {
		t := f.tasks[id]
		_, written := f.store[instancePrefix+id]
		switch {
		case later():
			continue
		case f.c.instances[id] == nil && !written && (t.ended != 0 || !t.lost): // nobody knows it: it is killed once it is heard of
			delete(f.tasks, id)
			continue
		case t.ended == 0 && !t.lost && t.ending:
			t.ended = offer.Killed
		case t.ended == 0 && !t.lost:
			t.runs, t.well = true, t.well || f.pods
			f.volumes[id] = t.app
		}
		f.say(id)
	}
	for n := len(f.probes); n > 0; n-- {
		id := f.probes[0].Instance
		t := f.tasks[id]
		ok := t != nil && !t.lost && t.ended == 0 && (f.slow || f.rnd.IntN(100) >= f.ill)
		if t != nil && !t.lost {
			t.well = ok
		}
		f.answer(id, ok)
		f.look()
	}
	f.pass(time.Duration(1+f.rnd.IntN(3)) * time.Second)
	f.look()
}

// strike has something go wrong that the leader hears of at once; while the store is slow it would not.
func (f *fleet) strike() {
	if f.slow || len(f.tasks) == 0 {
		return
	}
	id := sortedKeys(f.tasks)[f.rnd.IntN(len(f.tasks))]
	switch t := f.tasks[id]; {
	case t.ended != 0 || !t.runs:
		return
	case f.rnd.IntN(2) == 0:
		t.lost = !t.lost
	case !t.lost:
		t.ended = offer.Failed
	}
	f.say(id)
}

// flow has the store be good again, or slow.
func (f *fleet) flow(good bool) {
	for f.slow = !good; good && len(f.flying) > 0; {
		f.arrive(false)
		f.look()
	}
}

// injectFaults loses hosts, kills instances and leaders, and slows the store for some rounds.
func (f *fleet) injectFaults(rounds int) {
	f.ill = 5
	for range rounds {
		switch f.rnd.IntN(8) {
		case 0:
			f.lead()
		case 1, 2:
			f.strike()
		case 3, 4:
			f.flow(f.slow)
		case 5:
			f.broken = f.refuses
		case 6:
			if f.refuses {
				f.limit = f.grown(Commit{})
			}
		}
		f.live()
		f.broken, f.limit = false, 0
		f.tell() // what could not be written
		if f.look(); f.failed {
			f.lead()
		}
	}
	f.ill = 0
	f.flow(true)
	for _, id := range sortedKeys(f.tasks) {
		f.tasks[id].lost = false
		f.say(id)
	}
}

// settled reports whether exactly as many instances as are wanted are there, and serve.
func (f *fleet) settled() bool {
	all := 0
	for _, id := range fleetApps {
		if f.serving(id) != f.wants(id) {
			return false
		}
		all += f.wants(id)
	}
	return f.c.change == nil && len(f.c.deployments) == 0 && len(f.tasks) == all && len(f.c.instances) == all
}

// startRevivedApps acts as an operator. An app whose deletion was cancelled waits for the data of the volumes
// that are gone, and its problem advises meros volumes delete to start without them.
func (f *fleet) startRevivedApps() {
	for _, a := range f.c.apps.Values() {
		for _, h := range slices.Clone(a.idleVolumes) {
			if !h.isPlaceholder() || !slices.Contains(f.c.problems, placeholderProblem(h)) {
				continue
			}
			for _, action := range []string{"hold", "delete"} {
				body := fmt.Sprintf(`{"action":%q,"id":%q,"token":"operator","stop":true,"gone":true}`, action, h.ID)
				f.request(marathontypes.Request{Do: marathontypes.ChangeVolumes, ID: a.id, Body: []byte(body)})
				f.look()
			}
		}
	}
}

func (f *fleet) settle() {
	for round := 0; !f.settled(); round++ {
		require.Less(f.t, round, 2000, "seed %d: %s", f.cfg.Seed, f.c.Describe())
		f.startRevivedApps()
		f.live()
	}
	for id, app := range f.volumes {
		if f.dropped[app] {
			delete(f.volumes, id)
			continue
		}
		lives, left := f.store[instancePrefix+id], f.store[volumePrefix+id]
		require.True(f.t, !f.resident || lives != nil || left != nil && !strings.Contains(string(left), `"wiped":true`), "seed %d: the volumes of %s are lost", f.cfg.Seed, f.name(id))
	}
	clear(f.dropped)
	mixed := false
	for _, id := range fleetApps {
		f.needed[id] = f.wants(id)
		if f.c.hasOtherConfig(id, f.c.latest(id).configVersion) {
			mixed = true
		} else {
			f.whole[id] = f.c.latest(id).at
		}
	}
	require.True(f.t, f.forced || !mixed, "seed %d: old instances are left:\n%s", f.cfg.Seed, f.c.Describe())
	f.forced = mixed
}

// change has clients want something else.
func (f *fleet) change(cmd string) {
	some := f.some()
	f.slow = f.rnd.IntN(2) == 0
	f.forced = f.forced || len(f.c.deployments) > 0 || f.c.change != nil // they may be cancelled
	switch what := f.rnd.IntN(8); {
	case what < 3 && len(f.c.deployments) > 0:
		d := f.c.deployments[f.rnd.IntN(len(f.c.deployments))]
		for id, from := range d.From {
			if from == 0 && what > 0 {
				f.needed[id], f.dropped[id] = 0, true
			}
			// A rollback skips versions that were never fully available, perhaps to one with fewer instances.
			// Skipping one that the fleet has seen whole excuses no kill.
			a := f.c.appOf(id)
			if to, _ := a.rollbackTarget(from, a.asOf(from).rejected); what > 0 && to != nil && f.whole[id] <= to.at && to.at < from {
				f.needed[id] = min(f.needed[id], f.least(to.def.Instances))
			}
		}
		f.request(marathontypes.Request{Do: marathontypes.Cancel, ID: d.ID, Force: what == 0})
	case what == 0 && len(f.c.instances) > 0:
		id := sortedKeys(f.c.instances)[0]
		if t := f.tasks[id]; t != nil {
			t.asked = true
		}
		app := f.c.instances[id].app.id
		if f.needed[app]--; f.forced { // those that are old are replaced, too
			f.needed[app] = min(f.needed[app], f.least(f.wants(app)-1))
		}
		f.request(marathontypes.Request{Do: marathontypes.KillInstances, Instances: []string{id}, Scale: f.rnd.IntN(2) == 0, Force: true})
	case what == 1:
		id := sortedKeys(some)[0]
		f.needed[id], f.dropped[id] = 0, true
		f.request(marathontypes.Request{Do: map[bool]marathontypes.Verb{false: marathontypes.Delete, true: marathontypes.DeletePod}[f.pods], ID: id, Force: true})
	case what < 5 && f.settled() && !f.forced && !f.pods: // only numbers change
		id := sortedKeys(some)[0]
		if f.wants(id) == 0 {
			return
		}
		f.needed[id] = min(f.needed[id], some[id])
		f.put(f.c.latest(id).def.Cmd, map[string]int{id: some[id]})
	default:
		for id, n := range some {
			f.needed[id] = min(f.needed[id], f.least(f.wants(id)), f.least(n))
		}
		f.put(cmd, some)
	}
	f.look()
}

// However apps are upgraded, scaled and their deployments cancelled, and whatever fails meanwhile: no instance that serves is killed while there are not
// more than the upgrade strategy wants, or the app, if only its number changes. In the end there are exactly as many as are wanted.
func TestNoInstanceThatIsNeededIsKilled(t *testing.T) {
	for seed := range seeds(t, 120) {
		changeFleet(t, seed)
	}
	for _, seed := range []uint64{193, 353, 466, 552, 611, 672, 695, 721, 799, 910, 933} { // each has failed once
		t.Run(fmt.Sprint(seed), func(t *testing.T) { changeFleet(t, seed) })
	}
}

// changeFleet plays eight changes, with faults between them.
func changeFleet(t *testing.T, seed uint64) {
	f := newFleet(t, seed)
	f.put("serve", f.some())
	f.settle()
	f.refuses = f.rnd.IntN(4) == 0
	for version := range 8 {
		f.change(fmt.Sprint("serve ", version))
		f.injectFaults(f.rnd.IntN(15))
		if f.rnd.IntN(2) == 0 {
			f.settle()
		}
	}
}

// Whatever has failed: a minute later there are exactly as many instances as are wanted.
func TestAfterFaultsAppsConvergeWithinAMinute(t *testing.T) {
	for seed := range seeds(t, 50) {
		f := newFleet(t, seed)
		f.put("serve", f.some())
		f.settle()
		f.refuses = true
		f.injectFaults(60)
		healed := f.now
		f.prompt = true
		f.settle()
		require.LessOrEqual(t, f.now.Sub(healed), time.Minute, "seed %d", seed)
	}
}

// None of them knows at first how anybody is.
func TestTwentyLeadersInARowKillNoInstanceThatServes(t *testing.T) {
	for seed := range seeds(t, 50) {
		f := newFleet(t, seed)
		f.put("serve", f.some())
		f.settle()
		if f.rnd.IntN(2) == 0 { // one is lost, and replaced if that is wanted
			id := sortedKeys(f.tasks)[0]
			f.tasks[id].lost = true
			f.say(id)
			for range 10 {
				f.live()
			}
		}
		f.killed = 0
		for range 20 {
			f.lead()
			for range f.rnd.IntN(6) {
				f.live()
			}
		}
		require.Zero(t, f.killed, "seed %d", seed)
	}
}

func TestBoundsAreThoseOfTheFormulas(t *testing.T) {
	for _, x := range []struct {
		n           int
		min, over   float64
		least, most int
	}{{1, 1, 1, 1, 2}, {10, 1, 0, 10, 11}, {10, 0.5, 0, 5, 10}, {10, 0.7, 0.1, 7, 11}, {3, 0.5, 0.5, 2, 4}, {4, 0, 0, 0, 4}, {0, 1, 1, 0, 1}, {10, 0.95, 0, 10, 11}} {
		least, most := upgradeCapacity(x.n, spec.UpgradeStrategy{MinimumHealthCapacity: x.min, MaximumOverCapacity: x.over})
		require.Equal(t, []int{x.least, x.most}, []int{least, most}, "%+v", x)
	}
}

func TestAFullHistoryForgetsWhatNobodyNeeds(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1, MaxVersions: 3})
	w.begin()
	ask := func(r marathontypes.Request) {
		w.ask++
		w.step(Asked{Ask: w.ask, Request: r})
	}
	ask(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"gone","cmd":"x","instances":0}`)})
	ask(marathontypes.Request{Do: marathontypes.Delete, ID: "/gone"})
	ask(marathontypes.Request{Do: marathontypes.CreateGroup, Body: []byte(`{"id":"/left"}`)})
	ask(marathontypes.Request{Do: marathontypes.DeleteGroup, ID: "/left"})
	ask(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"web","cmd":"x"}`)})
	w.place(1)
	w.status(w.id("web1"), offer.Running)
	for n := range 10 {
		ask(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: fmt.Appendf(nil, `{"backoffSeconds":%d}`, n), Force: true})
		ask(marathontypes.Request{Do: marathontypes.PutGroup, ID: "/shop", Body: []byte(`{"dependencies":[]}`)})
	}
	require.Len(t, w.c.Versions("/web"), 4, "three, and that of the instance that runs")
	keys := sortedKeys(w.store)
	require.Equal(t, 4, countOf(keys, "app/web@"))
	require.Equal(t, 3, countOf(keys, "group/shop@"))
	require.Zero(t, countOf(keys, "app/gone@")+countOf(keys, "group/left@"), "%s", w.out)
	versions := w.c.GroupVersions("/")
	w.begin()
	require.Equal(t, versions, w.c.GroupVersions("/"))
	require.Len(t, w.c.Versions("/web"), 4)
	require.NotContains(t, w.out.String(), "fail")
}

func countOf(keys []string, prefix string) (n int) {
	for range slices.Values(slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return !strings.HasPrefix(k, prefix) })) {
		n++
	}
	return n
}

// seeds is how many of a test's seeds run in this tier.
func seeds(t testing.TB, all uint64) uint64 {
	if testenv.Thorough(t) {
		return all
	}
	return all / 8
}
