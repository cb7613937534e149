package work

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

const (
	holdRenewal = 5 * time.Second // Marathon ends a hold after 30 s without one
	targetWait  = time.Minute     // for a slave with room
)

// A volumeHold keeps Marathon or a controller from starting an instance while its volumes are copied or deleted.
type volumeHold struct {
	*volumeList
	v     *volume
	token string // empty if nothing is held
	marathonapi.Hold
}

// withHold calls do while it holds v. The context ends if the hold is lost. A volume of another
// framework has no hold: its slave refuses what a running task would be harmed by.
func (inv *volumeList) withHold(v *volume, first marathonapi.VolumeRequest, do func(context.Context, *volumeHold) error) (err error) {
	h := &volumeHold{volumeList: inv, v: v}
	ctx, cancel := context.WithCancelCause(inv.cmd.Context())
	defer cancel(nil)
	usedByObject := v.controller != nil && v.State == "in-use"
	idleOfObject := v.controller != nil && v.State == "idle"
	if v.set == nil && !usedByObject && !idleOfObject && !v.awaitedByObject() {
		return do(ctx, h)
	}
	h.token = rand.Text()
	var renewing sync.WaitGroup
	defer func() {
		if err != nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		cancel(nil)
		renewing.Wait()
		last, done := context.WithTimeout(context.WithoutCancel(ctx), holdRenewal)
		defer done()
		_, _ = h.send(last, marathonapi.VolumeRequest{Action: "release"}) // otherwise it runs out
	}()
	first.Action = "hold"
	h.Hold, err = h.send(ctx, first)
	switch {
	case err != nil && idleOfObject: // as from a controller that is too old for holds
		return do(ctx, &volumeHold{volumeList: inv, v: v})
	case err != nil && usedByObject:
		return fmt.Errorf("task %s uses the volume, and its controller did not stop it: %w", v.Owner, err)
	case err != nil:
		return err
	}
	renewing.Go(func() {
		for retry.Sleep(ctx, holdRenewal) {
			_, err := h.send(ctx, marathonapi.VolumeRequest{Action: "renew"})
			if e, ok := errors.AsType[*client.Error](err); ok && e.Status < http.StatusInternalServerError {
				cancel(err)
			}
		}
	})
	return do(ctx, h)
}

func (h *volumeHold) send(ctx context.Context, q marathonapi.VolumeRequest) (held marathonapi.Hold, err error) {
	if h.v.set == nil {
		_, name, _, _ := kindapi.ParseTaskID(offer.TaskID(h.v.task()))
		path := "/v1/objects/" + url.PathEscape(name) + "/hold/" + url.PathEscape(h.v.task())
		err = h.v.controller.do(ctx, http.MethodPost, path, kindapi.Hold{Token: h.token, Release: q.Action == "release", Filled: q.Filled}, &held)
		return held, err
	}
	q.ID, q.Token = h.v.set.ID, h.token
	return h.marathon.ChangeVolumes(ctx, h.v.set.App, q)
}

// stop ends the instance, and waits until its volumes are free.
func (h *volumeHold) stop(ctx context.Context) (err error) {
	if h.token == "" || h.Stopped {
		return nil
	}
	if h.v.State == "in-use" {
		cmdutil.PrintNotice(h.cmd.ErrOrStderr(), "stopping the instance of %s on %s", cmp.Or(h.v.ownerOfKind(""), h.v.Owner), h.v.Hostname)
	}
	for {
		if h.Hold, err = h.send(ctx, marathonapi.VolumeRequest{Action: "renew", Stop: true}); err != nil || h.Stopped {
			return err
		}
		retry.Sleep(ctx, 100*time.Millisecond)
	}
}
