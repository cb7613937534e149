package marathon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/api/serviceapi"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/master/client"
)

// These errors say why [Client.Wait] has failed. Test for them with errors.Is.
var (
	// ErrRolledBack means that the app has returned to the definition from before the change, or to
	// the last one that was fully available, whether automatically or on request.
	ErrRolledBack = errors.New("it was rolled back")
	// ErrReplaced means that any other change has followed. It also stands for a rollback that cannot
	// be recognized: that of a creation or a deletion, or one whose versions are no longer kept.
	ErrReplaced = errors.New("it was replaced by another change")
)

// maxQueueInterval is the longest time between a Wait's reads of the launch queue. They become rarer
// than its polls, because the queue lists every app that waits.
const maxQueueInterval = 10 * time.Second

// Wait returns nil once a change has been deployed: all instances were available, or those of a deleted
// app have ended. It fails with [ErrRolledBack] or [ErrReplaced] if another change came before that, and
// with neither if the deployment was only cancelled. A deployment that cannot succeed lasts until ctx
// ends, unless the app sets UpgradeStrategy.RollbackAfterSeconds. The error then says why the app waits.
func (c *Client) Wait(ctx context.Context, change Change) error {
	id := change.AppID
	if id == "" {
		return errors.New("marathon: Wait needs the Change from a successful Put, Update, Scale, Restart or Delete")
	}
	poll := c.pollRollout
	if change.Deleted {
		poll = c.pollDeletion
	}

	backoff := retry.Backoff{First: 50 * time.Millisecond, Max: time.Second}
	began := time.Now()
	queueDue := began
	var progress, reasons string
	for {
		pending, err := poll(ctx, change)
		switch {
		case err != nil && ctx.Err() != nil && progress != "":
			return fmt.Errorf("marathon: deployment of %s: %s%s; the last poll did not finish: %w", id, progress, reasons, err)
		case err != nil:
			return fmt.Errorf("marathon: deployment of %s: %w", id, err)
		case pending == "":
			return nil
		}

		progress = pending
		if !change.Deleted && !time.Now().Before(queueDue) {
			if latest, err := c.whyQueued(ctx, id); err == nil {
				reasons = latest
			}
			queueDue = time.Now().Add(min(time.Since(began)/2, maxQueueInterval))
		}
		if !backoff.Wait(ctx) {
			return fmt.Errorf("marathon: deployment of %s: %s%s: %w", id, progress, reasons, context.Cause(ctx))
		}
	}
}

// whyQueued returns a clause that says why an app's instances are not launched, or "" if none waits.
func (c *Client) whyQueued(ctx context.Context, id string) (string, error) {
	var answer struct{ Queue []marathonapi.Queued }
	_, err := c.api.Do(ctx, serviceapi.Request{Method: http.MethodGet, Path: marathonapi.WithExtensions("/v2/queue"), Out: &answer})
	for _, item := range answer.Queue {
		switch {
		case item.App.ID != id:
		case item.Delay.TimeLeftSeconds > 0:
			return "; backing off after a failure", err
		case len(item.Why) > 0:
			return "; " + strings.Join(item.Why, "; "), err
		}
	}
	return "", err
}

// pollRollout says what is still pending. It goes by versions, because a repeated request changes
// nothing, and so does not name the deployment of the first.
func (c *Client) pollRollout(ctx context.Context, change Change) (pending string, err error) {
	app, err := c.App(ctx, change.AppID)
	if errors.Is(err, client.ErrNotFound) {
		return "", fmt.Errorf("%w: the app was deleted, or its creation was rolled back: %w", ErrReplaced, err)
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
		if err := c.pastOutcome(ctx, change); err != nil {
			return "", fmt.Errorf("%w%s", err, failure)
		}
	case len(app.Deployments) > 0 && len(app.Tasks) > app.Instances:
		return fmt.Sprintf("%d of %d old and new instances are available%s", app.TasksAvailable, len(app.Tasks), failure), nil
	case len(app.Deployments) > 0:
		return fmt.Sprintf("%d of %d instances are available%s", app.TasksAvailable, app.Instances, failure), nil
	case !app.VersionAvailable:
		return "", errors.New("it was cancelled before all instances were available" + failure)
	}
	return "", nil
}

// pastOutcome returns the result of Wait for a change whose app has a later version by now.
func (c *Client) pastOutcome(ctx context.Context, change Change) error {
	id := change.AppID
	var all, available struct{ Versions []spec.Time } // newest first
	if _, err := c.send(ctx, id, serviceapi.Request{Method: http.MethodGet, Path: "/versions", Out: &all}); err != nil {
		return err
	}
	if _, err := c.send(ctx, id, serviceapi.Request{Method: http.MethodGet, Path: "/versions?available=true", Out: &available}); err != nil {
		return err
	}

	notLater := func(v spec.Time) bool { return v <= change.Version }
	i := slices.IndexFunc(all.Versions, notLater)
	if i < 1 {
		return ErrReplaced
	}
	if slices.Contains(available.Versions, all.Versions[i]) {
		return nil
	}

	// The next version, the change's own, and then the possible targets of a rollback.
	versions := slices.Clone(all.Versions[i-1 : min(i+2, len(all.Versions))])
	if proven := slices.IndexFunc(available.Versions, notLater); proven >= 0 {
		versions = append(versions, available.Versions[proven])
	}
	defs := make([]*spec.App, len(versions))
	for n, version := range versions {
		defs[n] = new(spec.App)
		_, err := c.send(ctx, id, serviceapi.Request{Method: http.MethodGet, Path: "/versions/" + version.String(), Out: defs[n]})
		if errors.Is(err, client.ErrNotFound) { // it has just expired
			return ErrReplaced
		}
		if err != nil {
			return err
		}
	}

	next, own, targets := defs[0], defs[1], defs[2:]
	switch {
	case own.Instances == 0: // the list omits a configuration that was only available without instances
		return nil
	case slices.ContainsFunc(targets, func(target *spec.App) bool { return revertsTo(target, own, next) }):
		return ErrRolledBack
	}
	return ErrReplaced
}

// revertsTo reports whether next, which follows own, is a return to the earlier version target.
func revertsTo(target, own, next *spec.App) bool {
	// The rollback of a restart counts as a change of configuration too. A further restart does not.
	reconfigured := next.VersionInfo.LastConfigChangeAt != own.VersionInfo.LastConfigChangeAt
	scaledBack := next.Instances != own.Instances && next.Instances == target.Instances
	return next.SameConfig(target) && (reconfigured || scaledBack)
}

func (c *Client) pollDeletion(ctx context.Context, change Change) (pending string, err error) {
	var deployments []Deployment
	if _, err := c.api.Do(ctx, serviceapi.Request{Method: http.MethodGet, Path: "/v2/deployments", Out: &deployments}); err != nil {
		return "", err
	}

	_, err = c.App(ctx, change.AppID)
	// An unusual ID is valid only while its app exists.
	gone := hasStatus(err, http.StatusNotFound) || hasStatus(err, http.StatusUnprocessableEntity)
	switch {
	case err == nil:
		return "", fmt.Errorf("%w: the deletion was rolled back, or the app was defined again", ErrReplaced)
	case !gone:
		return "", err
	case slices.ContainsFunc(deployments, func(d Deployment) bool { return slices.Contains(d.AffectedApps, change.AppID) }):
		return "its instances have not ended", nil
	}
	return "", nil
}
