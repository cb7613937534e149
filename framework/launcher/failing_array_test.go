package launcher_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// An operation is an array of 20,000 members that all fail, on 1,000 slaves. Each failure counts towards
// using its slave last. Without a throttle the cluster is full, and with one it is almost idle.
// The time includes the simulator; with -cpuprofile, look at mastercore's Step and the launcher.
func BenchmarkArray_AllMembersFail(b *testing.B) {
	const members = 20_000
	fails := func(random *rand.Rand, _ *offer.Task) (time.Duration, offer.Exit) {
		return time.Second + time.Duration(random.Int64N(int64(time.Second))), offer.Exit{Code: 1}
	}

	for _, parallel := range []int{0, 100} {
		b.Run(fmt.Sprint("Parallel=", parallel), func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				c := frameworktest.New(b, frameworktest.Config{Masters: 1, Slaves: 1000, Keep: -1, Faults: frameworktest.Calm,
					Resources: resource.Must("cpus:4;mem:4096"), Runs: fails})
				l, err := launcher.New(launcher.Config{Store: store.InCluster()})
				require.NoError(b, err)
				f := c.Start(framework.Config{Name: "jobs"}, l)
				c.Run(time.Minute)
				b.StartTimer()

				array := launcher.Task{Array: &core.Array{First: 1, Last: members, Parallel: parallel},
					Task: offer.Task{ID: "tiles", Resources: resource.Must("cpus:1;mem:32"), Command: &offer.Command{Value: "false"}}}
				ended := false
				l.Send(launcher.Request{Tasks: []launcher.Task{array}, Wait: "tiles"}, func(_ launcher.Result, err error) {
					require.NoError(b, err)
					ended = true
				})
				c.Until(time.Hour, func() bool { return ended })
				require.Len(b, f.Processes(), members)
			}
		})
	}
}
