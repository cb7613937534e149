package volumes

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/master/client"
)

// Save writes a volume, or an entry of the trash, to w as a tar archive. If a task has the volume,
// it fails with [ErrInUse] unless you set Options.Stop or Options.AllowInUse.
//
// After an error, discard what was written, even if it looks whole. So write to a temporary file,
// and replace the previous backup only on success.
func (c *Client) Save(ctx context.Context, id string, w io.Writer, o Options) (Result, error) {
	if w == nil {
		return Result{}, errors.New("the archive's writer is nil (required: an io.Writer)")
	}
	return c.run(ctx, id, o, func(c *call) error {
		write := func(archive io.Reader) error {
			_, err := io.Copy(w, archive)
			return err
		}
		isVolume := slices.ContainsFunc(c.survey.Volumes, func(v *volumeapi.Volume) bool { return v.ID == id })
		if !isVolume && strings.HasPrefix(id, volumeapi.EntryPrefix) {
			return c.saveEntry(ctx, id, write)
		}
		return c.saveVolume(ctx, id, write)
	})
}

func (c *call) saveVolume(ctx context.Context, id string, write func(io.Reader) error) error {
	find := c.find
	if c.options.Stop {
		find = c.findToHold
	}
	v, err := find(id)
	if err != nil {
		return err
	}
	if v.State == volumeapi.Lost {
		return refuse(ErrLost, "the data of %v are lost", v)
	}
	if err := c.checkReach(ctx, v); err != nil {
		return err
	}
	if v.State == volumeapi.InUse && !c.options.Stop && !c.options.AllowInUse {
		return refuse(ErrInUse, "%v is in use, so its files may not fit together; %w", v, volumeapi.Remedy("set Options.Stop or Options.AllowInUse",
			"add --stop to stop its instance during the save, or --live to copy them all the same"))
	}

	c.warnOfAttributeLoss(ctx, v.Host)
	if err := c.confirm(ctx, v, 0); err != nil {
		return err
	}

	if !c.options.Stop {
		return c.download(ctx, volumeSource(v, !c.options.AllowInUse), write)
	}
	return c.withHold(ctx, v, marathonapi.VolumeRequest{}, func(held context.Context, h *hold) error {
		if err := h.stop(held); err != nil {
			return err
		}
		return c.download(held, volumeSource(v, true), write)
	})
}

func (c *call) saveEntry(ctx context.Context, id string, write func(io.Reader) error) error {
	e, err := c.survey.FindEntry(ctx, id)
	if err != nil {
		return err
	}
	c.setPlace(e.ID, e.Host)

	c.warnOfAttributeLoss(ctx, e.Host)
	if err := c.confirm(ctx, nil, 0); err != nil {
		return err
	}
	return c.download(ctx, entrySource(e), write)
}

func (c *call) warnOfAttributeLoss(ctx context.Context, s client.Slave) {
	if keeps, err := c.survey.KeepsAttributes(ctx, s); err == nil && !keeps {
		c.warn(dropsAttributes(s))
	}
}
