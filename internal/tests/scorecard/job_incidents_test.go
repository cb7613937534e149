package scorecard

import (
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// A jobIncident begins ten minutes into the day, on the slave that runs most of the work.
type jobIncident struct {
	name    string
	added   bool // its cells are not among the base cells; set it in a new incident
	rare    bool // only the workloads that name it meet it
	masters int  // defaults to 1
	play    func(*jobWorld)
}

var jobIncidents = []jobIncident{
	{name: "calm", play: func(*jobWorld) {}},
	{name: "dead", play: func(w *jobWorld) { w.powerOff(w.busiestSlave(), forever) }},
	{name: "dead-then-gone", play: func(w *jobWorld) {
		slave := w.busiestSlave()
		w.powerOff(slave, forever)
		w.Run(20 * time.Minute)
		w.markGone(slave)
	}},
	{name: "cut-20m", play: func(w *jobWorld) { w.cut(20 * time.Minute) }},
	{name: "cut-60m", play: func(w *jobWorld) { w.cut(time.Hour) }},
	{name: "drain", play: (*jobWorld).drain},
	{name: "bad-slave", play: (*jobWorld).loseMount},
	{name: "masters-down-10m", play: func(w *jobWorld) { w.killMasters(10 * time.Minute) }},
	{name: "full-30m", play: (*jobWorld).fillCluster},
	{name: "deploy", masters: 3, play: (*jobWorld).deploy},
	{name: "dead+masters-down", play: func(w *jobWorld) {
		slave := w.busiestSlave()
		w.killMasters(5 * time.Minute)
		w.powerOff(slave, forever)
	}},
	{name: "cut-20m+leader-dies", masters: 3, play: func(w *jobWorld) {
		w.cut(20 * time.Minute)
		w.Run(time.Minute)
		w.killLeader()
	}},

	{name: "leader-dies", rare: true, masters: 3, play: (*jobWorld).killLeader},
	{name: "bad-slave+full", rare: true, play: func(w *jobWorld) {
		w.loseMount()
		w.fillCluster()
	}},
	{name: "bad-slave+leader-dies", rare: true, masters: 3, play: func(w *jobWorld) {
		w.loseMount()
		w.Run(8 * time.Minute)
		w.killLeader()
	}},
}

// An outage is a time in which a slave, or the masters, can start no work.
type outage struct {
	slave      int // or theMasters
	from, to   time.Time
	killsTasks bool
}

const theMasters = -1

func (o outage) covers(slave int, at time.Time) bool {
	return o.slave == slave && !at.Before(o.from) && at.Before(o.to)
}

func (w *jobWorld) beginOutage(slave int, d time.Duration, killsTasks bool) {
	w.outages = append(w.outages, outage{slave, w.Now(), w.Now().Add(d), killsTasks})
}

func (w *jobWorld) isOut(slave int, at time.Time) bool {
	return slices.ContainsFunc(w.outages, func(o outage) bool { return o.covers(slave, at) })
}

func (w *jobWorld) incidentKills(slave int, at time.Time) bool {
	return slices.ContainsFunc(w.outages, func(o outage) bool { return o.killsTasks && o.covers(slave, at) })
}

// busiestSlave returns the slave that runs most of the work, or else the one that did last.
func (w *jobWorld) busiestSlave() int {
	running, last := make([]int, jobSlaves), 0
	for _, p := range w.processes() {
		last = p.Slave
		if p.Ended.IsZero() {
			running[p.Slave]++
		}
	}

	if running[last] == slices.Max(running) {
		return last
	}
	return slices.Index(running, slices.Max(running))
}

func (w *jobWorld) powerOff(slave int, d time.Duration) {
	w.logf("s%d is switched off for %v", slave+1, d)
	w.beginOutage(slave, d, true)
	w.LoseSlave(slave, d)
}

func (w *jobWorld) markGone(slave int) {
	w.logf("meros gone for s%d", slave+1)
	w.sim.Ask(message.Operate{Verb: message.VerbMarkGone, Slave: w.sim.SlaveID(slave)})
}

func (w *jobWorld) cut(d time.Duration) {
	slave := w.busiestSlave()
	w.logf("s%d is cut off for %v", slave+1, d)
	w.beginOutage(slave, d, false)
	w.CutSlave(slave, d)
}

func (w *jobWorld) drain() {
	const d = 30 * time.Minute
	slave := w.busiestSlave()
	w.logf("s%d is drained for %v", slave+1, d)
	w.beginOutage(slave, d, true)
	w.DrainSlave(slave, d)
}

// loseMount has a slave fail each new task after two seconds.
func (w *jobWorld) loseMount() {
	slave := w.busiestSlave()
	w.logf("s%d fails every task from now on", slave+1)
	w.beginOutage(slave, forever, false)
	w.badSlave = w.sim.SlaveID(slave)
}

func (w *jobWorld) killLeader() {
	w.logf("the leader dies")
	w.KillLeader(30 * time.Second)
	if w.inMaster {
		w.killFramework(time.Second)
	}
}

func (w *jobWorld) killMasters(d time.Duration) {
	w.logf("the masters are down for %v", d)
	w.beginOutage(theMasters, d, false)
	w.KillMaster(0, d)
	if w.inMaster {
		w.killFramework(d)
	}
}

// hogName is the name of the tasks with which another framework fills the cluster.
const hogName = "hog"

// fillCluster has another framework ask for as many cpus as the cluster has, for half an hour each.
func (w *jobWorld) fillCluster() {
	others, f := w.startOthers()
	w.hogs = f

	w.logf("others ask for the whole cluster")
	for i := range jobSlaves * jobSlaveCPUs {
		hog := offer.Task{ID: offer.TaskID(fmt.Sprint(hogName, i)), Name: hogName, Resources: cpusOf(1), Command: &offer.Command{Value: hogName}}
		require.NoError(w.t, others.Submit(launcher.Task{Task: hog}))
	}
}

// deploy restarts the nodes of an embedding program in turn. The first three have a master, and one
// has the framework. They run in containers, so a node's tasks end with it.
func (w *jobWorld) deploy() {
	first := w.busiestSlave()
	for node := range jobSlaves {
		if node < 3 {
			hasFramework := node == 0
			if w.inMaster {
				hasFramework = w.Leader() == fmt.Sprint("m", node+1)
			}
			w.KillMaster(node, 20*time.Second)
			if hasFramework {
				w.killFramework(2 * time.Second)
			}
		}

		w.powerOff((first+node)%jobSlaves, 20*time.Second)
		w.Run(45 * time.Second)
	}
}
