package work

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

// An Item is an app, a pod, a Chronos job, an object, or what a launcher stores.
type Item struct {
	Kind  string `json:"kind"` // app, pod, job, object, batch, schedule or pause
	Name  string `json:"name"` // of an object, KIND/NAME
	State string `json:"state"`

	// Role is empty for the framework's default role, and where the list does not tell.
	Role string `json:"-"`
	// These fields are for a launcher's items.
	Launcher, JobName string `json:"-"`

	scheduler scheduler // set by Definitions
}

// Describe returns the item's kind and name, and its scheduler unless that has the default name.
func (i Item) Describe() string { return i.scheduler.qualify(i.Kind + " " + i.Name) }

// A Catalog lists the work that is defined in a cluster.
type Catalog struct {
	cmd     *cobra.Command
	session *restSession
}

// CatalogCommand is cmdutil.ClientCommand for a command that needs a Catalog.
func CatalogCommand(use, short string, run func(*cobra.Command, *client.Client, Catalog, []string) error) *cobra.Command {
	return restCommand(use, short, []string{marathonName, chronosName}, func(cmd *cobra.Command, s *restSession, args []string) error {
		s.addresses[controllerFlag] = new("")
		return run(cmd, s.master, Catalog{cmd, s}, args)
	})
}

// Items returns all that the caller may see outside launchers. It fails if a registered framework does
// not answer, other than a tenant's own controller.
func (c Catalog) Items() ([]Item, error) {
	items, failures := c.session.definedWork(c.cmd, 0)
	return items, errors.Join(failures...)
}

// Definitions returns the apps, the pods and the jobs of every Marathon and Chronos with their roles, and
// the objects of some kinds. It leaves out a further scheduler if private is true of its roles, and
// fails if any other registered framework does not answer.
func (c Catalog) Definitions(kinds []string, private func(roles []string) bool) (items []Item, err error) {
	ctx := c.cmd.Context()
	schedulers, err := c.session.schedulers(ctx, private)
	failures := []error{err}
	for _, which := range schedulers {
		found, err := c.session.definitionsOf(ctx, which)
		for _, item := range found {
			item.scheduler = which
			items = append(items, item)
		}
		failures = append(failures, unlessAbsent(which.title(), err))
	}

	for _, kind := range kinds {
		objects, err := c.session.objectsOf(ctx, kind)
		items = append(items, objects...)
		if !errors.Is(err, errNoKind) {
			failures = append(failures, unlessAbsent("the controller of "+kind, err))
		}
	}
	return items, errors.Join(failures...)
}

func (s *restSession) definitionsOf(ctx context.Context, which scheduler) (items []Item, err error) {
	api, err := s.findScheduler(ctx, which)
	if err != nil {
		return nil, err
	}
	if which.kind == marathonName {
		return appItemsOf(ctx, api)
	}

	jobs, err := listJobs(ctx, api)
	for _, j := range jobs {
		items = append(items, Item{Kind: kindJob, Name: j.Name, Role: j.Role})
	}
	return items, err
}

// unlessAbsent names the framework in an error. One that the cluster does not have is no failure.
func unlessAbsent(whom string, err error) error {
	missing, isMissing := errors.AsType[notRunning](err)
	if err == nil || isMissing && !missing.away {
		return nil
	}
	return fmt.Errorf("cannot ask %s: %w", whom, err)
}

// Kinds returns the names of the controllers' frameworks.
func (c Catalog) Kinds() ([]string, error) { return c.session.kinds(c.cmd.Context()) }

// ItemsOf returns the work that one framework defines, of batch jobs only the newest. It returns none
// for a framework that does not say so promptly.
func ItemsOf(cmd *cobra.Command, master *client.Client, f client.Framework, batchLimit int) (items []Item) {
	s := sideSession(cmd, master)
	defer s.close()
	ctx, cancel := context.WithTimeout(cmd.Context(), 5*time.Second)
	defer cancel()

	switch kinds, _ := s.kinds(ctx); {
	case !f.Connected: // its name may lead to another framework
	case f.Name == marathonName:
		items, _ = s.appItems(ctx)
	case f.Name == chronosName:
		items, _ = s.jobItems(ctx)
	case f.Name == jobclient.BuiltIn:
		items, _ = s.batchItems(ctx, batchLimit, cmd.ErrOrStderr())
	case slices.Contains(kinds, f.Name):
		items, _ = s.objectsOf(ctx, f.Name)
	}
	return items
}

