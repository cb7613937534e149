package chronos

import (
	"net/http"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/internal/httpaccess"
	"github.com/meros-project/meros/offer/access"
)

// allow is access.Check with Chronos' form of error.
func (c *Chronos) allow(r *http.Request, a access.Action, o access.Object) error {
	o.Owner = c.relay.Principal()
	if err := access.Check(r.Context(), a, o); err != nil {
		return &Error{Status: httpaccess.Status(err), Message: err.Error()}
	}
	return nil
}

// allowRoute checks what a request's path alone decides. Lists are filtered, and new jobs are checked
// by allowJob.
func (c *Chronos) allowRoute(r *http.Request) error {
	name, task := r.PathValue("name"), r.PathValue("id")
	if task != "" { // the run of an async job reports for itself, and knows its own id
		if p, _ := access.PrincipalFrom(r.Context()); p.In(access.GroupTask) {
			return nil
		}
		name = task[strings.LastIndex(task, ":")+1:]
	}
	switch {
	case name == "" && task == "":
		return nil
	case httpaccess.Reads(r):
		return c.allow(r, access.ViewJob, access.Object{Name: name})
	}
	return c.allow(r, access.WriteJob, access.Object{Name: name})
}

// allowJob checks a definition. A parent cannot be deleted while it has children, so depending on a
// job counts as changing it.
func (c *Chronos) allowJob(r *http.Request, j *Job) error {
	for _, name := range append([]string{j.Name}, j.Parents...) {
		if err := c.allow(r, access.WriteJob, access.Object{Name: name}); err != nil {
			return err
		}
	}
	user := j.RunAsUser
	if user == c.cfg.User {
		user = ""
	}
	return c.allow(r, access.RunAs, access.Object{User: user})
}

func (c *Chronos) sees(r *http.Request, name string) bool {
	return access.Can(r.Context(), access.ViewJob, access.Object{Name: name, Owner: c.relay.Principal()})
}

func (c *Chronos) visibleJobs(r *http.Request) []Job {
	return slices.DeleteFunc(c.Jobs(), func(j Job) bool { return !c.sees(r, j.Name) })
}

func (c *Chronos) visibleSummaries(r *http.Request) []Summary {
	return slices.DeleteFunc(c.Summaries(), func(s Summary) bool { return !c.sees(r, s.Name) })
}
