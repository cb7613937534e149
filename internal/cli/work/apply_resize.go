package work

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/cli/apply"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// resizeCheckLimit bounds the questions to the masters and slaves.
const resizeCheckLimit = 10 * time.Second

// checkResizes returns apply.Problems for the changes after which an instance could not run on its
// volumes. Marathon would find out only after stopping it. What cannot be asked is a warning.
func checkResizes(cmd *cobra.Command, s *restSession, changes []apply.Change, warn func(string)) error {
	ctx, cancel := context.WithTimeout(cmd.Context(), resizeCheckLimit)
	defer cancel()
	var inv *volumeList
	var problems apply.Problems
	taken := map[offer.SlaveID]resource.Resources{} // by the instances checked so far
	for _, c := range changes {
		before, after := loadResident(c.Kind, c.Before), loadResident(c.Kind, c.After)
		if before == nil || after == nil || slices.Equal(before.Persistent(), after.Persistent()) && reservationOf(before).Contains(reservationOf(after)) {
			continue
		}
		if inv == nil {
			var err error
			if inv, err = findVolumes(ctx, cmd, s); err == nil {
				err = inv.unasked
			}
			if err != nil {
				warn("warning: the new sizes are not checked: " + cmdutil.OneLine(err))
				return nil
			}
		}
		from, to := before.Persistent(), after.Persistent()
		for _, v := range inv.volumes {
			if v.Owner != c.ID || v.disk == nil || v.n >= min(len(from), len(to)) || v.State != "in-use" && v.State != "idle" {
				continue
			}
			var faults []string
			if size := to[v.n].Size; size != from[v.n].Size && size != v.Size {
				if fault, err := inv.checkSize(ctx, v, size); err != nil {
					warn(fmt.Sprintf("warning: the new size of %v is not checked: %s", v, cmdutil.OneLine(err)))
				} else if fault != "" {
					faults = append(faults, fault)
				}
			}
			if v.n == 0 && v.State == "in-use" && after.Instances > 0 {
				faults = append(faults, v.checkRoom(reservationOf(after), taken)...)
			}
			for _, fault := range faults {
				problems = append(problems, fmt.Sprintf("%s %s: %s", c.Kind, c.ID, fault))
			}
		}
	}
	if len(problems) > 0 {
		return problems
	}
	return nil
}

// loadResident returns an app or a pod that has persistent volumes, and nil for anything else.
func loadResident(kind string, def json.RawMessage) (app *spec.App) {
	switch {
	case len(def) == 0 || string(def) == "null":
	case kind == marathonapi.KindApp:
		app, _ = spec.LoadApp("", def) // Marathon wrote it
	case kind == marathonapi.KindPod:
		app, _ = spec.LoadPod(def)
	}
	if app == nil || !app.Resident() {
		return nil
	}
	return app
}

// reservationOf returns what is reserved for an instance, including the disk for its volumes.
func reservationOf(app *spec.App) resource.Resources {
	need := app.VolumeOwner().Resources().Filter(func(r resource.Resource) bool { return r.Type == resource.ScalarType })
	for _, v := range app.Persistent() {
		need = need.Add(resource.Resources{resource.NewScalar(resource.Disk, v.Size)})
	}
	return need
}

// checkSize says why a volume cannot get a size, or returns "".
func (inv *volumeList) checkSize(ctx context.Context, v *volume, size resource.Scalar) (fault string, err error) {
	err = inv.measure(ctx, v.host, v.ID)
	if _, old := errors.AsType[oldSlave](err); old {
		return fmt.Sprintf("slave %s runs an earlier release, which cannot resize volume %s: upgrade it, or keep the size at %v", v.Hostname, v.ID, v.Size), nil
	}
	if err == nil && size < v.Size && v.Bytes != nil {
		if used := resource.Units((*v.Bytes + 1<<20 - 1) >> 20); used > size {
			return fmt.Sprintf("size %v is too small: volume %s holds %v MiB", size, v.ID, used), nil
		}
	}
	return "", err
}

// checkRoom says what a volume's slave lacks to raise its instance's reservation to need. What it
// does not lack is added to taken.
func (v *volume) checkRoom(need resource.Resources, taken map[offer.SlaveID]resource.Resources) (faults []string) {
	held := v.all.Filter(func(r resource.Resource) bool { return sameReservation(r, v.disk[0]) })
	for _, r := range need {
		more := r.Scalar - held.Scalar(r.Name)
		// Used and reserved resources overlap by an unknown amount, so this is an upper bound.
		busy := max(v.host.Used.Scalar(r.Name), v.all.Reserved().Scalar(r.Name).Float())
		free := max(resource.Scalar(math.Round(1000*(v.host.Resources.Scalar(r.Name)-busy)))-taken[v.Slave].Scalar(r.Name), 0)
		if more > free {
			faults = append(faults, fmt.Sprintf("an instance needs %v more %s on slave %s, which has its volumes and at most %v free; make room, or use meros volumes move",
				more, r.Name, v.Hostname, free))
		} else if more > 0 {
			taken[v.Slave] = taken[v.Slave].Add(resource.Resources{resource.NewScalar(r.Name, more)})
		}
	}
	return faults
}

func sameReservation(a, b resource.Resource) bool {
	return slices.EqualFunc(a.Reservations, b.Reservations, func(x, y resource.Reservation) bool { return x.Compare(y) == 0 })
}