// definedWork asks Marathon, Chronos, the masters' launcher and the controllers. One that the cluster
// does not have is no failure. A batchLimit of 0 leaves the launcher out.
func (s *restSession) definedWork(cmd *cobra.Command, batchLimit int) (items []Item, failures []error) {
	ctx := cmd.Context()
	kinds, err := s.kinds(ctx)
	if err != nil {
		return nil, []error{err}
	}
	ask := func(whom string, list func(context.Context) ([]Item, error)) {
		found, err := list(ctx)
		items = append(items, found...)
		if err := unlessAbsent(whom, err); err != nil {
			failures = append(failures, err)
		}
	}
	ask("Marathon", s.appItems)
	ask("Chronos", s.jobItems)
	if batchLimit > 0 {
		ask("the launcher of batch jobs", func(ctx context.Context) ([]Item, error) { return s.batchItems(ctx, batchLimit, cmd.ErrOrStderr()) })
	}
	for _, kind := range kinds {
		ask("the controller of "+kind, func(ctx context.Context) ([]Item, error) { return Catalog{cmd, s}.objectsOrWarning(ctx, kind) })
	}
	ask("the controllers", func(ctx context.Context) ([]Item, error) { return s.tenantObjects(ctx, kinds) })
	return items, failures
}

// tenantObjects lists the objects of the kinds that the caller's rules name, and whose frameworks are
// not visible to it. A rule may name a kind that nothing serves.
func (s *restSession) tenantObjects(ctx context.Context, visible []string) (items []Item, err error) {
	var me struct{ Kinds []string }
	if err := s.master.Do(ctx, http.MethodGet, "/access/whoami", nil, &me); err != nil {
		return nil, err
	}
	for _, kind := range me.Kinds {
		if slices.Contains(visible, kind) {
			continue
		}
		found, failure := s.objectsOf(ctx, kind)
		items = append(items, found...)
		if !errors.Is(failure, errNoKind) {
			err = errors.Join(err, failure)
		}
	}
	return items, err
}

func (s *restSession) appItems(ctx context.Context) ([]Item, error) {
	api, err := s.find(ctx, marathonName)
	if err != nil {
		return nil, err
	}
	return appItemsOf(ctx, api)
}

func appItemsOf(ctx context.Context, api *restAPI) (items []Item, err error) {
	apps, err := api.marathon().Statuses(ctx, "")
	for _, a := range apps {
		items = append(items, Item{Kind: a.Kind, Name: a.ID, State: a.Summary(), Role: a.Role})
	}
	return items, err
}

func (s *restSession) jobItems(ctx context.Context) (items []Item, err error) {
	var known inventory
	err = s.askChronos(ctx, &known, "")
	for _, j := range known.jobs {
		items = append(items, Item{Kind: kindJob, Name: j.Name, State: j.State})
	}
	return items, err
}

func (s *restSession) batchItems(ctx context.Context, limit int, notices io.Writer) (items []Item, err error) {
	api, err := s.connect(ctx, jobclient.BuiltIn, "launcher", "")
	if err != nil {
		return nil, err
	}
	jobs, err := newestBatchJobs(ctx, jobclient.New(api.do), limit, notices)
	for _, j := range jobs {
		items = append(items, Item{Kind: kindBatch, Name: j.ID, State: string(j.State)})
	}
	return items, err
}

func newestBatchJobs(ctx context.Context, jobs *jobclient.Client, limit int, notices io.Writer) ([]job.Job, error) {
	found, more, err := jobs.Collect(ctx, job.Query{Filter: job.Filter{TopLevel: true}}, limit)
	if more {
		cmdutil.PrintNotice(notices, "only the newest %d batch jobs are listed; meros batch --limit 0 lists all", len(found))
	}
	return found, err
}

func (s *restSession) objectsOf(ctx context.Context, kind string) (items []Item, err error) {
	api, err := s.findKind(ctx, kind)
	if err != nil {
		return nil, err
	}
	objects, err := listObjects(ctx, api, kind, nil)
	for _, o := range objects {
		items = append(items, Item{Kind: kindObject, Name: kind + "/" + o.Name, State: o.State()})
	}
	return items, err
}
