package volumes

import (
	"context"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/master/client"
)

// finish lets the instance start on what was written, and makes Marathon destroy what that replaces.
// It needs the caller's context, because the hold's own ends with the hold.
func (h *hold) finish(ctx context.Context, q marathonapi.VolumeRequest) error {
	if h.v.AwaitedByObject() {
		if err := h.sendLast(ctx, q); err != nil {
			return refuse(volumeapi.ErrStillAwaited, "%w; the volume has its content", err)
		}
	}
	if h.v.Set == nil {
		return nil
	}

	q.Action = "finish"
	return h.commit(ctx, q, func(settled map[string]*volumeapi.Volume) bool {
		if h.hasTarget {
			return settled[h.newID()] != nil
		}
		return settled[h.v.ID] != nil && settled[h.v.ID].State != volumeapi.Lost
	})
}

// commit sends Marathon the request that ends a hold. If the answer is lost, or is that to a repeated
// request, isDone judges by Marathon's volumes, without those that it is filling or deleting.
func (h *hold) commit(ctx context.Context, q marathonapi.VolumeRequest, isDone func(map[string]*volumeapi.Volume) bool) error {
	err := h.sendLast(ctx, q)
	if err == nil {
		return nil
	}

	// Even a refusal leaves doubt, because a restore has replaced the data by now.
	now, unknown := h.client.survey(ctx, h.v.ID) // Marathon may have a new leader
	if unknown != nil {
		return asDoubt(err)
	}
	defer now.CloseIdle()
	if now.Marathon == nil || now.MarathonErr != nil {
		return asDoubt(err)
	}

	settled := map[string]*volumeapi.Volume{}
	for _, v := range now.Volumes {
		if v.Set == nil {
			continue
		}
		// v.State would only say that its slave is gone.
		if state := State(v.Set.State); state != Filling && state != Deleting {
			settled[v.ID] = v
		}
	}
	if isDone(settled) {
		return nil
	}
	return err
}

func (h *hold) sendLast(ctx context.Context, q marathonapi.VolumeRequest) error {
	return insist(ctx, func() error {
		_, err := h.send(ctx, q)
		return err
	})
}

// finishOn is finish, and records where the data are, or may be.
func (h *hold) finishOn(ctx context.Context, host client.Slave, q marathonapi.VolumeRequest) error {
	err := h.finish(ctx, q)
	if err == nil || mayHaveWorked(err) {
		h.setPlace(h.newID(), host)
	}
	return err
}
