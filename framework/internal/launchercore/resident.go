package launchercore

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const maxVolumeLabels = 8

// maxWipes bounds the tasks whose volumes wait to be destroyed.
const maxWipes = 100_000

// A Making is an operation that goes before the tasks of an Accept.
type Making struct {
	Task      offer.TaskID // the attempt that needs it; empty if none does
	Operation offer.Operation
}

// A taskReservation is the offered resources that are reserved for one task.
type taskReservation struct {
	owner offer.TaskID
	list  resource.Resources
}

// A foundReservation is a member's reservation on a slot of one run.
type foundReservation struct {
	run  uint64
	s    *slot
	list resource.Resources
}

// A wipe destroys a task's volumes whenever they are offered. It is done once a slave has confirmed
// that, although another slave may have more.
type wipe struct {
	role    string
	done    bool
	ifEmpty bool // nobody has asked to destroy data
	asked   bool // it is older than the list of volumes in flight
	dormant bool // no volumes of it can be offered, so it asks for no offers
}

func isResident(t *core.Task) bool { return len(t.Volumes) > 0 }

// reserves reports whether launching the unit makes a new reservation.
func (u *unit) reserves() bool {
	return slices.ContainsFunc(u.members, func(m *member) bool { return isResident(m.task) && m.task.Home == "" })
}

// needOf returns the resources that a task takes from an offer, including the disk for its volumes.
func needOf(t *core.Task) resource.Resources {
	need := t.Task.Resources
	for _, v := range t.Volumes {
		need = need.Add(resource.Resources{resource.NewScalar(resource.Disk, v.Size)})
	}
	return need
}

// VolumeID is the id of the nth of a task's Volumes, counted from 0.
func VolumeID(task offer.TaskID, n int) string { return string(task) + "." + strconv.Itoa(n) }

func isScalar(r resource.Resource) bool    { return r.Type == resource.ScalarType }
func isNotScalar(r resource.Resource) bool { return r.Type != resource.ScalarType }

// reservationOps returns the operations that reserve a task's resources and create its volumes, and
// the resources that result. All but its ports are reserved, so that it finds room on that slave
// again.
func reservationOps(t *core.Task, role string, framework offer.FrameworkID) (reserve, create offer.Operation, own resource.Resources, err error) {
	labels := append(slices.Clone(t.VolumeLabels), resource.Label{Key: inventory.TaskLabel, Value: string(t.Task.ID)})
	if t.VolumesOnly {
		labels = inventory.MarkCopy(labels)
	}
	if framework != "" {
		labels = append(labels, resource.Label{Key: offer.FrameworkLabel, Value: string(framework)})
	}
	by := resource.Reservation{Type: resource.Dynamic, Role: role, Labels: labels}
	own, err = t.Task.Resources.Filter(isScalar).Reserve(by)
	all, volumes := own, resource.Resources(nil)
	for i := 0; i < len(t.Volumes) && err == nil; i++ {
		v := &t.Volumes[i]
		var disk, volume resource.Resources
		if disk, err = (resource.Resources{resource.NewScalar(resource.Disk, v.Size)}).Reserve(by); err == nil {
			volume, err = disk.WithVolume(resource.Volume{ID: VolumeID(t.Task.ID, i), ContainerPath: v.Path})
		}
		all, volumes = all.Add(disk), volumes.Add(volume)
	}
	return offer.Reserve(all), offer.Create(volumes), own.Add(volumes), err
}

