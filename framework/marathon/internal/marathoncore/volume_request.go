package marathoncore

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/meros-project/meros/framework/internal/inventory"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// A volumeRequest is the body of ChangeVolumes. marathonapi.VolumeRequest describes it.
type volumeRequest struct {
	Action string
	ID     string // as Volumes.ID
	Token  string

	Stop, Target bool
	Slave        offer.SlaveID // of the target; empty for any

	Filled   []int // the volumes that the client has written, by number
	Restored bool  // from a backup, and not from the held volumes
	Gone     bool  // the client knows that the volumes' slave is gone
}

// Volumes are the persistent volumes of one instance. The nth has the ID "ID.n", counted from 0.
type Volumes struct {
	ID    string        `json:"id"`
	App   string        `json:"appId"`
	Role  string        `json:"role"`
	Slave offer.SlaveID `json:"slaveId"`
	// State is "in-use", "idle", "held", "filling" (a hold's target) or "deleting".
	State string   `json:"state"`
	Paths []string `json:"paths"`
	Sizes []int    `json:"sizes"` // MiB, as defined
	// Empty lists the volumes whose data are lost, and for which the instance waits.
	Empty []int `json:"empty,omitempty"`
	// Lineage is the ID that the volumes had before their first move. Generation begins at 1, and
	// rises with each move and adoption.
	Lineage    string `json:"lineage"`
	Generation int    `json:"generation"`
	// Copies are the orphans of the same lineage.
	Copies []VolumeCopy `json:"copies,omitempty"`
}

// Volumes returns the persistent volumes of all apps and pods.
func (c *Core) Volumes() []Volumes {
	out := []Volumes{}
	add := func(h *idleVolume, def *spec.App, state string) {
		v := Volumes{ID: h.ID, App: h.App, Role: cmp.Or(h.Role, c.cfg.Roles[0]), Slave: h.Slave, State: state, Empty: h.Empty}
		if k := c.holds[h.ID]; k != nil && k.stop && state == "idle" {
			v.State = "held"
		}
		stamp := h.Stamp.Of(h.ID)
		if a, ok := c.apps.Get(h.App); ok && state != "deleting" && state != "filling" {
			stamp, v.Copies = a.stampOf(h.ID, h.Stamp), c.describeCopies(a, h.ID, h.Stamp)
		}
		v.Lineage, v.Generation = stamp.Lineage, stamp.Generation
		if def != nil {
			for n, p := range def.Persistent() {
				if h.missing && !slices.Contains(h.Empty, n) {
					v.Empty = append(slices.Clip(v.Empty), n)
				}
				v.Paths, v.Sizes = append(v.Paths, p.Path), append(v.Sizes, int(p.Size/1000))
			}
		}
		out = append(out, v)
	}
	for _, a := range c.apps.Values() {
		for _, i := range a.instancesWhere(func(i *instance) bool { return i.def().Resident() }) {
			if at := i.volumePlace(); at.Task != "" {
				add(&idleVolume{ID: i.volumeTaskID(), App: a.id, Role: i.def().Role, Slave: at.Slave, standing: i.volumes}, i.def(), "in-use")
			} else if i.reused != nil {
				add(i.reused, i.def(), "idle")
			}
		}
		for _, h := range a.idleVolumes {
			add(h, a.latest().def, "idle")
		}
	}
	for _, id := range sortedKeys(c.holds) {
		if k := c.holds[id]; k.target != nil && k.target.Slave != "" {
			add(k.target, k.app.latest().def, "filling")
		}
	}
	for _, id := range sortedKeys(c.wiping) {
		add(c.wiping[id], nil, "deleting")
	}
	return out
}

