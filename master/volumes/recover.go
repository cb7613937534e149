package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/master/client"
)

// Recover replaces a volume's content with an entry of the trash, as [Client.Restore] does with an
// archive. Only operators may. Choose the entry from [Client.List], and read its WhyOutdated.
//
// To another slave the data are copied, and the entry stays. On the entry's own slave they are
// renamed, which uses the entry up. So if a repeated call does not find the entry, the volume has
// its data, unless the volume is still Lost. Then look in the trash again: the data of an unfinished
// new volume return there, as an entry with a new ID.
func (c *Client) Recover(ctx context.Context, id, entry string, o Options) (Result, error) {
	if entry == "" {
		return Result{}, errors.New(`entry "": is empty (allowed: a whole ID)`)
	}
	return c.run(ctx, id, o, func(c *call) error { return c.recoverEntry(ctx, id, entry) })
}

func (c *call) recoverEntry(ctx context.Context, id, entry string) error {
	v, err := c.findToHold(id)
	if err != nil {
		return err
	}
	e, err := c.survey.FindEntry(ctx, entry)
	switch {
	case err != nil:
		return err
	case e.Role != "" && e.Role != v.Role:
		return refuse(volumeapi.ErrOtherRole, "%v has the role %q (allowed: the volume's, %q)", e, e.Role, v.Role)
	case e.Size > v.Size && measured(e.Bytes) > v.SizeInBytes():
		return fmt.Errorf("%v does not fit into %v; raise its size to %v MiB first", e, v, e.Size)
	}

	host, err := c.chooseHost(ctx, v)
	if err != nil {
		return err
	}
	if host.ID == "" || host.ID == e.Slave {
		return c.recoverByRename(ctx, v, e)
	}
	return c.replaceContent(ctx, v, replacement{
		host:     host,
		incoming: *cmp.Or(e.Bytes, new(v.SizeInBytes())),
		check:    func(host client.Slave) error { return c.checkAttributes(ctx, e.Host, host) },
		write: func(held context.Context, h *hold, host client.Slave) error {
			return h.relay(held, entrySource(e), host, h.newID())
		},
	})
}

func (c *call) recoverByRename(ctx context.Context, v *volumeapi.Volume, e *volumeapi.Entry) error {
	mayBeUsedUp := false
	err := c.replaceContent(ctx, v, replacement{
		host:  e.Host,
		check: func(client.Slave) error { return nil },
		write: func(held context.Context, h *hold, _ client.Slave) error {
			err := h.renameEntry(held, e)
			mayBeUsedUp = err == nil || mayHaveWorked(err)
			return err
		},
	})
	if err != nil && mayBeUsedUp && v.NeedsTarget() {
		return fmt.Errorf("%w; if the volume is still lost, its data may be in the trash under a new ID", err)
	}
	return err
}

func (h *hold) renameEntry(ctx context.Context, e *volumeapi.Entry) error {
	query := url.Values{"entry": {e.ID}, "role": {h.v.Role}, "id": {h.newID()}}
	resp, err := h.survey.Request(ctx, http.MethodPost, e.Host, "/volumes/trash/recover", query, nil)
	if err == nil {
		return h.recordWrite(resp)
	}

	// Giving up would discard a target that has the only copy. If an empty volume has gained data
	// during the hold, only the answer was lost.
	wasEmpty := h.hasTarget || h.v.State == volumeapi.Lost && measured(h.v.Bytes) == 0
	if mayHaveWorked(err) && wasEmpty {
		now := &volumeapi.Volume{ID: h.newID(), Role: h.v.Role}
		if unknown := h.survey.Measure(ctx, e.Host, now); unknown == nil && measured(now.Bytes) > 0 {
			return nil
		}
	}
	return withDoubt(err)
}