func validateVolumes(t *core.Task, path string, cfg core.Config) error {
	role := t.Role
	if role == "" {
		role = cfg.Roles[0]
	}
	switch {
	case !isResident(t) && t.Home != "":
		return invalidField(path+".Home", fielderr.Quote(string(t.Home)), "must be empty without Volumes")
	case !isResident(t) && t.VolumesOnly:
		return invalidField(path+".VolumesOnly", true, "must be false without Volumes")
	case !isResident(t):
		return nil
	case len(t.Volumes) > core.MaxVolumes:
		return invalidField(path+".Volumes", fmt.Sprintf("of %d", len(t.Volumes)), fmt.Sprintf("must be at most %d", core.MaxVolumes))
	case role == resource.AnyRole:
		return invalidField(path+".Role", fielderr.Quote(role), "must be another one for a task with Volumes: resources cannot be reserved for *")
	case len(t.AcceptedRoles) > 0 && !slices.Contains(t.AcceptedRoles, resource.AnyRole):
		return invalidField(path+".AcceptedRoles", fmt.Sprintf("%.60q", t.AcceptedRoles), "must have * for a task with Volumes: they are created from unreserved resources")
	case t.Task.Executor != nil:
		return invalidField(path+".Task.Executor", fielderr.Quote(string(t.Task.Executor.ID)), "must be nil for a task with Volumes")
	case !t.Task.Resources.Reserved().Empty() || !t.Task.Resources.Revocable().Empty():
		return invalidField(path+".Task.Resources", fielderr.Quote(t.Task.Resources.String()), "must be neither reserved nor revocable for a task with Volumes")
	case t.Home != "" && offer.ValidateID("id", string(t.Home)) != nil:
		return invalidField(path+".Home", fielderr.Quote(string(t.Home)), "must be the id of a slave")
	}
	if len(t.VolumeLabels) > maxVolumeLabels {
		return invalidField(path+".VolumeLabels", fmt.Sprintf("of %d", len(t.VolumeLabels)), fmt.Sprintf("must be at most %d", maxVolumeLabels))
	}
	for _, l := range t.VolumeLabels {
		if l.Key == inventory.TaskLabel || l.Key == offer.FrameworkLabel {
			return invalidField(path+".VolumeLabels", fielderr.Quote(l.Key), "must be another key: the launcher sets this one")
		}
	}
	for i, v := range t.Volumes {
		if v.Size <= 0 {
			return invalidField(fmt.Sprintf("%s.Volumes[%d].Size", path, i), v.Size, "must be above 0")
		}
	}
	if _, _, _, err := reservationOps(t, role, ""); err != nil {
		return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("launcher: %s.Volumes: %v", path, err))
	}
	return nil
}

// separateReserved moves the resources that are reserved for tasks to slot.reserved, and returns
// the others.
func (s *slot) separateReserved(offered resource.Resources) resource.Resources {
	if offered.Reserved().Empty() {
		return offered
	}
	return offered.Filter(func(r resource.Resource) bool {
		owner := ownerOf(&r)
		if owner == "" {
			return true
		}
		for i := range s.reserved {
			if s.reserved[i].owner == owner {
				s.reserved[i].list = s.reserved[i].list.Add(resource.Resources{r})
				return false
			}
		}
		s.reserved = append(s.reserved, taskReservation{owner, resource.Resources{r}})
		return false
	})
}

func ownerOf(r *resource.Resource) offer.TaskID {
	if len(r.Reservations) > 0 {
		for _, l := range r.Reservations[len(r.Reservations)-1].Labels {
			if l.Key == inventory.TaskLabel {
				return offer.TaskID(l.Value)
			}
		}
	}
	return ""
}

// matchReservations shows resident tasks their reservations on a slot, and marks those that are no
// longer needed. The reservation of an unknown task stays, since the task may be submitted later.
func (c *Core) matchReservations(s *slot) {
	s.cleared = nil
	for i := range s.reserved {
		h := &s.reserved[i]
		m := c.tasks[h.owner]
		switch {
		case c.wipes[h.owner] != nil:
			s.cleared = append(s.cleared, *h)
		case m == nil || !isResident(m.task) || m.task.Home == "" && m.unit.phase != waiting:
		case m.task.Home != "" && m.task.Home != s.slave:
			// An attempt that never ran has probably left it. If not, the slave refuses, and once is enough.
			if !slices.Contains(m.tidied, s.slave) {
				s.cleared = append(s.cleared, *h)
			}
		case !m.volumesExist && m.unit.phase == waiting && h.list.Volumes().Empty(): // its slave died between two operations
			s.cleared = append(s.cleared, *h)
		default:
			m.task.Home, m.reservation = s.slave, &foundReservation{c.run.id, s, h.list}
		}
	}
}

