package mastercore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/offer"
)

// A sparingWorld has the batch queue on connection c98, and another framework on c99. Of equally
// empty slaves, spreading takes the newest first.
type sparingWorld struct {
	*world
	slaves int
}

func newSparingWorld(t *testing.T, slaves int, description string) *sparingWorld {
	w := &sparingWorld{world: newWorld(t, Config{BatchName: "queue"})}
	w.play("c98 subscribe queue suppressed=* can=gpus", "c99 subscribe other suppressed=* can=gpus")
	w.add(slaves, description)
	return w
}

func (w *sparingWorld) add(slaves int, description string) {
	for range slaves {
		w.slaves++
		w.line(fmt.Sprintf("c%d register h%[1]d %s", w.slaves, description))
	}
}

// place declares a demand that spreads, launches it, and returns how many units each slave got.
func (w *sparingWorld) place(conn, demand string) []int {
	w.line(conn + " demand " + demand + " spread=1")
	units := make([]int, w.slaves)
	for o := range w.core.View().Offers() {
		for i := range units {
			if o.SlaveID == offer.SlaveID(fmt.Sprint("s-", i+1)) {
				units[i] += o.Units[0]
			}
		}
	}
	w.line(conn + " use")
	return units
}

func TestSparing_WhoSpares(t *testing.T) {
	everywhere := []int{1, 1, 1, 1, 1, 1, 1, 1}
	for name, tc := range map[string]struct {
		conn, demand string
		want         []int
	}{
		"BatchJobsSpreadOverThreeQuarters": {"c98", "cpus:1*12", []int{2, 2, 2, 2, 2, 2, 0, 0}},
		"BatchJobsPackTheRest":             {"c98", "cpus:1*27", []int{4, 4, 4, 4, 4, 4, 3, 0}},
		"ServiceSparesAnEighth":            {"c99", "cpus:1*7 endless=1", []int{1, 1, 1, 1, 1, 1, 1, 0}},
		"ServiceDoesNotDoubleUp":           {"c99", "cpus:1*8 endless=1", everywhere},
		"OtherFrameworks":                  {"c99", "cpus:1*8", everywhere},
		"Gang":                             {"c98", "cpus:1*8 gang=1", everywhere},
		"Preferences":                      {"c98", "cpus:1*8 prefer=a", everywhere},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSparingWorld(t, 8, "cpus:4 rack=a")
			assert.Equal(t, tc.want, w.place(tc.conn, "d "+tc.demand))
		})
	}
}

// A launcher asks to use a slave last after jobs have failed there.
func TestSparing_BesideASlaveThatIsUsedLast(t *testing.T) {
	for demand, want := range map[string][]int{
		"cpus:1*5 last=h1":          {0, 1, 1, 1, 1, 1, 0, 0},
		"cpus:1*5 last=h8":          {1, 1, 1, 1, 1, 0, 0, 0},
		"cpus:1*8 last=h1,h2":       {0, 0, 2, 2, 2, 2, 0, 0},
		"cpus:1*23 last=h1":         {0, 4, 4, 4, 4, 4, 3, 0},
		"cpus:1*29 last=h1":         {1, 4, 4, 4, 4, 4, 4, 4},
		"cpus:1*7 last=h1 prefer=a": {0, 1, 1, 1, 1, 1, 1, 1},
	} {
		w := newSparingWorld(t, 8, "cpus:4 rack=a")
		assert.Equal(t, want, w.place("c98", "d "+demand), demand)
	}
}

func TestSparing_SparedSlavesPrecedeOneThatIsUsedLast(t *testing.T) {
	for kind, lines := range map[string][]string{
		"too large to spare": {"c9 register h9 cpus:64"},
		"degraded":           {"c9 register h9 cpus:4", "c10 register h10 cpus:4", "c10 pong is=degraded"},
	} {
		w := newSparingWorld(t, 8, "cpus:4")
		w.place("c99", "fill cpus:4*7")
		w.play(lines...)
		assert.Equal(t, 1, w.place("c98", "job cpus:1 last=h9")[0], kind)
	}
}

func TestSparing_CountsOnlySlavesThatPassTheConstraints(t *testing.T) {
	w := newSparingWorld(t, 4, "cpus:4 rack=a")
	w.add(4, "cpus:4 rack=b")
	assert.Equal(t, []int{2, 2, 2, 0, 0, 0, 0, 0}, w.place("c98", "d cpus:1*6 rack=a"))
}

func TestSparing_SparedSlavesPrecedeOtherKinds(t *testing.T) {
	for _, demand := range []string{"job cpus:1", "service cpus:1 endless=1"} {
		for kind, lines := range map[string][]string{
			"GPU":      {"c9 register h9 cpus:4;gpus:1"},
			"pool":     {"c9 register h9 cpus:4 machine=m1"},
			"degraded": {"c9 register h9 cpus:4", "c9 pong is=degraded"},
		} {
			w := newSparingWorld(t, 8, "cpus:4")
			w.place("c99", "fill cpus:4*7")
			w.play(lines...)
			assert.Equal(t, 1, w.place("c98", demand)[0], "%s beside a %s slave", demand, kind)
		}
	}
}

// The cluster has more slaves than one decision compares. Only the last is spared and has no instance.
func TestSparing_ServiceSpreadsFirst(t *testing.T) {
	const slaves = 48
	hosts := "hostname/0"
	for i := 1; i < slaves; i++ {
		hosts += fmt.Sprint("/h", i)
	}

	for _, spread := range []string{hosts, "rack/2/a"} {
		w := newSparingWorld(t, slaves-1, "cpus:4 rack=a")
		w.add(1, "cpus:4 rack=b")
		assert.Equal(t, 1, w.place("c99", "d cpus:1 endless=1 per="+spread)[slaves-1], spread)
	}
}

func TestSparing_ServicesLeaveRoomForALargeInstance(t *testing.T) {
	w := newSparingWorld(t, 8, "cpus:32")
	for i := range 34 { // 80 % of the cpus
		w.place("c99", fmt.Sprintf("app%d- cpus:2*3 endless=1", i))
	}
	assert.Contains(t, w.place("c99", "large cpus:12 endless=1"), 1)
}
