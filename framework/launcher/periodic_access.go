package launcher

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/httpaccess"
	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/internal/api/batchhost"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// runChecks authorizes the runs of schedules during one Run. A check may ask a master, so each has a
// goroutine.
type runChecks struct {
	ctx     context.Context
	checker *access.Checker
	running sync.WaitGroup
}

// startRunChecks returns the function that ends them.
func (d *durable) startRunChecks(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	c := &runChecks{ctx: ctx, checker: cmp.Or(d.l.cfg.Access, batchhost.CheckerOf(ctx))}
	d.runChecks.Store(c)
	return func() {
		cancel()
		c.running.Wait()
	}
}

// ownerOf returns nil for a caller without a name, which no later policy could name.
func ownerOf(r *http.Request) *queue.Owner {
	if p, _ := access.PrincipalFrom(r.Context()); p.Name != "" {
		return &queue.Owner{Name: p.Name, Groups: p.Groups}
	}
	return nil
}

func (ld *leadership) authorize(e queue.Authorize) {
	session := ld.session
	c, _ := ld.runChecks.Load().(*runChecks)
	answer := func(ev queue.Authorized) {
		session.After(0, func(context.Context, *framework.Session) error {
			ld.l.mu.Lock()
			defer ld.l.unlock()
			ld.step(ev)
			return nil
		})
	}
	if c == nil || c.checker == nil { // only the program's own server knows a policy
		answer(queue.Authorized{Asked: e})
		return
	}

	c.running.Go(func() {
		ctx, cancel := context.WithTimeout(c.ctx, httpPatience)
		defer cancel()
		owner := access.Principal{Name: e.Owner.Name, Groups: e.Owner.Groups}
		a, asOwner := &api{l: ld.l}, c.checker.Context(ctx, owner, "", "run of a schedule")
		var share *queue.Share
		headers, err := a.admitRun(asOwner, e.Task)
		if err == nil {
			share, err = a.shareForRun(asOwner)
		}

		mayPass := ctx.Err() != nil || errors.Is(err, access.ErrUnavailable) || errors.Is(err, &offer.Refusal{Reason: offer.ReasonLimitReached})
		answer(queue.Authorized{Asked: e, Share: share, Headers: headers, Err: err, Denied: !mayPass})
	})
}

// admitRun checks a schedule's task as a submission of the caller of ctx, and returns the run's headers.
func (a *api) admitRun(ctx context.Context, stored *Task) (map[string]string, error) {
	var t Task // admission changes it
	if err := json.Unmarshal(sparse.Encode(stored), &t); err != nil {
		return nil, err
	}
	r := new(http.Request).WithContext(ctx)
	t.Role = cmp.Or(t.Role, a.defaultRole())
	t.Task.ID = "run" // unlike an ID, a schedule's name may have a colon
	if err := a.admitAlone(r, &t); err != nil {
		return nil, err
	}

	// The stored task is the one that runs, and it lacks the defaults that the policy has gained since.
	terms, err := access.TermsOf(ctx)
	if err != nil {
		return nil, err
	}
	if err := httpaccess.CheckTask(ctx, terms, access.Object{Name: queue.NameOf(stored), Task: stored.Task.ID}, &stored.Task); err != nil {
		return nil, fmt.Errorf("%w; set the schedule again to give it your present defaults", err)
	}
	return t.Headers, nil
}

// shareForRun returns the share of the caller of ctx, if that one may have another job.
func (a *api) shareForRun(ctx context.Context) (*queue.Share, error) {
	r := new(http.Request).WithContext(ctx)
	if err := a.checkShare(r, 1); err != nil {
		return nil, err
	}
	return a.storeShare(r)
}