// changeVolumes serves ChangeVolumes, with the results of buildDraft.
func (c *Core) changeVolumes(h *change) (done bool, err *spec.Error) {
	q := &volumeRequest{}
	if err := json.Unmarshal(h.ask.Request.Body, q); err != nil {
		return false, Errorf(400, "Invalid JSON: %.200v", err)
	}
	a, ok := c.apps.Get(h.ask.Request.ID)
	if !ok || a.latest().def == nil {
		return false, noApp(h.ask.Request.ID)
	}
	switch q.Action {
	case "acknowledge":
		if a.loss == nil && c.awaitsLostVolumes(a) {
			return false, Errorf(409, "App '%s' has not restarted, but waits for its lost volumes. %s.", a.id, inventory.RecoverAdvice(c.lostVolume(a)))
		}
		if a.loss == nil {
			return true, nil
		}
		known := a.loss.Instances
		return false, c.commitVolumes(h, []Change{{Key: lossPrefix + a.id}}, func(ok bool) {
			if ok && a.loss.Instances == known { // a later loss has stored the record again
				a.loss = nil
			}
		})
	case "adopt":
		return c.adoptVolumes(h, a, q.ID)
	case "hold", "renew", "release", "finish", "delete":
	default:
		return false, spec.Invalid("/action", "is %.40q, must be hold, renew, release, finish, delete, adopt or acknowledge", q.Action)
	}
	k := c.holds[q.ID]
	if k == nil && q.Action == "hold" {
		if k, err = c.admitHold(a, q); err != nil {
			return false, err
		}
	}
	switch mine := k != nil && k.app == a && k.token == q.Token; {
	case q.Action == "release":
		if mine {
			c.endHold(k)
		}
		return true, nil
	case k != nil && k.app == a && !mine && q.Action == "hold":
		return false, errHeld(k.id)
	case !mine:
		return false, Errorf(409, "The hold on %.200q is over: it was not renewed, or Marathon has a new leader.", q.ID)
	case k.failure != "":
		return false, Errorf(409, "The new volumes cannot be created: %s", k.failure)
	case q.Action == "finish":
		return false, c.finishHold(h, k, q)
	case q.Action == "delete":
		return false, c.deleteVolumes(h, k, q)
	}
	c.renewHold(k, q.Stop)
	h.result.Hold = &marathontypes.Hold{Stopped: k.stop && a.idleVolume(k.id) != nil}
	if k.target != nil {
		h.result.Hold.Target = k.target.ID
		if !k.placing {
			h.result.Hold.TargetSlave = k.target.Slave
		}
	}
	if a.idleVolume(k.id) == nil && a.instanceOn(k.id) == nil {
		return false, Errorf(409, "The volumes of %s were lost or deleted meanwhile.", k.id)
	}
	return true, nil
}

func errHeld(id string) *spec.Error {
	held := inventory.Held(id)
	return &spec.Error{Status: 409, Reason: held.Reason, Message: "Nothing was changed, since " + held.Message + "."}
}

func (c *Core) admitHold(a *app, q *volumeRequest) (*hold, *spec.Error) {
	v, recorded := a.volumeRecord(q.ID)
	switch {
	case c.onHold():
		return nil, refusalOnHold("volumes cannot be saved, moved, restored or deleted")
	case !recorded || !a.latest().def.Resident():
		return nil, Errorf(404, "App '%s' has no volumes with the id %.200q.", a.id, q.ID)
	case q.Token == "" || len(q.Token) > offer.MaxID:
		return nil, spec.Invalid("/token", "has %d bytes, must have 1 to %d", len(q.Token), offer.MaxID)
	}
	lost := v.idle != nil && v.idle.lost()
	if rival := c.rivalOf(a, q.ID, v.Stamp); rival != nil && q.Target && !lost { // the target would outrank the rival
		return nil, Errorf(409, "Volume %s may have newer data than %s.0. Choose one of them with meros volumes adopt VOLUME first.", rival.ID, q.ID)
	}
	return c.beginHold(a, q), nil
}

// deleteVolumes destroys held volumes. The app's next instance gets empty ones.
func (c *Core) deleteVolumes(h *change, k *hold, q *volumeRequest) *spec.Error {
	old := k.app.idleVolume(k.id)
	if old == nil || !k.stop {
		return Errorf(409, "The hold on %s is not ready: its instance must have stopped.", k.id)
	}
	if err := h.noteDestruction(k.app.volumeIDs(volumeHolder{idle: old})); err != nil {
		return err
	}

	c.stopTimer(k.lease)
	return c.commitVolumes(h, []Change{old.discarded(q.Gone)}, func(ok bool) {
		if ok {
			k.app.dropIdleVolume(old)
			c.discardVolumes(*old, q.Gone)
		}
		c.endHold(k)
	})
}

// commitVolumes commits a request's changes as a whole, calls apply with the result, and answers.
// Other requests wait meanwhile.
func (c *Core) commitVolumes(h *change, changes []Change, apply func(ok bool)) *spec.Error {
	for _, pending := range c.batch.changes { // its retry would undo these changes
		if slices.ContainsFunc(changes, func(ch Change) bool { return ch.Key == pending.Key }) {
			apply(false)
			return Errorf(503, "An earlier change of these volumes is not stored yet. Try again in a moment.")
		}
	}
	c.change = h
	c.commit(changes, false, func(err string) {
		c.change = nil
		apply(err == "")
		if err == "" {
			c.effect(Answer{Ask: h.ask.Ask, Result: h.result})
		} else {
			c.refuse(h.ask, c.errNotStored(err))
		}
		c.serveQueued()
	})
	return errLater
}
