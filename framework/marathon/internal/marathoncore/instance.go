package marathoncore

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/framework/launcher/core"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/internal/core/taskdefaults"
	"github.com/meros-project/meros/internal/core/taskend"
	"github.com/meros-project/meros/offer"
)

// An instance is one run of an app or pod, from scheduling to its end. Every change that can affect
// its class must be followed by reclassify.
type instance struct {
	id      string
	seq     uint64
	app     *app
	version *version
	class   class

	at               core.Placed // zero until it has a place
	ports            []int
	state            offer.State
	heard            bool      // this leader has received a status for it
	started          time.Time // zero until it runs
	since            time.Time // when it was scheduled
	waits            bool      // for a place
	terminating      bool
	killed           bool        // the launcher was asked to kill it
	pendingKill      *draft      // the uncommitted draft that kills it
	reused           *idleVolume // the volumes that it took over; nil if it creates its own
	volumes          standing
	wiped            bool   // its persistent volumes go with it
	notResized       string // why its volumes kept their old sizes; not stored
	inactive         bool
	replaced         bool   // it is in its app's list of that name
	unreachableTimer *timer // the next step of its unreachable strategy
	placeTimer       *timer // of watchPlace

	served       bool // this leader has seen it available
	hasSuccessor bool // it has earned one; see successor.go
	isSuccessor  bool

	discounted []core.Operator // of the constraints that ignore it
	avoided    sickHosts       // by its launch

	health         []*health // by the app's health checks
	slaveHealth    *bool     // the result of the slave's health check; nil if there is none
	check          *offer.CheckResult
	parts          []*part // of a pod
	adopted        bool    // it was launched by an earlier leader
	separate       bool    // the launcher knows its parts one by one, not as a group
	uptimeReached  bool    // it has run for its minimum uptime
	interrupted    bool    // that count waits for the next status
	exited         bool    // its end was announced
	uptimeDue      time.Time
	uptimeTimer    *timer
	trialTimer     *timer
	declared       *bool  // its availability as last declared to the cluster
	draining       bool   // its slave is being drained
	lingers        bool   // scaling in has chosen its volumes, but the app still needs it to serve
	surplus        bool   // it is killed only if its disruption budget allows
	ready          bool   // it has passed its readiness check once, or has none
	readinessTimer *timer // the next readiness check
	response       *marathontypes.Readied
}

func (i *instance) placed() bool { return i.at.Task != "" }

// staged reports whether the instance has a place, and does not run there yet.
func (i *instance) staged() bool {
	return i.placed() && (i.state == offer.Staging || i.state == offer.Starting)
}

func (i *instance) runs() bool { return i.heard && i.state == offer.Running }

func (i *instance) def() *spec.App { return i.version.def }

// forgettable reports whether a killed instance may be forgotten before its end is confirmed.
func (i *instance) forgettable() bool { return !i.def().Resident() && !i.leased() }

// startInstances launches n instances, unless the app is backing off. It reports whether some are left
// for the next Step.
func (c *Core) startInstances(a *app, n int) (more bool) {
	if n = c.startable(a, n); n == 0 {
		return false
	}
	if a.waitingSince.IsZero() {
		a.waitingSince = c.now
	}
	if a.backoffUntil.After(c.now) || c.awaitUnknownLeases(a) {
		return false // a timer retries
	}
	v := c.versionToStart(a)
	pod := v.def.Pod != nil
	rank := 0
	if a.want.def.Resident() {
		rank = c.rankBeyond(a, 1)
	}
	for range min(n, c.cfg.Work) {
		id, at := c.newInstanceID(a), (*idleVolume)(nil)
		if a.want.def.Resident() {
			if at = c.takeIdleVolume(a); at != nil {
				id = at.instance(pod)
			}
		}
		i := c.addInstance(id, a, v)
		i.reused = at
		i.volumes.Rank = rank
		if at != nil {
			i.volumes.Stamp, i.volumes.Resumed = at.Stamp, at.Resumed
		}
		if at != nil && at.Spare {
			rank++ // it stays ahead of the volumes that follow
		} else if at != nil {
			i.volumes.Rank = at.Rank
		}
		c.launchInstance(i)
	}
	return n > c.cfg.Work
}