// placeAtVolumes places a member where its volumes are.
func (c *Core) placeAtVolumes(f *roleIndex, m *member) bool {
	l := m.reservation
	if l == nil || l.run != c.run.id || l.s.rescinded || l.s.held {
		m.unit.waitReason = fmt.Sprintf("waits for resources on slave %s, which has its volumes", m.task.Home)
		return false
	}
	if missing := l.s.support.Missing(m.class.needs) &^ offer.AbilityPermanent; missing != 0 {
		m.unit.waitReason = fmt.Sprintf("needs %v, and its volumes are on slave %s", missing, m.task.Home)
		return false
	}
	t := m.task
	z, ok := c.resizeFrom(t, l.list)
	if !ok {
		m.unit.waitReason = fmt.Sprintf("needs volumes that are not among the %s reserved for it on slave %s", clip(l.list.Unstacked().String()), m.task.Home)
		return false
	}
	if short := z.describeShortage(l.s.all().Unreserved().NonRevocable()); short != "" {
		m.unit.waitReason = fmt.Sprintf("cannot grow on slave %s, which has its volumes: it needs %s", m.task.Home, short)
		return false
	}
	rest, ports, ok := pickResources(m.class.accepts(l.s.all()), t.Task.Resources.Filter(isNotScalar), t.Ports)
	if !ok {
		m.unit.waitReason = fmt.Sprintf("needs ports that are not available on slave %s, which has its volumes", m.task.Home)
		return false
	}
	c.take(f, l.s, m, &allocation{found: z.own.Add(rest), ports: ports, fromReservation: true, rest: rest.Add(z.missing), resize: z.ops, sizesKept: z.kept})
	return true
}

// reserveAndCreate reserves what was found for a resident task, and creates or resizes its volumes.
func (c *Core) reserveAndCreate(m *member, l *launch, s *slot) (out []Making) {
	if l.sizesKept != "" { // the next start tries again
		for n := range m.task.Volumes {
			delete(c.tooFull, VolumeID(m.task.Task.ID, n))
		}
	}
	if !isResident(m.task) || l.fromReservation {
		for _, op := range l.resize {
			out = append(out, Making{m.at.Task, op})
			m.volumesExist = true // even if the slave refuses the resize, and drops the launch
		}
		return out
	}
	reserve, create, own, err := reservationOps(m.task, m.unit.role, c.framework)
	if err != nil {
		panic(err) // it was validated
	}
	m.task.Home, m.volumesExist = s.slave, false
	l.allocation = &allocation{found: own.Add(l.found.Filter(isNotScalar)), ports: l.ports}
	if m.task.VolumesOnly {
		return []Making{{Operation: reserve}, {Operation: create}}
	}
	return []Making{{m.at.Task, reserve}, {m.at.Task, create}}
}

// finishVolumesOnly ends a task with VolumesOnly after its Accept, and reports whether u is one.
func (c *Core) finishVolumesOnly(u *unit) bool {
	m := &u.first
	if !m.task.VolumesOnly {
		return false
	}
	c.handleStatus(&offer.Status{TaskID: m.at.Task, SlaveID: m.at.Slave, State: offer.Finished, Source: offer.SourceMaster, Time: c.now})
	return true
}

// releaseReservations returns the operations that destroy and unreserve what matchReservations has
// marked.
func (c *Core) releaseReservations(s *slot) (out []Making) {
	for _, h := range s.cleared {
		if volumes := h.list.Volumes(); !volumes.Empty() {
			destroy := offer.Destroy(volumes)
			if w := c.wipes[h.owner]; w == nil || w.ifEmpty {
				destroy.Kind = offer.OperationDestroyEmpty // if it fails, so does the Unreserve
			}
			if m := c.tasks[h.owner]; m != nil {
				m.tidied = append(m.tidied, s.slave)
			}
			out = append(out, Making{Operation: destroy})
		}
		var plain resource.Resources
		for _, r := range h.list {
			r.Volume = nil
			plain = plain.Add(resource.Resources{r})
		}
		op := offer.Unreserve(plain)
		if c.wipes[h.owner] != nil {
			op.ID = offer.OperationID(h.owner) // the slave repeats its outcome until that is acknowledged
		}
		out = append(out, Making{Operation: op})
	}
	return out
}

