package launcher

import (
	"net/http"

	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/internal/api/launcherapi"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// Anyone may send these requests, so their size and the number in the launcher's queue are small.
const (
	maxOwnBody   = 1 << 10
	maxOwnChecks = 16
)

// own serves a job that shows its token. The token alone decides, whoever the caller is.
func (a *api) own(r *http.Request) (any, error) {
	var body launcherapi.OwnRequest
	if r.ContentLength < 0 || r.ContentLength > maxOwnBody {
		return nil, invalid("the body must have a Content-Length of at most %d bytes", maxOwnBody)
	}
	if err := readBody(r, &body); err != nil {
		return nil, err
	}
	ctx, action := r.Context(), access.WriteJob
	if body.Action == launcherapi.OwnView {
		action = access.ViewJob
	}
	select {
	case a.ownChecks <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	d, err := a.l.admin(ctx, queue.Admin{Op: queue.Identify, ID: body.Token})
	<-a.ownChecks
	if err != nil {
		return nil, err
	}
	if len(d.Jobs) != 1 || d.Jobs[0].Attempts != body.Attempt {
		access.Log(ctx, action, access.Object{}, access.Denied)
		return nil, &access.Denial{Action: action, Why: "the token is not that of an attempt that runs"}
	}
	id := d.Jobs[0].ID
	switch body.Action {
	case launcherapi.OwnView:
		d, err := a.l.admin(ctx, queue.Admin{Op: queue.Inspect, ID: id, Peek: true})
		if err != nil {
			return nil, err
		}
		d.Jobs[0].Outputs, d.Jobs[0].Logs = "", "" // it may have ended meanwhile
		d.Jobs[0].Inputs = nil
		return d.Jobs[0], nil
	case launcherapi.OwnSignal:
		err = a.l.SignalProcess(ctx, id, body.Signal)
	case launcherapi.OwnRequeue:
		err = a.l.Requeue(ctx, id)
	default:
		return nil, invalid("action %.40q: must be view, signal or requeue", body.Action)
	}
	access.Log(ctx, action, access.Object{Name: d.Jobs[0].Name, Task: offer.TaskID(id)}, access.Allowed)
	return struct{}{}, err
}