func (c *Core) newInstanceID(a *app) string { return appid.Safe(a.id) + "." + c.uuid() }

// launchInstance submits an instance that was just added to the launcher.
func (c *Core) launchInstance(i *instance) {
	i.state, i.since = offer.Staging, c.now
	if i.parts != nil {
		c.launchPod(i)
	} else {
		t := i.task()
		i.avoidSickHosts(&t)
		c.effect(Launch{t})
	}
	c.publishCondition(i, "Scheduled")
}

// task returns the task of an app's instance.
func (i *instance) task() core.Task {
	a := i.app
	if a.templated != i.version {
		a.template, a.templated = i.def().Task("template", nil), i.version
		a.template.Set = i.version.set()
	}

	t := a.template
	t.Task.ID = offer.TaskID(i.id)
	t.Task.Budget = i.budget()
	i.bindVolumes(&t)
	return t
}

// addInstance registers a new, unplaced instance.
func (c *Core) addInstance(id string, a *app, v *version) *instance {
	c.seq++
	i := &instance{id: id, seq: c.seq, app: a, version: v, waits: true}
	a.waiting++
	v.users++
	c.instances[id] = i
	a.instances.Set(i.seq, i)
	c.addParts(i)
	i.ready = len(v.def.ReadinessChecks) == 0
	i.class = i.classify()
	a.counts[i.class]++
	c.markDirty(a)
	return i
}

// removeInstance forgets an instance and stops its timers.
func (c *Core) removeInstance(i *instance) {
	i.earnSuccessor()
	if i.served && i.class&stale != 0 {
		i.app.lostVersion = i.version
	}
	c.stopTimer(i.unreachableTimer)
	c.stopTimer(i.readinessTimer)
	c.stopTimer(i.uptimeTimer)
	c.stopTimer(i.trialTimer)
	for _, h := range i.health {
		c.stopTimer(h.next)
	}
	i.app.stopWaiting(i)
	c.stopTimer(i.placeTimer)
	if i.replaced {
		i.app.replaced = slices.DeleteFunc(i.app.replaced, func(x *instance) bool { return x == i })
	}
	i.version.users--
	delete(c.instances, i.id)
	c.dropFromSlave(i)
	for _, p := range i.parts {
		delete(c.parts, p.id)
		if p.ended != nil && p.ended.State == offer.Finished {
			i.app.finishedParts--
		}
	}
	i.app.instances.Delete(i.seq)
	i.app.counts[i.class]--
	c.markDirty(i.app)
}

// terminateInstance marks an instance as terminating and arranges its kill. An unreachable instance
// without volumes or a lease is expunged at once, and the launcher finishes the kill.
func (c *Core) terminateInstance(i *instance) {
	written := i.terminating
	i.terminating = true
	switch {
	case i.placed() && (i.inactive || unreachable(i.state)) && i.forgettable():
		c.expunge(i)
		return
	case !i.placed():
		c.kill(i)
	case !written:
		c.pendingKills = append(c.pendingKills, i)
	}
	c.reclassify(i)
}

// commitPendingKills stores instances as terminating and then kills them. Otherwise the next leader
// would count them as running and kill others too.
func (c *Core) commitPendingKills() {
	sentenced := slices.DeleteFunc(c.pendingKills, func(i *instance) bool { return i.killed || c.instances[i.id] != i })
	c.pendingKills = nil
	if len(sentenced) == 0 {
		return
	}
	var changes []Change
	for _, i := range sentenced {
		changes = append(changes, i.entry())
	}
	c.commit(changes, true, func(string) { // a full store must not prevent the kills
		for _, i := range sentenced {
			if c.instances[i.id] == i {
				c.kill(i)
			}
		}
	})
}

// kill has the launcher end an instance.
func (c *Core) kill(i *instance) {
	if i.killed {
		return
	}
	i.killed = true
	if i.parts == nil || !i.separate {
		c.effect(Kill{i.id, i.killPolicy(i.def())})
		return
	}
	for _, p := range i.parts {
		c.killPart(p)
	}
}

