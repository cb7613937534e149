package jobclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/recovery"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/base/sendonce"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// Hold keeps a job from starting.
func (c *Client) Hold(ctx context.Context, id string) error {
	return c.do(ctx, http.MethodPost, jobPath(id)+"/hold", nil, nil)
}

// Release undoes Hold.
func (c *Client) Release(ctx context.Context, id string) error {
	return c.do(ctx, http.MethodPost, jobPath(id)+"/release", nil, nil)
}

// Skip lets a parked call pass its difference, or has a waiting one run again.
func (c *Client) Skip(ctx context.Context, id string) error {
	return c.do(ctx, http.MethodPost, jobPath(id)+"/skip", nil, nil)
}

// Abandon cancels a call without its clean-ups.
func (c *Client) Abandon(ctx context.Context, id string) error {
	return c.do(ctx, http.MethodPost, jobPath(id)+"/abandon", nil, nil)
}

// Resume lets a launcher that is paused as a whole start jobs.
func (c *Client) Resume(ctx context.Context) error {
	return c.do(ctx, http.MethodPost, "/v1/resume", nil, nil)
}

// PauseName keeps the jobs of a name from starting.
func (c *Client) PauseName(ctx context.Context, name string) error {
	return c.do(ctx, http.MethodPost, "/v1/names/"+url.PathEscape(name)+"/pause", nil, nil)
}

// ResumeName undoes PauseName.
func (c *Client) ResumeName(ctx context.Context, name string) error {
	return c.do(ctx, http.MethodPost, "/v1/names/"+url.PathEscape(name)+"/resume", nil, nil)
}

// Requeue kills a job's attempt, and queues the job again.
func (c *Client) Requeue(ctx context.Context, id string) error {
	return c.do(sendonce.Mark(ctx), http.MethodPost, jobPath(id)+"/requeue", nil, nil)
}

// RequeueAttempt is Requeue, but fails if another attempt than this one runs.
func (c *Client) RequeueAttempt(ctx context.Context, id string, attempt int) error {
	return c.do(ctx, http.MethodPost, fmt.Sprint(jobPath(id), "/requeue?attempt=", attempt), nil, nil)
}

// Update changes the priority or the time limit of a job that waits.
func (c *Client) Update(ctx context.Context, id string, u job.Update) error {
	return c.do(ctx, http.MethodPost, jobPath(id)+"/update", u, nil)
}

// SignalProcess sends a Unix signal to the tasks of a running job. A new launcher refuses that until
// the job's slave has reported, so SignalProcess then tries again, and calls waiting unless it is nil.
func (c *Client) SignalProcess(ctx context.Context, id string, s offer.Signal, waiting func()) error {
	deadline := time.Now().Add(recovery.Window)
	for {
		err := c.do(sendonce.Mark(ctx), http.MethodPost, jobPath(id)+"/signal", s, nil)
		refusal, refused := errors.AsType[*client.Error](err)
		early := refused && refusal.Reason == offer.ReasonConditionFailed || err != nil && phrase.NotRunningYet.In(err.Error())
		if !early || time.Now().After(deadline) {
			return err
		}
		if j, _ := c.Get(ctx, id); j.State != job.Running {
			return err
		}
		if waiting != nil {
			waiting()
		}
		select {
		case <-time.After(200 * time.Millisecond):
		case <-ctx.Done():
			return err
		}
	}
}

// TimeLimitWarning returns what a user must know after changing a job's time limit. It is empty if the
// job has no running members.
func TimeLimitWarning(j job.Job) string {
	count := j.Children[job.Running]
	if count == 0 {
		return ""
	}
	return fmt.Sprintf("running members (%d) keep their old time limit until they are requeued", count)
}
