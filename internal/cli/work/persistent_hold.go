package work

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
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

// awaitTarget returns the slave of the new volumes, once it has created them.
func (h *volumeHold) awaitTarget(ctx context.Context) (to client.Slave, err error) {
	progress := cmdutil.NewProgress(h.cmd.ErrOrStderr())
	for began := time.Now(); time.Since(began) < targetWait; retry.Sleep(ctx, 100*time.Millisecond) {
		if h.Hold, err = h.send(ctx, marathonapi.VolumeRequest{Action: "renew"}); err != nil {
			return to, err
		}
		if h.TargetSlave == "" {
			if h.Why != "" && time.Since(began) > time.Second {
				progress.Say("the new volume", "", h.Why)
			}
			continue
		}
		if to, err = h.master.FindSlave(ctx, string(h.TargetSlave)); err != nil {
			return to, err
		}
		last := &volume{ID: fmt.Sprint(h.Target, ".", len(h.v.set.Paths)-1), Role: h.v.Role, Slave: to.ID}
		if err := (&volumeList{master: h.master, volumes: []*volume{last}}).measure(ctx, to, last.ID); err != nil || last.Bytes != nil {
			return to, err
		}
	}
	return to, fmt.Errorf("nothing was changed: the new volume was not created within %v: %s", targetWait, h.whyNoTarget())
}

func (h *volumeHold) whyNoTarget() string {
	switch {
	case h.TargetSlave != "": // as when the master had taken the offer back
		return fmt.Sprintf("slave %s was chosen and does not have it; run the command again", h.TargetSlave)
	case strings.Contains(h.Why, "it is behind tasks"): // a new time limit would not end those
		return fmt.Sprintf("%s. To take the room from running tasks, have an operator run "+
			"meros quota %s --guarantee RESOURCES --preempt, and try again", h.Why, h.v.Role)
	}
	return cmdutil.OrDash(h.Why)
}

// finish lets the instance start on what was written, and makes Marathon destroy what that replaces.
func (h *volumeHold) finish(q marathonapi.VolumeRequest) error {
	if h.v.awaitedByObject() {
		if _, err := h.send(h.cmd.Context(), q); err != nil {
			return fmt.Errorf("%w; the volume has its content, and if its task still waits, this starts it on that: meros volumes delete %s", err, h.v.ID)
		}
	}
	if h.v.set == nil {
		return nil
	}
	ctx := h.cmd.Context() // the hold's own ends with the hold
	q.Action = "finish"
	_, err := h.send(ctx, q)
	if err == nil {
		return nil
	}
	// The answer may have been lost, or be that to a repeated request.
	sets, _, unknown := h.marathon.Volumes(ctx)
	if unknown != nil {
		return fmt.Errorf("%w; the outcome is unknown, and meros volumes shows it", err)
	}
	if slices.ContainsFunc(sets, func(s marathonapi.Volumes) bool {
		if h.Target != "" {
			return s.ID == h.Target && s.State != "filling" && s.State != "deleting"
		}
		return s.ID == h.v.set.ID && !slices.Contains(s.Empty, h.v.n)
	}) {
		return nil
	}
	return err
}
