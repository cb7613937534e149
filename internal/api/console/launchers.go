package console

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// A jobsAPI is the durable launcher that a page shows, and the others that it could show. Without an
// ID none is chosen, and there is no client.
type jobsAPI struct {
	scheduler
	Launcher string // its name
	client   *jobclient.Client
}

// HasJobs reports whether the framework is a launcher with jobs to show.
func (f frameworkRow) HasJobs() bool { return servesJobs(&f.Framework) }

func servesJobs(f *mastercore.Framework) bool {
	return !f.Completed && f.WebURL != "" && jobclient.IsLauncher(f.Labels)
}

// jobsAPI picks the launcher that the parameter framework names. Without that parameter it picks the
// built-in one, or else one that a master serves. Any other has chosen its own address, so it gets a
// request in the reader's name only if the reader asks for it.
func (q *request) jobsAPI() (jobsAPI, error) {
	var a jobsAPI
	var chosen *mastercore.Framework
	id := offer.FrameworkID(q.param("framework"))
	builtIn, found := q.snap.view.Service(jobclient.BuiltIn)
	if found {
		a.Choices = append(a.Choices, builtIn)
		if id == "" || id == builtIn.ID {
			chosen = &builtIn
		}
	}
	for f := range q.snap.view.Frameworks() {
		if f.ID == builtIn.ID || !servesJobs(&f) {
			continue
		}
		if !q.seesFramework(&f.Framework) && !q.can(access.UseService, visibility.OfFramework(f.Framework)) {
			continue
		}
		if f.ID == id || id == "" && chosen == nil && q.servedByMaster(&f) {
			chosen = &f
		}
		if len(a.Choices) < maxSchedulers || chosen == &f {
			a.Choices = append(a.Choices, f)
		}
	}
	switch {
	case chosen != nil:
		a.connect(q, chosen)
	case id != "":
		return a, failf(http.StatusNotFound, "The master knows no launcher with the framework ID %.40q that you may see.", id)
	}
	return a, nil
}

// chosenJobsAPI is jobsAPI for the pages and actions that cannot do without a launcher.
func (q *request) chosenJobsAPI() (jobsAPI, error) {
	a, err := q.jobsAPI()
	if err == nil && a.ID == "" {
		err = failf(http.StatusNotFound, "The parameter framework names no launcher that you may see.")
	}
	return a, err
}

func (q *request) servedByMaster(f *mastercore.Framework) bool {
	return slices.ContainsFunc(q.s.members(q.Context()), func(m election.Member) bool {
		return f.WebURL == q.s.scheme()+"://"+m.Address+"/service/"+f.Name
	})
}

func (a *jobsAPI) connect(q *request, f *mastercore.Framework) {
	const stored = "It is down, or another instance is taking over. Its jobs are stored, and its tasks keep running."
	r := q.apiOf(f)
	r.name = "Launcher " + clip(80, f.Name)
	if !f.Connected {
		r.err = failf(http.StatusServiceUnavailable, "%s is not connected to the master. %s", r.name, stored)
	}
	a.remote, a.ID, a.Launcher = r, f.ID, f.Name
	a.client = jobclient.New(func(_ context.Context, method, path string, in, out any) error {
		err := r.call(method, path, in, out)
		if why, failed := errors.AsType[*failure](err); failed && why.Status == http.StatusBadGateway && r.err == nil {
			return failf(why.Status, "%s It may be down, or another instance may be taking over.", why.Message)
		}
		return err
	})
}
