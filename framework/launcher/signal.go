package launcher

import (
	"context"
	"net/http"

	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer/access"
)

// SendSignal sends a named signal to a function call that has not ended, and returns when it is stored.
// It is kept until the function waits for it with task.WaitSignal. Sending the same signal again does
// nothing, also after the call has ended; once its record has made room, the error matches
// ErrResultExpired. Its ID with other content fails with ErrIDReused.
// A tenant whose share of the store is full can still send the signal that its call is waiting for.
func (l *Launcher) SendSignal(ctx context.Context, id string, s job.Signal) error {
	_, err := l.admin(ctx, queue.Admin{Op: queue.Send, ID: id, Signal: &s})
	return err
}

func (a *api) sendSignal(r *http.Request) (any, error) {
	var s job.Signal
	if err := readBody(r, &s); err != nil {
		return nil, err
	}
	j, err := a.permittedJob(r, access.WriteJob, a.qualifier(r, access.WriteJob)(r.PathValue("id")))
	if err != nil {
		return nil, err
	}
	if s.Sender != "" || !s.Time.IsZero() {
		return nil, invalid("the body must have no sender and no time: the launcher sets them")
	}
	share, err := a.storeShare(r)
	if err != nil {
		return nil, err
	}
	caller, _ := access.PrincipalFrom(r.Context())
	s.Sender, s.Payload = caller.Name, canonical(s.Payload)
	_, err = a.l.await(r.Context(), queue.Action{Admin: &queue.Admin{Op: queue.Send, ID: j.ID, Signal: &s}, Share: share}, nil)
	return struct{}{}, err
}
