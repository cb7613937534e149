package marathoncore

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// loseVolumes handles the volumes of an instance whose slave an operator has marked gone, and
// returns the changes to store.
func (c *Core) loseVolumes(i *instance, h *idleVolume, host string) []Change {
	a := i.app
	deciding := i.def()
	if a.latest().resident() {
		deciding = a.latest().def
	}

	if waitsOnLoss(deciding) {
		h.Gone = true
		for n := range i.def().Persistent() {
			h.Empty = append(h.Empty, n)
		}
		a.idleVolumes = append(a.idleVolumes, h)
		return []Change{entry(volumePrefix+h.ID, h)}
	}
	a.loss = a.loss.Plus(h.ID, host, c.now)
	return []Change{entry(lossPrefix+a.id, a.loss), {Key: volumePrefix + h.ID}}
}

func waitsOnLoss(def *spec.App) bool {
	return slices.ContainsFunc(def.OnLoss(), func(setting string) bool { return setting != "restart" })
}

func (c *Core) loadLoss(e Entry) error {
	a, ok := c.apps.Get(e.Key[len(lossPrefix):])
	if !ok || a.latest().def == nil {
		c.mustCommit([]Change{{Key: e.Key}}, false)
		return nil
	}
	a.loss = &inventory.Loss{}
	return json.Unmarshal(e.Value, a.loss)
}

func (h *idleVolume) awaitsOperator() bool { return len(h.Empty) > 0 }

func (c *Core) awaitsLostVolumes(a *app) bool { return c.lostVolume(a) != "" }

// waitsForData reports whether an instance cannot start until an operator has given it its volumes.
func (c *Core) waitsForData(a *app) bool {
	lacksInstances := a.count(0, terminating|inactive) < a.target()
	return lacksInstances && (c.awaitsLostVolumes(a) || c.blockingOrphan(a) != nil)
}

// lostVolume returns the ID of a lost volume that an instance waits for, or "".
func (c *Core) lostVolume(a *app) string {
	if h := c.missingVolume(a); h != nil {
		return h.volumeID(0)
	}
	if n := slices.IndexFunc(a.idleVolumes, (*idleVolume).awaitsOperator); n >= 0 {
		return a.idleVolumes[n].volumeID(a.idleVolumes[n].Empty[0])
	}
	return ""
}

func awaitsOperatorProblem(h *idleVolume) offer.Problem {
	id := h.volumeID(h.Empty[0])
	p := offer.Problem{Code: "volume-missing", Severity: offer.SeverityCritical, Kind: "service", Subject: h.App,
		Message: fmt.Sprintf("has an instance that does not start: the data of volume %s were on a slave that is gone", id),
		Advice:  fmt.Sprintf("Bring the data back with meros volumes restore %s FILE, or start empty with meros volumes delete %[1]s", id)}
	if !h.Gone { // another of its volumes is back, and the record does not say how they were lost
		p.Message = fmt.Sprintf("has an instance that does not start: volume %s has yet to get its data back", id)
		p.Advice = inventory.RecoverAdvice(id)
	}
	return p
}

// missingVolumeAdvice begins with absent slaves, because a restored store knows nothing of later moves.
func missingVolumeAdvice(volume string) string {
	return fmt.Sprintf("After a restore, first start every slave that is away, also those newer than the backup: the volume may have moved. "+
		"Otherwise have an operator try meros volumes recover %s, or run meros volumes restore VOLUME FILE. "+
		"Only if no slave has the data, start empty with meros volumes delete %[1]s", volume)
}

func (c *Core) volumeProblems(a *app) []offer.Problem {
	out := c.surveyProblems(a)
	if a.loss != nil {
		p := a.loss.Problem(a.id)
		p.Kind, p.Subject = "service", a.id
		out = append(out, p)
	}
	if h := c.neededVolume(a, (*idleVolume).isPlaceholder); h != nil {
		out = append(out, placeholderProblem(h))
	}
	if n := slices.IndexFunc(a.idleVolumes, func(h *idleVolume) bool { return h.awaitsOperator() && !h.isPlaceholder() }); n >= 0 {
		out = append(out, awaitsOperatorProblem(a.idleVolumes[n]))
	}
	if i := a.firstResident(func(i *instance) bool { return i.notResized != "" }); i != nil {
		p := inventory.NotResized(i.notResized)
		p.Kind, p.Subject = "service", a.id
		out = append(out, p)
	}
	return out
}

// noteNotResized records why a launch has left the instance's volumes at their old sizes, if it has.
func (c *Core) noteNotResized(i *instance, launching *core.Outcome) {
	if i.notResized = launching.Why; i.notResized != "" {
		c.markDirty(i.app)
	}
}

// firstResident returns the first matching instance of an app with persistent volumes, or nil.
func (a *app) firstResident(matches func(*instance) bool) (found *instance) {
	if a.want.def != nil && a.want.def.Resident() {
		a.instances.Scan(func(_ uint64, i *instance) bool {
			if matches(i) {
				found = i
			}
			return found == nil
		})
	}
	return found
}

// volumeWait says why an instance cannot run on its volumes whatever is offered, or returns "".
func (c *Core) volumeWait(a *app) string {
	if a.count(0, terminating|inactive) < a.target() {
		if s := c.blockingOrphan(a); s != nil {
			return "an instance waits for a decision about the orphaned volume " + s.ID
		}
		if a.survey != nil && c.survey.enabled && !a.survey.settled {
			return "the slaves have yet to report their volumes"
		}
		if n := slices.IndexFunc(a.idleVolumes, func(h *idleVolume) bool { return h.discarding }); n >= 0 && a.failure == nil {
			return fmt.Sprintf("slave %s has yet to confirm that unused volumes are empty", a.idleVolumes[n].Slave)
		}
		if h := c.neededVolume(a, (*idleVolume).isPlaceholder); h != nil {
			return fmt.Sprintf("an instance's volumes were deleted: have an operator run meros volumes recover %s, or start empty with meros volumes delete %[1]s", h.volumeID(0))
		}
		if id := c.lostVolume(a); id != "" {
			return fmt.Sprintf("an instance has lost its volumes, and needs meros volumes recover %s (by an operator, from the trash), meros volumes restore %[1]s FILE or meros volumes delete %[1]s", id)
		}
		if slices.ContainsFunc(a.idleVolumes, c.stoppedByHold) {
			return "an instance is held by a command that copies or deletes its volumes"
		}
	}
	if i := a.firstResident(func(i *instance) bool { return unreachable(i.state) }); i != nil {
		at := i.volumePlace()
		if i.state == offer.Unknown {
			return fmt.Sprintf("the masters no longer list slave %s, which has its volumes (to give it up: meros gone %s)", at.Hostname, at.Slave)
		}
		return fmt.Sprintf("slave %s, which has its volumes, is unreachable (if it will not return: meros gone %s)", at.Hostname, at.Slave)
	}
	return ""
}
