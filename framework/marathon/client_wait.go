package marathon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/api/serviceapi"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/master/client"
)

// Wait returns nil once a change has been deployed: all instances were available, or those of a deleted
// app have ended. It fails if the change was rolled back, cancelled or replaced before that. A deployment
// that cannot succeed lasts until ctx ends, unless the app sets UpgradeStrategy.RollbackAfterSeconds.
func (c *Client) Wait(ctx context.Context, change Result) error {
	var id string
	poll := c.pollRollout
	switch {
	case change.App != nil:
		id = change.App.ID
	case len(change.Differences) == 1:
		id, poll = change.Differences[0].ID, c.pollDeletion
	default:
		return errors.New("marathon: Wait needs the Result of a Client's Put, Scale, Restart or Delete")
	}

	backoff := retry.Backoff{First: 50 * time.Millisecond, Max: time.Second}
	for {
		pending, err := poll(ctx, id, change)
		switch {
		case err != nil:
			return fmt.Errorf("marathon: deployment of %s: %w", id, err)
		case pending == "":
			return nil
		case !backoff.Wait(ctx):
			return fmt.Errorf("marathon: deployment of %s: %s: %w", id, pending, context.Cause(ctx))
		}
	}
}

// pollRollout says what is still pending. It goes by versions, because a repeated request changes
// nothing, and so does not name the deployment of the first.
func (c *Client) pollRollout(ctx context.Context, id string, change Result) (pending string, err error) {
	app, err := c.App(ctx, id)
	if errors.Is(err, client.ErrNotFound) {
		return "", fmt.Errorf("it was rolled back, or the app was deleted: %w", err)
	}
	if err != nil {
		return "", err
	}

	failure := ""
	if last := app.LastTaskFailure; last != nil {
		failure = fmt.Sprintf(" (last failure, at %s: %s)", last.Timestamp, last.Message)
	}
	switch {
	case app.Version > change.Version:
		if succeeded, err := c.wasAvailable(ctx, id, change.Version); succeeded || err != nil {
			return "", err
		}
		return "", errors.New("it was rolled back, or replaced by another change" + failure)
	case len(app.Deployments) > 0:
		return fmt.Sprintf("%d of %d instances are available%s", app.TasksAvailable, app.Instances, failure), nil
	case !app.VersionAvailable:
		return "", errors.New("it was cancelled before all instances were available" + failure)
	}
	return "", nil
}

// wasAvailable reports whether the version that an app had at some time was ever fully available.
func (c *Client) wasAvailable(ctx context.Context, id string, at spec.Time) (bool, error) {
	var all, available struct{ Versions []spec.Time } // newest first
	if _, err := c.send(ctx, id, serviceapi.Request{Method: http.MethodGet, Path: "/versions", Out: &all}); err != nil {
		return false, err
	}
	_, err := c.send(ctx, id, serviceapi.Request{Method: http.MethodGet, Path: "/versions?available=true", Out: &available})

	i := slices.IndexFunc(all.Versions, func(v spec.Time) bool { return v <= at })
	return i >= 0 && slices.Contains(available.Versions, all.Versions[i]), err
}

func (c *Client) pollDeletion(ctx context.Context, id string, _ Result) (pending string, err error) {
	var deployments []Deployment
	if _, err := c.api.Do(ctx, serviceapi.Request{Method: http.MethodGet, Path: "/v2/deployments", Out: &deployments}); err != nil {
		return "", err
	}

	_, err = c.App(ctx, id)
	refusal, refused := errors.AsType[*Error](err)
	// An unusual ID is valid only while its app exists.
	gone := refused && (refusal.Status == http.StatusNotFound || refusal.Status == http.StatusUnprocessableEntity)
	switch {
	case err == nil:
		return "", errors.New("the deletion was rolled back, or the app was defined again")
	case !gone:
		return "", err
	case slices.ContainsFunc(deployments, func(d Deployment) bool { return slices.Contains(d.AffectedApps, id) }):
		return "its instances have not ended", nil
	}
	return "", nil
}
