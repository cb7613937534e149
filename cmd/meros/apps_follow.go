package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/master/client"
)

// deployFlags belong to the commands that start a deployment.
type deployFlags struct {
	force, detach bool
	timeout       time.Duration
}

func (f *deployFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.force, "force", false, "cancel deployments of the same apps that are in progress")
	cmd.Flags().BoolVarP(&f.detach, "detach", "d", false, "do not wait for the deployment")
	cmd.Flags().DurationVar(&f.timeout, "timeout", 0, "fail if the deployment has not ended after this long; it continues all the same; by default only if its instances keep failing")
}

// A rollout is one accepted request to Marathon, decoded from its answer.
type rollout struct {
	Version string // empty if the answer has none
	ids     []string
}

// outageLimit is how long Marathon may be unavailable during a deployment, as in a failover.
const outageLimit = time.Minute

// follow prints the progress of rollouts to standard error until all have ended.
func (f *deployFlags) follow(cmd *cobra.Command, api *restAPI, rollouts []rollout) error {
	if f.detach {
		return nil
	}
	ctx := cmd.Context()
	if f.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, f.timeout, fmt.Errorf("not finished after %v", f.timeout))
		defer cancel()
	}
	only := ""
	if len(rollouts) == 1 && len(rollouts[0].ids) == 1 {
		only = rollouts[0].ids[0]
	}
	p := newProgress(cmd.ErrOrStderr())
	p.patient = f.timeout > 0
	answered := time.Now()
	for pause := 50 * time.Millisecond; ; pause = min(pause*3/2, time.Second) {
		rows, err := listApps(ctx, api, only)
		refusal, refused := errors.AsType[*client.Error](err)
		switch {
		case err == nil:
			answered = time.Now()
			if done, err := p.update(answered, rows, rollouts); done || err != nil {
				return err
			}
		case refused && refusal.Status < 500 || time.Since(answered) > outageLimit:
			return fmt.Errorf("cannot follow the deployment, which continues: %w", err)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return fmt.Errorf("%w; the deployment continues, and meros apps shows it", context.Cause(ctx))
		}
	}
}

// progress prints a line about an app only when it differs from the last of its sort.
type progress struct {
	out     io.Writer
	said    map[string]string
	patient bool // failing instances do not end the wait
	stalls  map[string]*stall
	defined map[string]bool // the apps that were seen in the version that is followed
}

func newProgress(out io.Writer) *progress {
	return &progress{out: out, said: map[string]string{}, stalls: map[string]*stall{}, defined: map[string]bool{}}
}

// A deployment counts as failed when stallFailures of an app's instances have failed, and no more
// have become available for stallLimit, beyond the time that an automatic rollback may take.
const (
	stallFailures = 3
	stallLimit    = 30 * time.Second
)

// A stall is the time since an app's deployment last made progress.
type stall struct {
	since  time.Time
	best   int
	failed map[string]bool // tasks
}

// stalled reports whether the deployment of an app has failed. Failure is its last one, or nil.
func (p *progress) stalled(now time.Time, app *appRow, failure *appFailure) bool {
	s := p.stalls[app.ID]
	if s == nil || app.availableNew > s.best {
		s = &stall{now, app.availableNew, map[string]bool{}}
		p.stalls[app.ID] = s
	}
	if failure != nil && len(s.failed) < stallFailures {
		s.failed[failure.TaskID] = true
	}
	return !p.patient && len(s.failed) == stallFailures && now.Sub(s.since) >= stallLimit+app.rollbackAfter
}

func (p *progress) say(id, sort, text string) {
	if key := id + " " + sort; p.said[key] != text {
		p.said[key] = text
		printLine(p.out, "%s: %s", id, text)
	}
}

// update reports whether all rollouts have ended. It fails if one has been replaced, has been
// cancelled or has stalled.
func (p *progress) update(now time.Time, rows []appRow, rollouts []rollout) (done bool, err error) {
	done = true
	for _, r := range rollouts {
		for _, id := range r.ids {
			app := findRow(rows, id)
			var failure *appFailure
			if f := app.LastFailure; f != nil && r.Version != "" && f.Timestamp >= r.Version {
				failure = f
				p.say(id, "failure", fmt.Sprintf("%s failed: %s", f.TaskID, f.Message))
			}
			if r.Version != "" && app.Version > r.Version {
				return false, fmt.Errorf("%s: the deployment was rolled back, or replaced by another change, at %s", id, app.Version)
			}
			pending := slices.Contains(app.deployments, r.Version) || r.Version == "" && app.Deploying
			switch {
			case pending && p.stalled(now, app, failure):
				return false, fmt.Errorf("%s: the deployment has failed: its instances keep failing; Marathon keeps trying until you apply a fix with --force or run meros apps rollback", id)
			case app.Version == "" && p.defined[id]:
				return false, fmt.Errorf("%s: the deployment was cancelled, and the app removed", id)
			case !pending && app.Version == r.Version && app.proven != nil && !*app.proven:
				return false, fmt.Errorf("%s: the deployment was cancelled before all instances were available", id)
			}
			p.defined[id] = app.Version != "" && app.Version == r.Version
			done = done && !pending
			p.say(id, "count", describeProgress(app, pending))
			if pending && len(app.Waiting) > 0 {
				p.say(id, "waiting", app.status())
			}
		}
	}
	return done, nil
}

func describeProgress(app *appRow, pending bool) string {
	switch {
	case app.Version == "" && pending:
		return "stopping its instances"
	case app.Version == "":
		return "deleted"
	}
	parts := []string{fmt.Sprintf("%d of %d running", app.Running-app.Outdated, app.Instances)}
	if app.Outdated > 0 {
		parts = append(parts, fmt.Sprintf("%d to be replaced", app.Outdated))
	}
	if app.Healthy != nil {
		parts = append(parts, fmt.Sprintf("%d healthy", *app.Healthy))
	}
	if pending && app.Available != nil {
		parts = append(parts, fmt.Sprintf("%d available", app.availableNew))
	}
	if !pending {
		return "done, " + strings.Join(parts, ", ")
	}
	return strings.Join(parts, ", ")
}