// mustCommit persists changes, and ends this leadership if that fails.
func (c *Core) mustCommit(changes []Change, parts bool) {
	c.supersedeBatch(changes)
	c.commit(changes, parts, c.mustSucceed)
}

func (c *Core) mustSucceed(err string) {
	if err != "" {
		c.effect(Fail{err})
	}
}

// A batch holds the uncommitted changes of outcomes that were already applied in memory. After a
// failed commit the outcomes are redelivered; they are skipped, and the changes are retried.
type batch struct {
	token    uint64 // of its last delivery
	outcomes recovery.Redelivery[core.Outcome]
	changes  []Change
}

// supersedeBatch removes the keys of newer changes from the batch, so that a retry cannot undo
// them.
func (c *Core) supersedeBatch(changes []Change) {
	if len(c.batch.changes) == 0 {
		return
	}
	keys := map[string]bool{}
	for n := range changes {
		keys[changes[n].Key] = true
	}
	c.batch.changes = slices.DeleteFunc(slices.Clone(c.batch.changes), func(ch Change) bool { return keys[ch.Key] })
}

// refreshChanges updates changes for a retry: instances may have been killed or expunged since.
func (c *Core) refreshChanges(changes []Change) []Change {
	changes = slices.Clone(changes)
	for n := range changes {
		id, is := strings.CutPrefix(changes[n].Key, instancePrefix)
		if !is || changes[n].Value == nil {
			continue
		}
		if i := c.instances[id]; i != nil && (i.placed() || i.parts != nil) {
			changes[n] = i.entry()
		} else {
			changes[n].Value = nil
		}
	}
	return changes
}

// handleOutcomes applies the launcher's outcomes, commits their changes and answers with Written,
// also if the commit fails. A Told with a Token is then repeated, and the outcomes that c.batch has
// applied are skipped. A Told without one is never repeated.
func (c *Core) handleOutcomes(ev Told) {
	outcomes := ev.Outcomes
	var changes []Change
	if ev.Token != 0 {
		outcomes, changes = c.batch.outcomes.Fresh(outcomes), c.refreshChanges(c.batch.changes)
	}
	for n := range outcomes {
		o := &outcomes[n]
		if p := c.parts[string(o.Task)]; p != nil {
			changes = append(changes, c.handlePartOutcome(p, o)...)
			continue
		}
		if k := c.targets[string(o.Task)]; k != nil {
			changes = append(changes, c.handleTargetOutcome(k, o)...)
			continue
		}
		i := c.instances[string(o.Task)]
		switch o.Kind {
		case core.Launching:
			if i != nil {
				c.handlePlacement(i, o)
				changes = append(changes, i.entry())
				if i.def().Resident() {
					changes = append(changes, Change{Key: volumePrefix + i.id})
				}
			}
		case core.Changed, core.Returned:
			if i != nil && c.applyStatus(i, &o.Status) {
				changes = append(changes, i.entry())
			}
		case core.Ended, core.Retrying, core.Replacing:
			if i != nil && i.def().Resident() {
				changes = append(changes, c.releaseVolumes(i, &o.Status)...)
			}
			changes = append(changes, Change{Key: instancePrefix + string(o.Task)}) // after its volumes: the commit may be partial
			if i != nil {
				if failure := c.handleEnd(i, &o.Status, o.Why); failure != nil {
					changes = append(changes, *failure)
				}
			}
		case core.Kept:
			changes = append(changes, c.finishDiscard(o)...)
		case core.Wiped:
			c.finishDiscard(o)
			delete(c.wiping, string(o.Task))
			changes = append(changes, Change{Key: volumePrefix + string(o.Task)}, Change{Key: targetPrefix + string(o.Task)})
		case core.Stranger:
			c.handleUnknown(&o.Status)
		}
	}
	changes = distinct(changes)
	token := ev.Token
	if token != 0 {
		c.batch.token, c.batch.changes = token, changes
	}
	written := func(err string) {
		if token != 0 && err == "" {
			c.batch = batch{}
		}
		c.effect(Written{token, err})
	}
	if len(changes) == 0 {
		written("")
		return
	}
	c.commit(changes, true, func(err string) {
		if c.full && token != 0 {
			c.commitShrinkingChanges(written, err)
		} else {
			written(err)
		}
	})
}

