package launchercore

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A resize brings a task's reservation to what the task now needs. It never destroys a volume, and
// may be cut short anywhere: the next attempt starts from whatever is reserved then.
type resize struct {
	ops     []offer.Operation
	missing resource.Resources // the unreserved resources that ops reserve
	own     resource.Resources // what the task is launched with, except ports
	kept    string             // why a volume keeps another size than the task wants
}

// resizeFrom plans the resize of a reservation. It reports false if held lacks one of the volumes.
func (c *Core) resizeFrom(t *core.Task, held resource.Resources) (z resize, ok bool) {
	held, z.ops = recordGeneration(t, held)
	by := lastReservation(&held[0])
	reserved := func(r resource.Resources) resource.Resources {
		r, _ = r.Reserve(by) // the master has accepted by
		return r
	}
	have := held.Filter(func(r resource.Resource) bool { return r.Volume == nil && isScalar(r) })
	z.own = reserved(t.Task.Resources.Filter(isScalar))
	var grow []offer.Operation
	for i, want := range t.Volumes {
		n := slices.IndexFunc(held, func(r resource.Resource) bool { return r.Volume != nil && r.Volume.ID == VolumeID(t.Task.ID, i) })
		if n < 0 {
			return z, false
		}
		id := held[n].Volume.ID
		if size := held[n].Scalar; c.tooFull[id] != "" && want.Size < size {
			want.Size, z.kept = size, c.tooFull[id]
		}
		before, after := resource.Resources{held[n]}, resource.Resources{held[n]}
		after[0].Scalar = want.Size
		have, z.own = have.Add(before), z.own.Add(after)
		plus := func(volume resource.Resources, size resource.Scalar) resource.Resources {
			return volume.Add(reserved(resource.Resources{resource.NewScalar(resource.Disk, size)}))
		}
		if change := want.Size - held[n].Scalar; change > 0 {
			grow = append(grow, offer.Operation{Kind: offer.OperationGrowVolume, Resources: plus(before, change)})
		} else if change < 0 {
			z.ops = append(z.ops, offer.Operation{ID: offer.OperationID(id), Kind: offer.OperationShrinkVolume, Resources: plus(after, -change)})
		}
	}
	have, need := have.Unstacked(), z.own.Unstacked()
	if z.missing = lacking(have, need); !z.missing.Empty() {
		z.ops = append(z.ops, offer.Reserve(reserved(z.missing)))
	}
	z.ops = append(z.ops, grow...)
	if surplus := lacking(need, have); !surplus.Empty() {
		z.ops = append(z.ops, offer.Unreserve(reserved(surplus)))
	}
	return z, true
}

func lastReservation(r *resource.Resource) resource.Reservation {
	return r.Reservations[len(r.Reservations)-1]
}

// recordGeneration has the slave record that a copy is finished, or that an adoption has raised its
// generation. It returns the reservation as it will be. The launch names the relabelled volumes, so
// the slave starts it only once it has the record.
func recordGeneration(t *core.Task, held resource.Resources) (resource.Resources, []offer.Operation) {
	volumes := held.Volumes()
	if volumes.Empty() {
		return held, nil
	}
	labels, changed := inventory.BeforeStart(lastReservation(&volumes[0]).Labels, t.VolumeLabels)
	if !changed {
		return held, nil
	}
	relabelled, err := message.Relabelled(held, labels)
	if err != nil { // no launcher has made this reservation
		return held, nil
	}
	return relabelled, []offer.Operation{{Kind: offer.OperationRelabel, Resources: held, Labels: labels}}
}

// lacking returns the part of need that is not in have.
func lacking(have, need resource.Resources) resource.Resources {
	rest, _ := need.Sub(need.Intersect(have))
	return rest
}

// describeShortage says what a slave lacks for a resize, or returns "" if free is enough.
func (z *resize) describeShortage(free resource.Resources) string {
	var all []string
	for _, r := range lacking(free, z.missing) {
		all = append(all, fmt.Sprintf("%v more %s and can get %v", z.missing.Scalar(r.Name), r.Name, z.missing.Scalar(r.Name)-r.Scalar))
	}
	return strings.Join(all, ", and ")
}