// handleOperation completes a wipe, or notes that a volume cannot shrink. After any other failure the
// resources are offered again.
func (c *Core) handleOperation(st *offer.OperationStatus) {
	w := c.wipes[offer.TaskID(st.ID)]
	outcome := core.Outcome{Kind: core.Wiped, Task: offer.TaskID(st.ID), Placed: core.Placed{Slave: st.SlaveID}}
	switch {
	case st.Reason == offer.ReasonConditionFailed && len(c.tooFull) < maxWipes:
		c.tooFull[string(st.ID)] = st.Message
	case w == nil || w.done:
	case st.State == offer.OperationFinished:
		c.setDormant(w, true)
		w.done = true
		if w.ifEmpty { // another slave might refuse again and again
			delete(c.wipes, outcome.Task)
		}
		c.emitOutcome(outcome)
	case w.ifEmpty && st.Reason == offer.ReasonInsufficient:
		c.cancelWipe(outcome.Task)
		outcome.Kind = core.Kept
		c.emitOutcome(outcome)
	}
}

// trackVolumes learns from a status whether the member's volumes exist on its slave.
func (m *member) trackVolumes(st *offer.Status, continued bool) {
	switch {
	case !isResident(m.task):
	case st.State == offer.GoneByOperator && m.keepsHome && m.volumesExist:
	case st.State == offer.GoneByOperator, !m.volumesExist && (st.State == offer.Dropped || launchExpired(st)):
		m.task.Home, m.volumesExist = "", false
	case continued && st.UUID.IsZero() && st.State != offer.Running: // see volumesMissing
	case st.State != offer.Unreachable && st.State != offer.Unknown:
		m.volumesExist = true
	}
}

func (c *Core) keepHome(ev HomeKept) {
	m := c.tasks[ev.Task]
	if m == nil {
		c.refuse(offer.Refuse(offer.ReasonUnknownID, fmt.Sprintf("launcher: id %s: is not that of a task", fielderr.Quote(string(ev.Task)))))
		return
	}
	m.keepsHome = ev.Keep
}

// handleAbandoned schedules the destruction of a task's volumes: now, or when the task has ended.
func (c *Core) handleAbandoned(ev Abandoned) {
	if m := c.tasks[ev.Task]; m != nil && ev.IfEmpty {
		c.refuse(offer.Refuse(offer.ReasonInUse, fmt.Sprintf("launcher: task %s: must have ended before WipeIfEmpty", fielderr.Quote(string(ev.Task)))))
		return
	} else if m != nil {
		m.wipe = true
		return
	}
	role := ev.Role
	if role == "" {
		role = c.cfg.Roles[0]
	}
	switch {
	case !hasRole(&c.cfg, role):
		c.refuse(invalidField("Role", fielderr.Quote(role), roleRule(&c.cfg, role)))
	case len(c.wipes) >= maxWipes && !c.forgetWiped():
		c.refuse(offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("launcher: the volumes of %d tasks wait to be destroyed already", len(c.wipes))))
	default:
		c.scheduleWipe(ev.Task, c.roleNamed(role).name, ev.IfEmpty)
	}
}

func (c *Core) scheduleWipe(task offer.TaskID, role string, ifEmpty bool) {
	if w := c.wipes[task]; w != nil {
		w.ifEmpty = w.ifEmpty && ifEmpty
		return
	}
	c.wipes[task] = &wipe{role: role, ifEmpty: ifEmpty}
	c.roles[role].wipes++
	c.roles[role].changed()
	c.lookup.poll.Want(c.now.Add(inventory.Routine))
}

// checkNotWiping refuses a task whose old volumes are still to be destroyed. Its new ones could not
// be distinguished from them.
func (c *Core) checkNotWiping(t *core.Task) *offer.Refusal {
	if w := c.wipes[t.Task.ID]; w == nil || w.done || !isResident(t) {
		return nil
	}
	return offer.Refuse(offer.ReasonInUse, fmt.Sprintf("launcher: Task.ID %s: cannot be reused until Wiped is called: its volumes are being destroyed", fielderr.Quote(string(t.Task.ID))))
}

// cancelWipe forgets the wipe of a task that was submitted again. It reports whether the wipe was
// unfinished, and so has to go on when the task has ended.
func (c *Core) cancelWipe(task offer.TaskID) bool {
	w := c.wipes[task]
	delete(c.wipes, task)
	if w == nil || w.done {
		return false
	}
	c.setDormant(w, true)
	return !w.ifEmpty
}

// forgetWiped drops the wipes that are done, and reports whether there is room for another.
func (c *Core) forgetWiped() bool {
	for id, w := range c.wipes { // map order does not affect the result
		if w.done {
			delete(c.wipes, id)
		}
	}
	return len(c.wipes) < maxWipes
}