// commitShrinkingChanges commits the part of the batch that needs no space, such as ended and
// terminating instances, so that new instances cannot block it. If some still need space, it
// deletes old versions and reports err, and the batch is redelivered.
func (c *Core) commitShrinkingChanges(written func(err string), err string) {
	var changes []Change
	left := map[string]bool{} // instances that need room
	for _, ch := range c.batch.changes {
		id, is := strings.CutPrefix(ch.Key, instancePrefix)
		i := c.instances[id]
		switch {
		case is && ch.Value != nil && i != nil && i.terminating && i.forgettable():
			ch.Value = nil // the next leader kills unknown tasks
		case is && ch.Value != nil:
			if i != nil {
				left[i.volumeTaskID()] = true
			}
			left[id] = true
			if i != nil && i.app.failure != nil {
				changes = append(changes, Change{Key: failurePrefix + i.app.id})
			}
			continue
		case strings.HasPrefix(ch.Key, failurePrefix), left[strings.TrimPrefix(ch.Key, volumePrefix)]:
			continue
		}
		changes = append(changes, ch)
	}
	squeezed := func(bad string) {
		if len(left) == 0 {
			written(bad)
		} else if !c.makeRoom(func() { written(err) }) {
			written(err)
		}
	}
	if len(changes) == 0 {
		squeezed("")
		return
	}
	c.commit(distinct(changes), true, squeezed)
}

// distinct keeps the last change of each key.
func distinct(changes []Change) []Change {
	last := make(map[string]int, len(changes))
	for n := range changes {
		last[changes[n].Key] = n
	}
	out := changes[:0]
	for n := range changes {
		if last[changes[n].Key] == n {
			out = append(out, changes[n])
		}
	}
	return out
}

func (c *Core) handlePlacement(i *instance, o *core.Outcome) {
	c.setPlace(i, o.Placed)
	i.state = offer.Staging
	c.noteNotResized(i, o)
	i.ports = i.def().Ports(o.Placed.Ports)
	i.app.stopWaiting(i)
	c.publishCondition(i, "Provisioned")
}

// stopWaiting records that an instance no longer waits for placement.
func (a *app) stopWaiting(i *instance) {
	if i.waits {
		i.waits = false
		a.waiting--
	}
	if a.waiting == 0 {
		a.waitingSince = time.Time{}
	}
}

// applyStatus applies a non-terminal status. It reports whether the instance must be stored again.
func (c *Core) applyStatus(i *instance, st *offer.Status) (write bool) {
	before := i.state
	if i.adopted { // its state is now known
		c.markDirty(i.app)
	}
	i.state, i.heard, i.check = st.State, true, st.Check
	if i.parts == nil && taskend.Announced(st) {
		i.exited = true
	}
	i.draining = c.drains.Has(i.at.Slave) // the notice may have come before the instance was loaded
	if st.Healthy != nil {
		c.setSlaveHealth(i, *st.Healthy)
	}
	switch {
	case unreachable(st.State):
		c.handleUnreachable(i)
	case i.replaced:
		if unreachable(before) {
			c.probeAfterReturn(i)
		}
	default:
		c.stopTimer(i.unreachableTimer)
		i.unreachableTimer, i.inactive = nil, false
	}
	if taskend.Unheard(st) {
		c.interruptUptime(i)
	} else if st.State == offer.Running && !taskend.Announced(st) {
		c.beginUptime(i)
	}
	if st.State == offer.Running && before != offer.Running && i.def().Resident() && i.listedVolumes() == nil {
		c.surveyNow() // the list says what its slave can run
	}
	if st.State == offer.Running && i.started.IsZero() {
		i.started, write = st.Time, true
		if i.started.IsZero() {
			i.started = c.now
		}
	}
	if st.State == offer.Running && i.health == nil {
		c.beginHealth(i)
	}
	c.probeReadiness(i)
	c.reclassify(i)
	if before != st.State || write {
		c.publishStatus(i, st)
		c.publishCondition(i, condition(st.State))
	}
	return write
}

