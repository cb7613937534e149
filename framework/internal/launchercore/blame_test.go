package launchercore

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// blamedSlaves runs 40 rounds on four slaves that each take so many calls at once, and returns those
// that were ever avoided or suspected. New calls come every fourth round if burst is set.
func blamedSlaves(t *testing.T, atOnce int, burst bool, fails func(slave offer.SlaveID, round int) bool) []offer.SlaveID {
	c, err := New(core.Config{Gather: -1, Retry: core.Retry{Failures: 10, First: time.Millisecond}})
	require.NoError(t, err)
	now, blamed, calls := time.Unix(1e9, 0), map[offer.SlaveID]bool{}, 0
	var running []offer.Status
	step := func(ev Event) {
		for _, e := range c.Step(now, ev, nil) {
			switch e := e.(type) {
			case Tell:
				if slave := e.Outcome.Placed.Slave; e.Outcome.Kind == core.Launching {
					running = append(running, offer.Status{TaskID: e.Outcome.Placed.Task, SlaveID: slave, State: offer.Finished})
				}
			case Avoiding:
				for _, a := range slices.Concat(e.Slaves, e.Suspects) {
					blamed[a.Slave] = true
				}
			}
		}
	}
	step(Subscribed{})
	for round := range 40 {
		for i := 0; i < 3*atOnce && (!burst || round%4 == 0); i++ {
			calls++
			step(Submitted{Task: core.Task{Task: offer.Task{ID: offer.TaskID(fmt.Sprint("t", calls)), Resources: resource.Must("cpus:1"), Command: &offer.Command{Value: "x"}}}})
		}
		var offers []offer.Offer
		for i := range 4 {
			offers = append(offers, offer.Offer{ID: offer.OfferID(fmt.Sprint(round, "-", i)), SlaveID: offer.SlaveID(fmt.Sprint("s", i)), Role: "*",
				Resources: resource.Must(fmt.Sprint("cpus:", atOnce))})
		}
		step(Offered{offers})
		step(Tick{})
		now = now.Add(500 * time.Millisecond)
		ending := running
		running = nil
		for _, st := range ending {
			if fails(st.SlaveID, round) {
				st.State = offer.Failed
			}
			step(Updated{st})
		}
		now = now.Add(500 * time.Millisecond)
		step(Tick{})
	}
	return slices.Sorted(maps.Keys(blamed))
}

func TestBlame_SparesSlavesInASharedOutage(t *testing.T) {
	for seed := range uint64(5) {
		random := rand.New(rand.NewPCG(seed, 0))
		for _, atOnce := range []int{2, 30} {
			for _, burst := range []bool{false, true} {
				require.Empty(t, blamedSlaves(t, atOnce, burst, func(_ offer.SlaveID, round int) bool { return round > 2 && random.IntN(10) == 0 }),
					"seed %d, %d at once, burst %t", seed, atOnce, burst)
			}
		}
	}
}

func TestBlame_FindsBrokenSlavesInASharedOutage(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for _, atOnce := range []int{2, 30} {
		blamed := blamedSlaves(t, atOnce, false, func(slave offer.SlaveID, round int) bool {
			return round > 2 && (slave < "s2" || random.IntN(10) == 0)
		})
		require.Equal(t, []offer.SlaveID{"s0", "s1"}, blamed)
	}
}

func TestBlame_ForgetsSlavesThatHaveLeft(t *testing.T) {
	c, err := New(core.Config{})
	require.NoError(t, err)
	now := time.Unix(1e9, 0)
	for slave, age := range map[offer.SlaveID]time.Duration{"left": time.Hour, "recent": time.Minute} {
		c.records[slave] = &slaveRecord{last: now.Add(-age)}
		c.outcomes.countSuccess(slave, nil, now.Add(-age))
	}
	c.Step(now, Tick{}, nil)
	require.Equal(t, []offer.SlaveID{"recent"}, slices.Sorted(maps.Keys(c.records)))
	require.Equal(t, []offer.SlaveID{"recent"}, slices.Sorted(maps.Keys(c.outcomes.lastSuccess)))
}
