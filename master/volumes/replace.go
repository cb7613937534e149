package volumes

import (
	"context"
	"slices"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/master/client"
)

// A replacement is the new content of a volume, from an archive or from the trash.
type replacement struct {
	host     client.Slave // zero if Marathon may choose
	incoming int64        // bytes that are written beside the old data
	check    func(client.Slave) error
	write    func(context.Context, *hold, client.Slave) error
}

// chooseHost returns the slave that receives v's new content, or zero if any will do.
func (c *call) chooseHost(ctx context.Context, v *volumeapi.Volume) (host client.Slave, err error) {
	to := c.options.To
	switch exists := !v.NeedsTarget(); {
	case exists && to == "":
		return v.Host, c.checkReach(ctx, v)
	case exists && v.Host.State != volumeapi.SlaveConnected:
		return host, errAway(v)
	case exists:
		return host, refuse(volumeapi.ErrNeedlessTarget, "Options.To %.200q: %v still has a slave (allowed: only if its slave is gone)", to, v)
	case to == "":
		return host, nil
	}

	host, err = c.findSlave(to)
	if err != nil {
		return host, err
	}
	return host, c.checkTarget(host)
}

func errAway(v *volumeapi.Volume) error {
	return refuse(ErrSlaveAway, "slave %s is %s", v.Hostname, v.Host.State)
}

// replaceContent stops v's instance, writes v or the hold's target, and lets the instance start on that.
func (c *call) replaceContent(ctx context.Context, v *volumeapi.Volume, r replacement) error {
	if r.host.ID != "" {
		if err := r.check(r.host); err != nil {
			return err
		}
	}
	if err := c.confirm(ctx, v, r.incoming, v); err != nil {
		return err
	}

	var first marathonapi.VolumeRequest
	if v.NeedsTarget() {
		first = marathonapi.VolumeRequest{Target: true, Slave: r.host.ID}
	}
	return c.withHold(ctx, v, first, func(held context.Context, h *hold) error {
		if err := h.stop(held); err != nil {
			return err
		}
		host, err := h.awaitHost(held, r)
		if err != nil {
			return err
		}
		if err := r.write(held, h, host); err != nil {
			return err
		}
		if err := h.finishOn(ctx, host, marathonapi.VolumeRequest{Filled: []int{v.Number}, Restored: true, Gone: h.hasTarget}); err != nil {
			return err
		}
		c.result.Awaited = h.stillLost()
		return nil
	})
}

// awaitHost returns the slave to write to, once the volume exists there.
func (h *hold) awaitHost(ctx context.Context, r replacement) (client.Slave, error) {
	if !h.hasTarget {
		return r.host, nil
	}

	host, err := h.awaitTarget(ctx)
	switch {
	case err == nil && r.host.ID == "":
		err = r.check(host)
	case err != nil && (host.ID != "" || r.host.ID != ""):
		err = volumeapi.Mark(err, volumeapi.ErrChosenTarget)
	}
	return host, err
}

// stillLost returns the other volumes that the instance waits for.
func (h *hold) stillLost() (ids []string) {
	if h.v.Set == nil {
		return nil
	}
	for n := range h.v.Set.Paths {
		switch {
		case n == h.v.Number:
		case h.hasTarget:
			ids = append(ids, volumeapi.VolumeID(h.Target, n))
		case slices.Contains(h.v.Set.Empty, n):
			ids = append(ids, volumeapi.VolumeID(h.v.Set.ID, n))
		}
	}
	return ids
}