// handleEnd removes an ended instance and backs off if the end was unexpected. It returns the
// change that stores the failure, or nil.
func (c *Core) handleEnd(i *instance, st *offer.Status, why string) *Change {
	a := i.app
	i.state = st.State
	c.publishStatus(i, st)
	c.publishCondition(i, condition(st.State))
	wanted := !i.terminating && !i.replaced
	c.removeInstance(i)

	end := taskend.Of(st)
	ownFault := wanted && (end == taskend.Failed || end == taskend.Succeeded || end == taskend.Invalid)
	if ownFault {
		i.noteFault()
	}
	refusedBySlave := st.State == offer.Dropped // a launch at once would be refused too
	if !wanted || end == taskend.Killed || end.Displaced() && !refusedBySlave {
		return nil
	}
	switch st.State {
	case offer.Failed, offer.Finished, offer.Error:
		c.backOff(a, !i.ranLong(st))
	default:
		c.backOff(a, false)
		if i.started.IsZero() || c.restore.explainsLoss(i) {
			return nil
		}
	}
	if ownFault && i.class&stale != 0 && i.ranLong(st) {
		c.retryAlone(a)
	}
	return new(c.recordFailure(i, st.TaskID, st.State, cmp.Or(message(st), why)))
}

// recordFailure sets an app's lastTaskFailure and returns the change that stores it. It names the task,
// if there is one: an instance has one for each container, and for each attempt on its volumes.
func (c *Core) recordFailure(i *instance, task offer.TaskID, state offer.State, message string) Change {
	a := i.app
	a.condition.noteFailure(c.now)
	i.earnSuccessor() // before a kill for its health, which nobody has asked for
	a.failure = &marathontypes.Failure{AppID: a.id, Host: i.at.Hostname, Message: message, State: state.String(), TaskID: cmp.Or(string(task), i.id),
		Timestamp: TimeOf(c.now), Version: i.version.at, SlaveID: string(i.at.Slave)}
	return entry(failurePrefix+a.id, a.failure)
}

const enforceVariable = "MARATHON_APP_ENFORCE_GROUP_ROLE"

// Complete fills in the parts of a task that depend on its placement. The launcher calls it between
// Launching and the launch. It does not change the core.
func (c *Core) Complete(t *offer.Task, secrets func(source string) ([]byte, error)) error {
	var def, whole *spec.App // they differ in a pod
	var at *core.Placed
	var ports []int
	id := string(t.ID)
	if c.parts[id] == nil && c.instances[id] == nil { // a later attempt on the same volumes
		id, _, _ = strings.CutLast(id, ".")
	}
	if p := c.parts[id]; p != nil {
		def, whole, at, ports = p.def, p.of.def(), &p.at, p.ports
	} else if i := c.instances[id]; i != nil && i.parts == nil {
		def, whole, at, ports = i.def(), i.def(), &i.at, i.ports
	} else {
		return nil // it was expunged meanwhile, and is killed
	}
	known := map[string][]byte{}
	for _, name := range slices.Sorted(maps.Keys(def.Secrets)) {
		if _, stored := def.Secrets[name].Stored(); stored {
			continue
		}
		content, err := secrets(def.Secrets[name].Source)
		if err != nil {
			return err
		}
		known[name] = content
	}
	def.Complete(t, at.Hostname, ports, known, c.cfg.EnvPrefix)
	taskdefaults.SetHostRoots(t, whole.HostRoots)
	if p := c.parts[id]; p != nil && slices.ContainsFunc(p.of.parts, func(other *part) bool { return len(other.def.Served()) > 0 }) {
		t.Discovery.StopDelay = offer.DefaultStopDelay // so that a sidecar does not end before the container that serves
	}
	if !slices.ContainsFunc(t.Command.Environment, func(v offer.Variable) bool { return v.Name == enforceVariable }) {
		t.Command.Environment = append(t.Command.Environment, offer.Variable{Name: enforceVariable, Value: strconv.FormatBool(c.enforcedRole(nil, def.ID) != "")})
	}
	return nil
}
