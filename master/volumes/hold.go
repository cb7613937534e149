package volumes

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

const (
	holdRenewal    = 5 * time.Second  // Marathon ends a hold after 30 s without one
	renewalTimeout = 15 * time.Second // leaves time for another attempt
	holdPoll       = 100 * time.Millisecond
)

// A hold keeps Marathon or a controller from starting an instance while its volumes are copied or deleted.
type hold struct {
	*call
	v         *volumeapi.Volume
	token     string // empty if nothing is held
	hasTarget bool   // new volumes will take the place of the held ones
	marathonapi.Hold
}

// withHold calls do while it holds v. The context ends if the hold is lost. A volume of another
// framework has no hold: its slave refuses what a running task would be harmed by. An object's volume
// is InUse or Idle only after checkReach.
func (c *call) withHold(ctx context.Context, v *volumeapi.Volume, first marathonapi.VolumeRequest, do func(context.Context, *hold) error) error {
	unheld := &hold{call: c, v: v}
	usedByObject := v.Controller != nil && v.State == volumeapi.InUse
	idleOfObject := v.Controller != nil && v.State == volumeapi.Idle
	if v.Set == nil && !usedByObject && !idleOfObject && !v.AwaitedByObject() {
		return do(ctx, unheld)
	}

	h := &hold{call: c, v: v, token: rand.Text(), hasTarget: first.Target}
	if err := h.begin(ctx, first); err != nil {
		noRoute := statusOf(err) == http.StatusNotFound || statusOf(err) == http.StatusMethodNotAllowed
		switch {
		case idleOfObject && (noRoute || c.options.AllowUnheld): // nothing uses the volume, so it can do without a hold
			return do(ctx, unheld)
		case usedByObject:
			return fmt.Errorf("task %s uses the volume, and its controller did not stop it: %w", v.Owner, err)
		}
		return err
	}

	// The release does not wait for do, which may be blocked in the caller's code.
	held, cancel := context.WithCancelCause(ctx)
	var keeper sync.WaitGroup
	defer keeper.Wait()
	defer cancel(nil)
	keeper.Go(func() {
		cancel(h.keep(held))
		h.release(ctx)
	})

	err := do(held, h)
	if err != nil && held.Err() != nil && statusOf(err) != http.StatusGatewayTimeout {
		return context.Cause(held)
	}
	return err
}

func (h *hold) begin(ctx context.Context, q marathonapi.VolumeRequest) error {
	q.Action = "hold"
	err := h.update(ctx, q)
	if err == nil {
		return nil
	}

	h.release(ctx) // only the answer may have been lost
	refusal, refused := errors.AsType[*client.Error](err)
	if !refused || refusal.Status != http.StatusConflict {
		return err
	}
	if refusal.Reason == offer.ReasonConditionFailed || phrase.VolumesHeld.In(strings.ToLower(refusal.Message)) {
		return volumeapi.Mark(err, ErrHeld)
	}
	return err
}

// update sends a request that comes before any change of data, and records the hold's state.
func (h *hold) update(ctx context.Context, q marathonapi.VolumeRequest) (err error) {
	h.Hold, err = h.send(ctx, q)
	if mayHaveWorked(err) {
		return fmt.Errorf("no data have changed, but the volume may stay held for 30 s: %w", err)
	}
	return err
}

// keep renews the hold until ctx ends, or returns why it was lost.
func (h *hold) keep(ctx context.Context) error {
	for retry.Sleep(ctx, holdRenewal) {
		limited, cancel := context.WithTimeout(ctx, renewalTimeout)
		_, err := h.send(limited, marathonapi.VolumeRequest{Action: "renew"})
		cancel()
		if isFinal(err) {
			return err
		}
	}
	return nil
}

func (h *hold) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), holdRenewal)
	defer cancel()
	_, _ = h.send(ctx, marathonapi.VolumeRequest{Action: "release"}) // otherwise it expires
}

func (h *hold) send(ctx context.Context, q marathonapi.VolumeRequest) (held marathonapi.Hold, err error) {
	if h.v.Set != nil {
		q.ID, q.Token = h.v.Set.ID, h.token
		return h.survey.Marathon.ChangeVolumes(ctx, h.v.Set.App, q)
	}

	_, name, _, _ := kindapi.ParseTaskID(offer.TaskID(h.v.Task()))
	path := "/v1/objects/" + url.PathEscape(name) + "/hold/" + url.PathEscape(h.v.Task())
	err = h.v.Controller(ctx, http.MethodPost, path, kindapi.Hold{Token: h.token, Release: q.Action == "release", Filled: q.Filled}, &held)
	return held, err
}

// stop ends the instance, and waits until its volumes are free.
func (h *hold) stop(ctx context.Context) error {
	if h.token == "" || h.Stopped {
		return nil
	}
	if h.v.State == volumeapi.InUse {
		h.report(Progress{Phase: Stopping})
	}

	for checked := time.Now(); ; retry.Sleep(ctx, holdPoll) {
		err := h.update(ctx, marathonapi.VolumeRequest{Action: "renew", Stop: true})
		if err != nil || h.Stopped {
			return err
		}
		if time.Since(checked) < holdRenewal {
			continue
		}

		checked = time.Now()
		s, unknown := h.survey.Masters.FindSlave(ctx, string(h.v.Slave))
		if unknown == nil && s.State == volumeapi.SlaveUnreachable { // it might never report the task's end
			return refuse(ErrSlaveAway, "slave %s is %s", s.Hostname, s.State)
		}
	}
}
