package volumes

import (
	"context"
	"errors"
	"fmt"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// Move takes an instance of a Marathon app, with all of its volumes, to another slave. The instance
// keeps running while Move waits up to a minute for room. It then stops, and starts on the copies
// once they are on disk. The copies have new IDs, and the old data go to the trash.
//
// A move that fails leaves the instance on its old volumes. Repeat it with the same arguments: Move
// succeeds without a change, and without Options.Confirm, if the instance is on that slave already.
func (c *Client) Move(ctx context.Context, id string, slave offer.SlaveID, o Options) (Result, error) {
	return c.run(ctx, id, o, func(c *call) error { return c.move(ctx, id, slave) })
}

func (c *call) move(ctx context.Context, id string, slave offer.SlaveID) error {
	to, err := c.findSlave(slave)
	if err != nil {
		return err
	}
	v, err := c.findToHold(id)
	if moved := c.findCopy(id, slave); moved != nil && errors.Is(err, client.ErrNotFound) {
		c.setPlace(moved.ID, to)
		return nil
	}

	switch {
	case err != nil:
		return err
	case v.Set == nil:
		return refuse(volumeapi.ErrNotMovable, "%v belongs to no app of Marathon, so only its framework can move it", v)
	case v.Host.State == volumeapi.SlaveGone:
		return refuse(ErrLost, "the data of %v are lost", v)
	case to.ID == v.Slave:
		return nil
	}
	if err := c.checkMove(ctx, v, to); err != nil {
		return err
	}
	c.numericUsers, err = c.survey.Marathon.NumericUsers(ctx, marathonapi.AppRef(v.Set.App))
	if errors.Is(err, client.ErrNotFound) {
		c.numericUsers, err = c.survey.Marathon.NumericUsers(ctx, marathonapi.Ref{ID: v.Set.App, Kind: marathonapi.KindPod})
	}
	if err != nil && !errors.Is(err, client.ErrNotFound) { // the hold explains a missing app
		return fmt.Errorf("ask Marathon for the user of %s: %w", v.Set.App, err)
	}
	if err := c.confirm(ctx, v, 0); err != nil {
		return err
	}

	first := marathonapi.VolumeRequest{Target: true, Slave: to.ID, Stop: c.options.Stop}
	return c.withHold(ctx, v, first, func(held context.Context, h *hold) error {
		if _, err := h.awaitTarget(held); err != nil {
			return err
		}
		if err := h.stop(held); err != nil {
			return err
		}
		filled, err := h.copyInstance(held, to)
		if err != nil {
			return fmt.Errorf("the instance stays on %s: %w", v.Hostname, err)
		}
		return h.finishOn(ctx, to, marathonapi.VolumeRequest{Filled: filled})
	})
}

// findCopy returns the volume on a slave that has taken the place of the one with an ID, or nil.
// Only Move may follow an ID in this way, since it then changes nothing.
func (c *call) findCopy(id string, slave offer.SlaveID) *volumeapi.Volume {
	for _, v := range c.survey.Volumes {
		original := v.Label("meros.copy-of")
		current := v.Set != nil && !v.Transient() && v.State != volumeapi.Lost
		if current && v.Slave == slave && original != "" && volumeapi.VolumeID(original, v.Number) == id {
			return v
		}
	}
	return nil
}

func (c *call) checkMove(ctx context.Context, v *volumeapi.Volume, to client.Slave) error {
	if to.State != volumeapi.SlaveConnected || to.Draining || to.Deactivated {
		return refuse(volumeapi.ErrNoNewWork, "slave %s takes no new work", to.Hostname)
	}
	if err := c.checkTarget(to); err != nil {
		return err
	}
	if err := c.checkReach(ctx, v); err != nil {
		return err
	}
	return c.checkAttributes(ctx, v.Host, to)
}

// copyInstance fills the hold's target, and returns the numbers of the volumes that had data.
func (h *hold) copyInstance(ctx context.Context, to client.Slave) (filled []int, err error) {
	for _, v := range h.survey.Siblings(h.v) {
		if v.State == volumeapi.Lost || v.Number >= len(v.Set.Paths) {
			continue
		}
		from := volumeSource(v, true)
		from.path = v.Set.Paths[v.Number]
		if err := h.relay(ctx, from, to, volumeapi.VolumeID(h.Target, v.Number)); err != nil {
			return nil, err
		}
		filled = append(filled, v.Number)
	}
	return filled, nil
}
