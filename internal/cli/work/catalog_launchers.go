package work

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/offer/resource"
)

// Launchers returns the names of the registered launchers, connected or not. It leaves out a program's
// launcher if private is true of its roles.
func (c Catalog) Launchers(private func(roles []string) bool) (names []string, err error) {
	var answer struct {
		Frameworks []struct {
			Name   string
			Roles  []string
			Labels []resource.Label
		}
	}
	err = c.session.master.Do(c.cmd.Context(), http.MethodGet, "/frameworks", nil, &answer)
	for _, f := range answer.Frameworks {
		if f.Name == jobclient.BuiltIn || jobclient.IsLauncher(f.Labels) && !private(f.Roles) {
			names = append(names, f.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

// Schedules returns the schedules of some launchers.
func (c Catalog) Schedules(launchers []string) ([]Item, error) {
	return c.askLaunchers(launchers, scheduleItems)
}

// BatchJobs returns the top-level jobs of some launchers, also those that have ended.
func (c Catalog) BatchJobs(launchers []string) ([]Item, error) {
	return c.askLaunchers(launchers, queuedItems)
}

// Queued returns the schedules, the paused names and the top-level jobs of some launchers.
func (c Catalog) Queued(launchers []string) ([]Item, error) {
	return c.askLaunchers(launchers, scheduleItems, pauseItems, queuedItems)
}

type launcherList func(context.Context, *jobclient.Client) ([]Item, error)

func (c Catalog) askLaunchers(names []string, lists ...launcherList) (items []Item, err error) {
	for _, name := range names {
		found, err := c.askLauncher(name, lists)
		if err != nil {
			return nil, fmt.Errorf("cannot ask the launcher %s: %w", name, err)
		}
		items = append(items, found...)
	}
	return items, nil
}

func (c Catalog) askLauncher(name string, lists []launcherList) (items []Item, err error) {
	ctx := c.cmd.Context()
	api, err := c.session.connect(ctx, url.PathEscape(name), "launcher", "")
	if missing, is := errors.AsType[notRunning](err); is && !missing.away { // it has no address for tenants either
		return nil, nil
	} else if err != nil {
		return nil, err
	}

	for _, list := range lists {
		found, err := list(ctx, jobclient.New(api.do))
		if err != nil {
			return nil, err
		}
		for _, item := range found {
			item.Launcher = name
			items = append(items, item)
		}
	}
	return items, nil
}

func scheduleItems(ctx context.Context, launcher *jobclient.Client) (items []Item, err error) {
	schedules, err := launcher.Periodics(ctx)
	for _, s := range schedules {
		items = append(items, Item{Kind: "schedule", Name: s.Name, JobName: s.JobName, Role: s.Role})
	}
	return items, err
}

func pauseItems(ctx context.Context, launcher *jobclient.Client) (items []Item, err error) {
	counts, err := launcher.Count(ctx, job.Filter{})
	for _, c := range counts {
		if c.Paused {
			items = append(items, Item{Kind: "pause", Name: c.Name, JobName: c.Name})
		}
	}
	return items, err
}

func queuedItems(ctx context.Context, launcher *jobclient.Client) (items []Item, err error) {
	jobs, _, err := launcher.Collect(ctx, job.Query{Filter: job.Filter{TopLevel: true}}, 0)
	for _, j := range jobs {
		items = append(items, Item{Kind: kindBatch, Name: j.ID, JobName: j.Name, Role: j.Role})
	}
	return items, err
}
