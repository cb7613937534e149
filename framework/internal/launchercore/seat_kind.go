package launchercore

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
)

// A seatKind is the calls that the kernel cannot tell apart, so that they may follow each other in a seat.
type seatKind struct {
	key     kindKey
	waiting ordered.Tree[queueEntry] // its part of Core.queue
	free    []*seat                  // in the order in which they became free
	active  bool                     // it is in seats.active
	workers map[workerKey]*seatWorker
	// noneUntil is the time before which no seat is opened.
	noneUntil time.Time
}

// A kindKey has all of a call's task that masters and slaves act on.
type kindKey struct {
	class     string // role, executor and resources
	priority  int
	timeout   time.Duration
	kill      offer.KillPolicy
	limits    [2]offer.Limit
	principal offer.PrincipalRef
	tenant    string
	secrets   string
}

type workerKey struct {
	slave offer.SlaveID
	build string
}

// A seatWorker is a worker in which calls of one kind have been quick.
type seatWorker struct {
	workerKey
	kind      *seatKind
	quickAt   time.Time
	functions []string // that it is known to have
	seats     int      // that take further calls

	// These fields are set with its first seat.
	at       core.Placed
	executor offer.ExecutorID
}

// maxWorkerFunctions bounds seatWorker.functions.
const maxWorkerFunctions = 256

func (w *seatWorker) addFunction(name string) {
	if len(w.functions) < maxWorkerFunctions && !slices.Contains(w.functions, name) {
		w.functions = append(w.functions, name)
	}
}

// seatClass returns kindKey.class, or "" if the place of the class's tasks depends on more than amounts.
func (k *class) seatClass() string {
	isWarm := k.executor != nil && k.executor.Function == warmcall.Worker && len(k.executor.ID) <= maxWorkerID
	choosy := k.exact || len(k.rules)+len(k.preferences) > 0 || k.set.counted()
	if !isWarm || choosy || k.ports > 0 || k.want.HasGPU() {
		return ""
	}
	return string(k.want.AppendKey([]byte(k.role + "\x00" + string(k.executor.ID) + "\x00")))
}

// mayTakeSeat reports whether a unit's next or present attempt may run in a slot.
func (c *Core) mayTakeSeat(u *unit) bool {
	m := &u.first
	if !u.mayShareSlot || m.class.seats == "" || u.group || c.cfg.Prepared {
		return false
	}

	hadTrouble := u.suspect || u.history != nil
	// A launcher of release 14 that takes over repeats a call in a slot, without knowing that it has run.
	mustNotRepeat := u.retry.Losses != 0 || m.configuredTimeout(c) == core.Wait
	needsOwnGrant := m.task.Borrow || m.task.Patient
	return !hadTrouble && !mustNotRepeat && !needsOwnGrant && fitsKindKey(&m.task.Task)
}

// fitsKindKey is false for a call with a field that the kernel acts on, and that a kindKey lacks.
func fitsKindKey(t *offer.Task) bool {
	isSmall := len(t.Data) <= warmcall.MaxSlotInput && len(t.Limits) <= len(kindKey{}.limits)
	endsPlainly := t.Lease == 0 && !t.Endless && t.MaxCompletion < maxTime/2
	isScheduledPlainly := endsPlainly && t.Gang == "" && t.Budget == offer.Budget{}
	runsPlainly := t.Runner == "" && t.Network == 0 && t.Discovery == nil && t.DiskIO == offer.DiskIO{}
	usesFiles := t.Files != nil && (len(t.Files.Inputs)+len(t.Files.Outputs) > 0 || t.Files.Logs)
	return isSmall && isScheduledPlainly && runsPlainly && !usesFiles
}

func (u *unit) kindKey() kindKey {
	t := &u.first.task.Task
	key := kindKey{class: u.first.class.seats, priority: u.priority, timeout: t.MaxCompletion, kill: t.Kill, principal: t.Principal}
	copy(key.limits[:], t.Limits)
	if t.Files != nil {
		key.tenant = t.Files.Tenant
	}
	if len(t.Secrets) > 0 {
		key.secrets = fmt.Sprintf("%#v", t.Secrets)
	}
	return key
}

// kindOf finds or makes the kind of a unit that may take a seat.
func (c *Core) kindOf(u *unit) *seatKind {
	key := u.kindKey()
	k := c.seats.kinds[key]
	if k == nil {
		k = &seatKind{key: key, waiting: ordered.NewTree(queueEntry.before), workers: map[workerKey]*seatWorker{}}
		c.seats.kinds[key] = k
	}
	return k
}

// joinKind follows the entry of a unit into the queue.
func (c *Core) joinKind(u *unit) {
	if c.mayTakeSeat(u) {
		u.kind = c.kindOf(u)
		u.kind.waiting.Load(u.queueEntry())
	}
}

func (u *unit) leaveKind() {
	if u.kind != nil {
		u.kind.waiting.Delete(u.queueEntry())
		u.kind = nil
	}
}

// noteQuickEnd takes warmcall.QuickLabel off the last status of a call, and notes what it says.
func (c *Core) noteQuickEnd(m *member, st *offer.Status) {
	if len(st.Labels) != 1 || st.Labels[0].Key != warmcall.QuickLabel || !warmcall.Is(&m.task.Task) {
		return
	}
	// A limit that the role has imposed would count from the launch of the slot.
	hasOwnLimit := slices.Equal(st.Labels, warmcall.QuickLabels(m.task.Task.MaxCompletion > 0))
	st.Labels = nil
	if !hasOwnLimit || m.build == "" || !c.mayTakeSeat(m.unit) {
		return
	}

	k, key := c.kindOf(m.unit), workerKey{m.at.Slave, m.build}
	w := k.workers[key]
	if w == nil {
		w = &seatWorker{workerKey: key, kind: k}
		k.workers[key] = w
	}
	w.quickAt = c.now
	w.addFunction(m.class.function)
}

// forgetKinds drops, once a second, the workers and kinds that are no longer in use.
func (c *Core) forgetKinds() {
	all := &c.seats
	if len(all.kinds) == 0 || c.now.Before(all.kindsDue) {
		return
	}
	all.kindsDue = c.now.Add(time.Second)

	isUnused := func(_ workerKey, w *seatWorker) bool { return w.seats == 0 && c.now.Sub(w.quickAt) > backlogWithin }
	maps.DeleteFunc(all.kinds, func(_ kindKey, k *seatKind) bool {
		maps.DeleteFunc(k.workers, isUnused)
		return len(k.workers)+k.waiting.Len() == 0 && !c.now.Before(k.noneUntil)
	})
	if all.open == 0 {
		clear(all.builds)
	}
}
