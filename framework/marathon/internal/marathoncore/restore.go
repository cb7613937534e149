package marathoncore

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
)

// Restoring a snapshot rolls the store back, so apps may be served by tasks that it does not know.
// Their version and ports are lost with their records. They are therefore adopted as survivors,
// which serve until instances of the restored definition are available.

const (
	// adoptionTime is for how long after a restore unknown tasks are adopted, at least.
	adoptionTime = 10 * time.Minute
	// survivorReview is the time between two reviews of the survivors.
	survivorReview = 2 * time.Second
	// survivorSearch is the time between two reconciliations after a restore. One is not enough: it
	// misses the tasks of slaves that are away, as all are just after a failover.
	survivorSearch = time.Minute
)

// restore is the state of a leader that has found its store rolled back.
type restore struct {
	epoch     uint64
	since     time.Time
	onHold    bool                                // see restore_hold.go; it implies waiting
	waiting   bool                                // for slaves; no instance is started or killed meanwhile
	survivors ordered.Map[offer.TaskID, survivor] // the containers of a pod are neighbours
	byApp     map[string][]survivor               // at the last review
}

type survivor struct {
	task     offer.TaskID
	slave    offer.SlaveID
	instance string
}

// detectRestore compares the masters' leader epoch with the stored one, which is zero if there is
// none.
func (c *Core) detectRestore(stored, epoch uint64, onHold bool) {
	switch {
	case onHold || recovery.RolledBack(stored, epoch):
		c.restore = &restore{epoch: epoch, since: c.now, onHold: onHold, waiting: true, survivors: ordered.NewMap[offer.TaskID, survivor]()}
		// The leader count was rolled back too, and would repeat the IDs of survivors.
		c.rnd = rand.New(rand.NewPCG(c.rnd.Uint64(), uint64(c.now.UnixNano())))
		if onHold {
			c.surveyOnHold()
		} else {
			c.startRestoreTimers()
		}
	case epoch != 0 && recovery.EpochOutdated(stored, epoch):
		c.storeLeaderEpoch(epoch)
	}
}

func (c *Core) startRestoreTimers() {
	c.restoredAt = c.now
	c.scheduleReview()
	c.setTimer(c.now.Add(recovery.SlaveReturn), func() {
		c.effect(Reconcile{})
		c.setTimer(c.now.Add(time.Second), c.reviewSurvivors)
	})
	c.setTimer(c.now.Add(survivorSearch), c.searchSurvivors)
}

func (c *Core) searchSurvivors() {
	if c.restore != nil {
		c.effect(Reconcile{})
		c.setTimer(c.now.Add(survivorSearch), c.searchSurvivors)
	}
}

// storeLeaderEpoch ignores a failure: the next leader tries again.
func (c *Core) storeLeaderEpoch(epoch uint64) {
	c.commit([]Change{{Key: leaderEpochKey, Value: strconv.AppendUint(nil, epoch, 10)}}, false, func(string) {})
}

// handleUnknown handles the status of a task that is no instance. Every instance is stored before
// its launch, so the task was given up, unless the store was rolled back.
func (c *Core) handleUnknown(st *offer.Status) {
	r := c.restore
	if r != nil {
		r.survivors.Delete(st.TaskID)
	}
	switch {
	case c.noteStray(st):
	case st.State.Terminal():
		c.publishUnknownEnd(st)
	case unreachable(st.State) || st.State == offer.Killing:
	case r != nil && r.survivors.Len() < c.cfg.MaxInstances:
		r.survivors.Set(st.TaskID, survivor{task: st.TaskID, slave: st.SlaveID})
	default:
		c.effect(KillUnknown{st.TaskID, st.SlaveID})
	}
}

// ownerOfTask returns the app and the instance that a task's ID names; nil if there is no such app.
func (c *Core) ownerOfTask(task offer.TaskID) (a *app, instance string) {
	const uuidLength = 36
	words := strings.Split(string(task), ".")
	for n := 1; n < len(words); n++ {
		if a, ok := c.apps.Get("/" + strings.ReplaceAll(strings.Join(words[:n], "."), "_", "/")); ok && len(words[n]) == uuidLength {
			return a, strings.Join(words[:n+1], ".")
		}
	}
	return nil, ""
}

// reviewSurvivors kills the survivors that their apps can do without.
func (c *Core) reviewSurvivors() {
	r := c.restore
	r.byApp = map[string][]survivor{}
	for _, s := range r.survivors.Values() {
		var a *app
		a, s.instance = c.ownerOfTask(s.task)
		if a == nil || !mayOverlap(a.want.def) {
			c.killSurvivor(s)
		} else {
			r.byApp[a.id] = append(r.byApp[a.id], s)
		}
	}
	for _, id := range sortedKeys(r.byApp) {
		c.trimSurvivors(c.appOf(id), r.byApp[id])
	}
	if r.waiting {
		r.waiting = false
		for _, a := range c.apps.Values() {
			c.markDirty(a)
		}
	}
	c.scheduleReview()
	over := r.survivors.Len() == 0 && c.now.Sub(c.restoredAt) >= adoptionTime
	if over && !c.anyAppAwaitsLeases() && !c.anyAppHasRivals() {
		c.restore = nil
		c.storeLeaderEpoch(r.epoch)
		return
	}
	c.setTimer(c.now.Add(survivorReview), c.reviewSurvivors)
}

// trimSurvivors keeps as many survivors as the app lacks available instances. If all of those wait
// for a place, one survivor makes room.
func (c *Core) trimSurvivors(a *app, tasks []survivor) {
	keep := a.target() - a.count(available, 0)
	if a.waiting > 0 && a.waiting >= keep && c.now.Sub(a.waitingSince) >= recovery.SlaveReturn {
		keep--
	}
	last := ""
	for _, s := range tasks {
		if s.instance != last {
			last = s.instance
			keep--
		}
		if keep < 0 {
			c.killSurvivor(s)
		}
	}
}

func (c *Core) killSurvivor(s survivor) {
	c.restore.survivors.Delete(s.task)
	c.effect(KillUnknown{s.task, s.slave})
}

// explainsLoss reports whether a lost instance probably ended between the save and the restore.
func (r *restore) explainsLoss(i *instance) bool { return r != nil && i.adopted && !i.heard }

func (r *restore) hasSurvivors(a *app) bool { return r != nil && len(r.byApp[a.id]) > 0 }

func (r *restore) problems() []offer.Problem {
	if r == nil || !r.waiting && r.survivors.Len() == 0 {
		return nil
	}
	return []offer.Problem{{Code: "service-restored", Severity: offer.SeverityWarning, Kind: "service", Subject: "/", Since: r.since,
		Message: "was restored from a backup; instances that are newer than the backup run until they are replaced",
		Advice:  "Deploy again what has changed since the backup."}}
}
