package marathoncore

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/offer"
)

// An idleVolume records where an ended instance's persistent volumes are. The app's next instance
// reuses the ID, and so finds them.
type idleVolume struct {
	ID       string        `json:"id"` // see instance.volumeTaskID
	App      string        `json:"app"`
	Role     string        `json:"role"`
	Slave    offer.SlaveID `json:"slave"`
	Attempts int           `json:"attempts"` // launches so far under this ID
	Wiped    bool          `json:"wiped"`    // it is being destroyed

	standing
	// Scale is the number of instances beyond which the app uses these volumes, if they are spare.
	Scale int `json:"scale,omitempty"`
	// Unused means that no task is known to have run on them. They may be empty, or not exist.
	Unused bool  `json:"unused,omitempty"`
	Gone   bool  `json:"gone,omitempty"`  // an operator has marked Slave gone
	Empty  []int `json:"empty,omitempty"` // the volumes that an operator has yet to restore, by number

	discarding bool // the slave is to destroy them if they are empty
	missing    bool // the slave does not have them
	contested  bool // it has a rival
}

// volumeTaskID is the id of the task that has the instance's persistent volumes.
func (i *instance) volumeTaskID() string {
	if p := i.volumeOwner(); p != nil {
		return p.id
	}
	return i.id
}

// instance returns the ID of the instance that owns the volumes.
func (h *idleVolume) instance(pod bool) string {
	if !pod {
		return h.ID
	}
	return h.ID[:len(appid.Safe(h.App))+len(".")+len(offer.UUID{}.String())] // without the container's name
}

func (h *idleVolume) volumeID(n int) string { return launchercore.VolumeID(offer.TaskID(h.ID), n) }

// volumePlace returns the place of the task that has the instance's persistent volumes.
func (i *instance) volumePlace() core.Placed {
	if p := i.volumeOwner(); p != nil {
		return p.at
	}
	return i.at
}

// idleVolume returns the idle volumes with an ID, or nil.
func (a *app) idleVolume(id string) *idleVolume {
	if n := slices.IndexFunc(a.idleVolumes, func(h *idleVolume) bool { return h.ID == id }); n >= 0 {
		return a.idleVolumes[n]
	}
	return nil
}

// instanceOn returns the instance that has the volumes with an ID, or nil.
func (a *app) instanceOn(id string) *instance {
	for _, i := range a.instances.Values() {
		if i.def().Resident() && i.volumeTaskID() == id {
			return i
		}
	}
	return nil
}

// releaseVolumes keeps an ended instance's volumes for the next instance, and returns the changes
// to store. It destroys them instead if a wipe was requested or the app was deleted.
func (c *Core) releaseVolumes(i *instance, st *offer.Status) []Change {
	a, at, started := i.app, i.volumePlace(), !i.started.IsZero()
	if p := i.volumeOwner(); p != nil {
		started = started || p.ran && !i.adopted // a new leader only assumes that it ran
	}
	if at.Task == "" && i.reused == nil {
		return []Change{{Key: volumePrefix + i.volumeTaskID()}}
	}
	h := &idleVolume{ID: i.volumeTaskID(), App: a.id, Role: i.def().Role, Slave: at.Slave, Attempts: at.Attempt}
	h.Unused = !started && !i.inheritsData()
	if at.Task == "" {
		h = i.reused // it was never placed on its slave
	}
	h.standing = i.volumes
	gone := st.State == offer.GoneByOperator
	surelyUnused := h.Unused && !i.adopted // the record of an adopted one may be from a snapshot
	switch {
	case !i.keepsVolumes(), gone && surelyUnused:
		c.discardVolumes(*h, gone)
		return []Change{h.discarded(gone)}
	case gone:
		h.Unused = false
		return c.loseVolumes(i, h, at.Hostname)
	}
	a.idleVolumes = append(a.idleVolumes, h)
	return []Change{h.entry()}
}

func (i *instance) inheritsData() bool { return i.reused != nil && !i.reused.Unused }

// bindVolumes says where the volumes of a task are, or how to label new ones.
func (i *instance) bindVolumes(t *core.Task) {
	if len(t.Volumes) == 0 {
		return
	}
	t.VolumeLabels = append(i.version.origin().Labels(), i.volumes.Stamp.Labels()...)
	if i.reused != nil {
		t.Attempts = i.reused.Attempts
	}
	if i.inheritsData() {
		t.Home = i.reused.Slave
	}
}

func (h *idleVolume) entry() Change { return entry(volumePrefix+h.ID, h) }

func (h *idleVolume) lost() bool { return h.missing || h.Gone }

func (h *idleVolume) inDoubt() bool { return h.missing || h.contested }

// discarded returns the change that stores volumes as no longer wanted. A slave that is gone would
// never confirm their destruction, so its volumes are forgotten at once.
func (h idleVolume) discarded(gone bool) Change {
	if gone || h.Gone {
		return Change{Key: volumePrefix + h.ID}
	}
	h.Wiped = true
	return entry(volumePrefix+h.ID, h)
}

// discardVolumes carries out what discarded stores.
func (c *Core) discardVolumes(h idleVolume, gone bool) {
	if !gone && !h.Gone {
		c.wipeVolumes(&h)
	}
}

func (c *Core) wipeVolumes(h *idleVolume) {
	c.wiping[h.ID] = h
	c.effect(Wipe{h.ID, h.Role})
	c.surveyNow()
}

// wipeIdleVolumes destroys the idle volumes of a deleted app, and forgets its losses.
func (c *Core) wipeIdleVolumes(a *app) (changes []Change) {
	for _, h := range a.idleVolumes {
		c.discardVolumes(*h, false)
		changes = append(changes, h.discarded(false))
	}
	if a.loss != nil {
		changes = append(changes, Change{Key: lossPrefix + a.id})
	}
	a.idleVolumes, a.loss = nil, nil
	return changes
}

func (c *Core) loadIdleVolume(e Entry) error {
	h := &idleVolume{}
	if err := json.Unmarshal(e.Value, h); err != nil {
		return err
	}
	switch a, ok := c.apps.Get(h.App); {
	case !h.Wiped && ok && a.latest().def != nil:
		a.idleVolumes = append(a.idleVolumes, h)
	case h.Gone, !h.Wiped && !ok: // without a record of the app's deletion, they stay as orphans
		c.mustCommit([]Change{{Key: e.Key}}, false)
	default:
		c.wipeVolumes(h)
	}
	return nil
}

// checkResidentChange refuses a change to an app that would leave its persistent volumes behind.
// Their sizes and the app's resources may change: the launcher resizes the reservation.
func (c *Core) checkResidentChange(from, to *spec.App) *spec.Error {
	if from == nil || !from.Resident() {
		return nil
	}
	samePath := func(x, y core.Volume) bool { return x.Path == y.Path }
	if !slices.EqualFunc(from.Persistent(), to.Persistent(), samePath) || ownerName(from) != ownerName(to) {
		return spec.Invalid("/container/volumes", "has other persistent volumes than before, must have the same: only their sizes may change")
	}
	if had, has := cmp.Or(from.Role, c.cfg.Roles[0]), cmp.Or(to.Role, c.cfg.Roles[0]); has != had {
		return spec.Invalid("/role", "is %v, must stay %v: that is reserved where the persistent volumes are", has, had)
	}
	return nil
}

// ownerName is the name of the container of a pod that has persistent volumes; empty for an app.
func ownerName(def *spec.App) string {
	if def.Pod == nil || !def.Resident() {
		return ""
	}
	return def.Pod.Containers[def.Pod.VolumeOwner()].Name
}
