package launcher

import (
	"net/http"
	"time"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// qualifier returns a function that turns an ID or a name into the caller's own; see Config.PrivateIDs.
// It does not look at the jobs, so its result says nothing about those of others.
func (a *api) qualifier(r *http.Request, action access.Action) func(string) string {
	prefix := ""
	if a.l.cfg.PrivateIDs && !can(r, action, "") {
		terms, _ := access.TermsOf(r.Context()) // the checks that follow fail in the same way
		prefix = terms.JobPrefix()
	}
	return func(name string) string {
		if prefix == "" || name == "" || can(r, action, name) {
			return name
		}
		return prefix + name
	}
}

// qualifyRequest makes the IDs and names of a submission the caller's own.
func (a *api) qualifyRequest(r *http.Request, request *Request) error {
	if !a.l.cfg.PrivateIDs {
		return nil
	}
	own, visible := a.qualifier(r, access.WriteJob), a.qualifier(r, access.ViewJob)
	var ids []string
	qualifyAfter := func(lists ...[]string) {
		for _, after := range lists {
			for i, id := range after {
				after[i] = visible(id)
			}
		}
	}
	qualifyTask := func(t *Task) {
		t.Task.ID, t.Task.Name = offer.TaskID(own(string(t.Task.ID))), own(t.Task.Name)
		qualifyAfter(t.After, t.AfterAny, t.AfterFailure)
		ids = append(ids, string(t.Task.ID))
	}
	for i := range request.Tasks {
		qualifyTask(&request.Tasks[i])
	}
	for k := range request.Groups {
		g := &request.Groups[k]
		g.ID = own(g.ID)
		qualifyAfter(g.After, g.AfterAny, g.AfterFailure)
		ids = append(ids, g.ID)
		for i := range g.Tasks {
			qualifyTask(&g.Tasks[i])
		}
	}
	for _, id := range ids {
		if id != "" && !can(r, access.WriteJob, id) { // an empty one is refused as invalid
			return check(r, access.WriteJob, id)
		}
	}
	return nil
}

// query reads a request's query, with the caller's own names.
func (a *api) query(r *http.Request, action access.Action) (job.Query, error) {
	q, err := parseQuery(r.URL.RawQuery, time.Now())
	own := a.qualifier(r, action)
	q.Parent = own(q.Parent)
	for i, name := range q.Names {
		q.Names[i] = own(name)
	}
	return q, err
}
