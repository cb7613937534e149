package marathoncore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

// roll plays a cluster with room for so many more instances, until nothing is left to do. Instances
// start and end one by one, with a pause before each.
func (w *bareWorld) roll(room int, pause time.Duration) {
	for len(w.killed) > 0 || room > 0 && len(w.launched) > 0 {
		w.now = w.now.Add(pause)
		if len(w.killed) > 0 {
			id := w.killed[0]
			w.killed = w.killed[1:]
			w.step(Told{Outcomes: []core.Outcome{{Kind: core.Ended, Task: id, Status: offer.Status{TaskID: id, State: offer.Killed}}}})
			room++
		} else {
			id := w.launched[0]
			w.launched = w.launched[1:]
			w.start(id)
			room--
		}
	}
	require.Empty(w.t, w.c.deployments)
}

// deployChain deploys n apps, each of which depends on the one before it.
func (w *bareWorld) deployChain(n int, cmd string) {
	apps := []string{fmt.Sprintf(`{"id":"/a0","cmd":%q}`, cmd)}
	for i := 1; i < n; i++ {
		apps = append(apps, fmt.Sprintf(`{"id":"/a%d","cmd":%q,"dependencies":["/a%d"]}`, i, cmd, i-1))
	}
	w.do(marathontypes.PutAll, "", "["+strings.Join(apps, ",")+"]")
	w.roll(n, defaultMinUptime)
}

func TestChain_AllocationsGrowLinearly(t *testing.T) {
	allocations := func(n int) float64 {
		return testing.AllocsPerRun(1, func() { newBareWorld(t).deployChain(n, "v1") })
	}
	require.Less(t, allocations(300), 12*allocations(30))
}

// The order of the kills is cached, and must follow the instances that leave or return.
func TestUpgrade_KillOrderFollowsChanges(t *testing.T) {
	w := newBareWorld(t)
	w.do(marathontypes.Put, "/a", `{"cmd":"x","instances":6}`)
	ids := w.run()
	w.do(marathontypes.Restart, "/a", "")
	a := w.c.appOf("/a")
	old := func(i *instance) bool { return i.class&(stale|terminating) == stale }
	check := func() { require.Equal(t, w.c.chooseVictims(a, 3, old), w.c.chooseOutgoing(a, 3, old)) }
	check()

	w.c.removeInstance(w.c.instances[ids[4]])
	check()

	i := w.c.instances[ids[5]]
	for _, inactive := range []bool{true, false} {
		i.inactive = inactive
		w.c.reclassify(i)
		w.c.chooseOutgoing(a, 1, old)
	}
	check()

	i = w.c.instances[ids[0]]
	i.ready = false
	w.c.reclassify(i)
	check()
}

// BenchmarkChain creates a chain of dependent apps, and upgrades it.
// A chain of 1,000 takes 13 to 14 times the processor time of one of 100. That omits the store, to
// which each step writes the whole deployment.
func BenchmarkChain(b *testing.B) {
	for _, n := range []int{100, 1000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				w := newBareWorld(b)
				w.deployChain(n, "v1")
				w.deployChain(n, "v2")
			}
		})
	}
}

// BenchmarkUpgradeInLimitedRoom upgrades an app on a cluster with room for ten more instances.
// 3,000 instances take 11 to 12 times the processor time of 300.
func BenchmarkUpgradeInLimitedRoom(b *testing.B) {
	for _, n := range []int{300, 3000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			w := newBareWorld(b)
			w.do(marathontypes.Put, "/a", fmt.Sprintf(`{"cmd":"x","instances":%d}`, n))
			w.roll(n, 0)
			for b.Loop() {
				w.do(marathontypes.Restart, "/a", "")
				w.roll(10, 200*time.Millisecond)
			}
		})
	}
}
