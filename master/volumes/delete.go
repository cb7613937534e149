package volumes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/offer/resource"
)

// Delete destroys a volume, whose data go to the trash. For a Marathon app it destroys all volumes
// of the instance, which restarts on empty ones. Any other volume must not be in use ([ErrInUse]).
// A repeated call fails with [client.ErrNotFound] if the first has done the work.
//
// Delete refuses a volume whose data a controller's object awaits. With Options.EndWait it ends that
// wait instead, and the task starts on the volume as it is. Repeating such a call changes nothing.
func (c *Client) Delete(ctx context.Context, id string, o Options) (Result, error) {
	return c.run(ctx, id, o, func(c *call) error { return c.deleteVolume(ctx, id) })
}

func (c *call) deleteVolume(ctx context.Context, id string) error {
	v, err := c.findToHold(id)
	switch {
	case err != nil:
		return err
	case c.options.EndWait:
		return c.endWait(ctx, v)
	case v.AwaitedByObject():
		return refuse(ErrLost, "%v awaits its data; to start on it as it is, %w", v, volumeapi.Remedy("set Options.EndWait", "run the command again"))
	case v.Set != nil && v.Host.State != volumeapi.SlaveConnected && v.Host.State != volumeapi.SlaveGone:
		return errAway(v)
	case v.Set == nil && c.slaveSaysInUse(ctx, v):
		return refuse(ErrInUse, "%v cannot be deleted while task %s uses it; stop that task first", v, v.Owner)
	}
	if err := c.confirm(ctx, v, 0, c.survey.Siblings(v)...); err != nil {
		return err
	}

	if v.Set != nil {
		return c.deleteInstance(ctx, v)
	}
	return c.destroy(ctx, v)
}

// slaveSaysInUse is false without an answer. The masters then refuse to destroy a volume in use.
func (c *call) slaveSaysInUse(ctx context.Context, v *volumeapi.Volume) bool {
	return c.survey.Measure(ctx, v.Host, v) == nil && v.State == volumeapi.InUse
}

func (c *call) endWait(ctx context.Context, v *volumeapi.Volume) error {
	switch silence := c.ownerSilence(v.ID); {
	case silence != nil:
		return silence
	case v.Controller == nil || v.State == volumeapi.Orphaned:
		return fmt.Errorf("%v belongs to no object (allowed with Options.EndWait: a volume of a controller's object)", v)
	case !v.AwaitedByObject():
		return nil
	}

	if err := c.confirm(ctx, v, 0); err != nil {
		return err
	}
	return c.withHold(ctx, v, marathonapi.VolumeRequest{}, func(held context.Context, h *hold) error {
		if err := h.stop(held); err != nil {
			return err
		}
		return h.sendLast(held, marathonapi.VolumeRequest{Filled: []int{v.Number}})
	})
}

func (c *call) deleteInstance(ctx context.Context, v *volumeapi.Volume) error {
	return c.withHold(ctx, v, marathonapi.VolumeRequest{}, func(held context.Context, h *hold) error {
		if err := h.stop(held); err != nil {
			return err
		}
		q := marathonapi.VolumeRequest{Action: "delete", Gone: v.Host.State == volumeapi.SlaveGone}
		return h.commit(ctx, q, func(settled map[string]*volumeapi.Volume) bool {
			for _, w := range settled {
				if w.ID == v.ID || w.Lineage != "" && w.Lineage == v.Lineage { // another call may have moved it
					return false
				}
			}
			return true
		})
	})
}

// destroy has the masters destroy a volume, which they refuse while a task has it.
func (c *call) destroy(ctx context.Context, v *volumeapi.Volume) error {
	operate := func(verb string, rs resource.Resources) error {
		return c.survey.Masters.Do(ctx, http.MethodPost, "/operate", map[string]any{"verb": verb, "slave_id": v.Slave, "resources": rs}, nil)
	}
	err := operate("destroy-volumes", v.Disk)
	if statusOf(err) == http.StatusForbidden {
		return refuse(volumeapi.ErrNeedsOperator, "%w; no app of yours has this volume", err)
	}
	// A repeated call would not find the volume, and so could not free its reservation.
	if mayHaveWorked(err) && c.isDestroyed(ctx, v) {
		err = nil
	}

	reserved := orphanedReservation(v)
	if err != nil || reserved == nil {
		return withDoubt(err)
	}
	if err := insist(ctx, func() error { return operate("unreserve", reserved) }); err != nil {
		return errors.Join(errors.New("the volume is destroyed, but its reservation may remain"), err)
	}
	return nil
}

func (c *call) isDestroyed(ctx context.Context, v *volumeapi.Volume) bool {
	now, err := c.client.survey(ctx, v.ID)
	if err != nil {
		return false
	}
	defer now.CloseIdle()
	listed := slices.ContainsFunc(now.Volumes, func(w *volumeapi.Volume) bool { return w.ID == v.ID && w.Slave == v.Slave })
	return !listed && now.Slaves[v.Slave].State == volumeapi.SlaveConnected
}

// orphanedReservation returns what to unreserve after v is destroyed. With an orphan's last volume goes
// all that was reserved for its instance, whose ID is a label. Other reservations are their frameworks'.
func orphanedReservation(v *volumeapi.Volume) resource.Resources {
	disk := v.Disk[0]
	if v.State != volumeapi.Orphaned || len(disk.Reservations[len(disk.Reservations)-1].Labels) == 0 {
		return nil
	}

	rest := v.SlaveTotal.Filter(func(r resource.Resource) bool {
		ofInstance := slices.EqualFunc(r.Reservations, disk.Reservations, func(x, y resource.Reservation) bool { return x.Compare(y) == 0 })
		return ofInstance && (r.Volume == nil || r.Volume.ID != v.ID)
	})
	if !rest.Volumes().Empty() {
		rest = nil
	}
	disk.Volume = nil
	return rest.Add(resource.Resources{disk})
}
