package core

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// A home is where the persistent volumes of an instance are that has ended. The next instance of the app has its id, and finds them.
type home struct {
	ID       string        `json:"id"` // see instance.homeID
	App      string        `json:"app"`
	Role     string        `json:"role"`
	Slave    offer.SlaveID `json:"slave"`
	Attempts int           `json:"attempts"` // that there were under this id
	Wiped    bool          `json:"wiped"`    // it is being destroyed
}

// homeID is the id of the task that has the instance's persistent volumes.
func (i *instance) homeID() string {
	if p := i.volumeOwner(); p != nil {
		return p.id
	}
	return i.id
}

// instance returns the id of the instance that a home belongs to.
func (h *home) instance(pod bool) string {
	if !pod {
		return h.ID
	}
	return h.ID[:len(spec.Safe(h.App))+len(".")+len(offer.UUID{}.String())] // without the container's name
}

// moveIn takes a home that nobody uses; nil if there is none.
func (a *app) moveIn() *home {
	if len(a.homes) == 0 {
		return nil
	}
	h := a.homes[0]
	a.homes = slices.Clone(a.homes[1:])
	return h
}

// moveOut keeps the home of an instance that has ended for the next one, or has it destroyed: when that was asked for, when its app is gone, and when
// the instance never ran, so that it holds nothing. It returns what is to be written down.
func (c *Core) moveOut(i *instance, st *offer.Status) []Change {
	at, started := i.at, !i.started.IsZero()
	if p := i.volumeOwner(); p != nil {
		at, started = p.at, started || p.ran
	}
	if at.Task == "" && i.moved == nil || st.State == offer.GoneByOperator {
		return []Change{{Key: homePrefix + i.homeID()}}
	}
	h := &home{ID: i.homeID(), App: i.app.id, Role: i.def().Role, Slave: at.Slave, Attempts: at.Attempt}
	if at.Task == "" {
		h = i.moved // it has waited for its slave in vain
	}
	h.Wiped = h.Wiped || i.wiped || i.app.outlived(i.version) || !started && i.moved == nil
	if h.Wiped {
		c.effect(Wipe{h.ID, h.Role})
	} else {
		i.app.homes = append(i.app.homes, h)
	}
	return []Change{entry(homePrefix+h.ID, h)}
}

// vacate destroys the homes of an app that is gone.
func (c *Core) vacate(a *app) (changes []Change) {
	for _, h := range a.homes {
		h.Wiped = true
		c.effect(Wipe{h.ID, h.Role})
		changes = append(changes, entry(homePrefix+h.ID, h))
	}
	a.homes = nil
	return changes
}

func (c *Core) loadHome(e Entry) error {
	h := &home{}
	if err := json.Unmarshal(e.Value, h); err != nil {
		return err
	}
	a, ok := c.apps.Get(h.App)
	if h.Wiped || !ok || a.latest().def == nil {
		c.effect(Wipe{h.ID, h.Role})
		return nil
	}
	a.homes = append(a.homes, h)
	return nil
}

// cutLast cuts an id at its last dot.
func cutLast(id string) (before, after string, found bool) {
	n := strings.LastIndexByte(id, '.')
	if n < 0 {
		return id, "", false
	}
	return id[:n], id[n+1:], true
}

// fitsHome refuses a change of an app with persistent volumes after which its instances would ask for something else than is reserved where these are.
func (c *Core) fitsHome(from, to *spec.App) *spec.Error {
	if from == nil || !from.Resident() {
		return nil
	}
	if !slices.Equal(from.Persistent(), to.Persistent()) || ownerName(from) != ownerName(to) {
		return spec.Invalid("/container/volumes", "has other persistent volumes than before, must have the same")
	}
	had, has := cmp.Or(from.Role, c.cfg.Roles[0]), cmp.Or(to.Role, c.cfg.Roles[0])
	from, to = from.VolumeOwner(), to.VolumeOwner()
	for _, f := range []struct {
		name     string
		had, has any
	}{{"role", had, has}, {"cpus", from.CPUs, to.CPUs}, {"mem", from.Mem, to.Mem}, {"disk", from.Disk, to.Disk}, {"gpus", from.GPUs, to.GPUs}} {
		if f.has != f.had {
			return spec.Invalid("/"+f.name, "is %v, must stay %v: that is reserved where the persistent volumes are", f.has, f.had)
		}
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
