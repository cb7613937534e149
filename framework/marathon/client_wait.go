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
func (c *Client) Wait(ctx context.Context, change Change) error {
	id := change.AppID
	if id == "" {
		return errors.New("marathon: Wait needs the Change from a successful Put, Scale, Restart or Delete")
	}
	poll := c.pollRollout
	if change.Deleted {
		poll = c.pollDeletion
	}

	backoff := retry.Backoff{First: 50 * time.Millisecond, Max: time.Second}
	for {
		pending, err := poll(ctx, change)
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
func (c *Client) pollRollout(ctx context.Context, change Change) (pending string, err error) {
	app, err := c.App(ctx, change.AppID)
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
		if succeeded, err := c.wasAvailable(ctx, change.AppID, change.Version); succeeded || err != nil {
			return "", err
		}
		return "", errors.New("it was rolled back, or replaced by another change" + failure)
	case len(app.Deployments) > 0 && len(app.Tasks) > app.Instances:
		return fmt.Sprintf("%d of %d old and new instances are available%s", app.TasksAvailable, len(app.Tasks), failure), nil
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
	if err != nil || i < 0 {
		return false, err
	}
	if slices.Contains(available.Versions, all.Versions[i]) {
		return true, nil
	}

	// That list omits a configuration that has only been available without instances.
	var def struct{ Instances int }
	_, err = c.send(ctx, id, serviceapi.Request{Method: http.MethodGet, Path: "/versions/" + all.Versions[i].String(), Out: &def})
	return err == nil && def.Instances == 0, err
}

func (c *Client) pollDeletion(ctx context.Context, change Change) (pending string, err error) {
	var deployments []Deployment
	if _, err := c.api.Do(ctx, serviceapi.Request{Method: http.MethodGet, Path: "/v2/deployments", Out: &deployments}); err != nil {
		return "", err
	}

	_, err = c.App(ctx, change.AppID)
	refusal, refused := errors.AsType[*Error](err)
	// An unusual ID is valid only while its app exists.
	gone := refused && (refusal.Status == http.StatusNotFound || refusal.Status == http.StatusUnprocessableEntity)
	switch {
	case err == nil:
		return "", errors.New("the deletion was rolled back, or the app was defined again")
	case !gone:
		return "", err
	case slices.ContainsFunc(deployments, func(d Deployment) bool { return slices.Contains(d.AffectedApps, change.AppID) }):
		return "its instances have not ended", nil
	}
	return "", nil
}
