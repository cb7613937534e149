package launchercore

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// BenchmarkPlacement places 20,000 tasks with spread and constraints. The goals are 50,000 placements
// a second, at most twice the time for ten times the slaves, and 1.3 times for a preference.
func BenchmarkPlacement(b *testing.B) {
	for _, run := range []placementRun{{slaves: 1_000}, {slaves: 10_000}, {slaves: 10_000, prefer: true},
		{slaves: 10_000, grants: true}, {slaves: 10_000, grants: true, prefer: true}} {
		b.Run(fmt.Sprintf("slaves=%d/grants=%t/prefer=%t", run.slaves, run.grants, run.prefer), func(b *testing.B) {
			var total time.Duration
			placements := 0
			for b.Loop() {
				took, placed, err := timePlacement(run, 20_000)
				require.NoError(b, err)
				total += took
				placements += placed
			}
			b.ReportMetric(float64(placements)/total.Seconds(), "placements/s")
		})
	}
}

func TestTimePlacement_PlacesEveryTask(t *testing.T) {
	_, placed, err := timePlacement(placementRun{slaves: 50}, 100)
	require.NoError(t, err)
	require.Equal(t, 100, placed)
}

// A placementRun is one case of the benchmark. With prefer, every task prefers one of two zones.
type placementRun struct {
	slaves         int
	grants, prefer bool
}

// timePlacement submits apps, offers every slave, and takes the time until everything is accepted or
// declined. With grants, the launcher declares demands and gets one grant for each task.
func timePlacement(run placementRun, tasks int) (took time.Duration, placed int, err error) {
	slaves, grants := run.slaves, run.grants
	c, err := New(core.Config{Gather: -1})
	if err != nil {
		return 0, 0, err
	}
	offers := make([]offer.Offer, slaves)
	for i := range offers {
		offers[i] = offer.Offer{ID: offer.OfferID(fmt.Sprintf("o-%d", i)), SlaveID: offer.SlaveID(fmt.Sprintf("s-%d", i)), Role: resource.AnyRole,
			Hostname: fmt.Sprintf("host-%d.example", i), Resources: resource.Must(fmt.Sprintf("cpus:%d;mem:131072;disk:1000000;ports:[31000-31999]", 24+i%3*8)),
			Attributes: []offer.Attribute{{Name: "rack", Text: fmt.Sprintf("r%d", i/40)}, {Name: "disk", Text: []string{"ssd", "hdd"}[i%8/7]}}}
		offers[i].Domain.Zone = fmt.Sprint("z", i%2)
	}
	work := make([]core.Task, tasks)
	for i := range work {
		app := i / 10
		t := core.Task{Set: fmt.Sprintf("app-%d", app), Ports: 1, Policy: core.Spread, Constraints: []core.Constraint{{Field: "rack", Op: core.GroupBy},
			{Field: core.FieldHostname, Op: core.MaxPer, Value: "1"}, {Field: "disk", Op: core.Unlike, Value: "hdd.*"}}}
		t.Task = offer.Task{ID: offer.TaskID(fmt.Sprintf("app-%d.%d", app, i%10)), Command: &offer.Command{Value: "serve", Shell: true},
			Resources: resource.Must(fmt.Sprintf("cpus:%d;mem:%d", 1+app%2, 256<<(app%3)))}
		if run.prefer {
			t.Preferences = []core.Constraint{{Field: core.FieldZone, Op: core.Is, Value: "z0"}}
		}
		work[i] = t
	}
	now := time.Unix(1_000_000, 0)
	var out []Effect
	var demands []offer.Demand
	runtime.GC() // what was made above
	began := time.Now()
	step := func(ev Event) {
		out = c.Step(now, ev, out[:0])
		for _, e := range out {
			switch e := e.(type) {
			case Accept:
				placed += len(e.Tasks)
			case Declare:
				demands = append(demands, e.Demands...)
			case Refused:
				err = e.Refusal
			}
		}
	}
	step(Subscribed{Demands: grants})
	for i := range work {
		step(Submitted{Task: work[i]})
	}
	if !grants {
		step(Offered{Offers: offers})
	}
	one, batch := []int{1}, []offer.Offer(nil)
	for next, n := 0, 0; grants && placed < tasks && next < 2*tasks; next++ {
		step(Tick{})
		if next >= len(demands) {
			break
		}
		d := &demands[next]
		batch = batch[:0]
		for len(batch) < d.Count() {
			n += 41 // the next rack
			if o := offers[n%slaves]; o.Attributes[1].Text == "ssd" {
				o.Demand, o.Units = d.ID, one
				batch = append(batch, o)
			}
		}
		step(Offered{Offers: batch})
	}
	for at := c.Deadline(); !at.IsZero() && !at.After(now); at = c.Deadline() {
		step(Tick{})
	}
	return time.Since(began), placed, err
}
