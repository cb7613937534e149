package console

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// maxJSONShown is how many characters of a spec or a status a page shows.
const maxJSONShown = 32 << 10

// HasObjects reports whether the framework is a controller.
func (f frameworkRow) HasObjects() bool { return !f.Completed && f.ServesKind() }

// controller picks the one that the parameter framework names, or else one that a master serves, as
// jobsAPI does. Its ID is empty if there is neither.
func (q *request) controller() (s scheduler, err error) {
	id := offer.FrameworkID(q.param("framework"))
	for f := range q.snap.view.Frameworks() {
		if f.Completed || !f.ServesKind() || !q.seesFramework(&f.Framework) && !q.can(access.UseService, visibility.OfFramework(f.Framework)) {
			continue
		}
		if f.ID == id || id == "" && s.ID == "" && q.servedByMaster(&f) {
			s.remote, s.ID = q.apiOf(&f), f.ID
		}
		if len(s.Choices) < pageSize || f.ID == s.ID {
			s.Choices = append(s.Choices, f)
		}
	}
	slices.SortStableFunc(s.Choices, func(a, b mastercore.Framework) int { return cmp.Compare(a.Name, b.Name) })
	if id != "" && s.ID == "" {
		err = failf(http.StatusNotFound, "The master knows no controller with the framework ID %.40q that you may see.", id)
	}
	return s, err
}

type objectRow struct {
	kindapi.Object
	Troubles troubles `json:"-"`
}

// subject names the object as its problems do.
func (o objectRow) subject() string { return o.Kind + "/" + o.Name }

func (o objectRow) Badge() badge {
	if o.Troubles.urgent() && o.State() == kindapi.Reconciled {
		return o.Troubles.badge()
	}
	tones := map[string]string{kindapi.Failing: bad, kindapi.Reconciled: good}
	return badge{cmp.Or(tones[o.State()], busy), capital(o.State())}
}

type objectTask struct{ kindapi.Task }

func (t objectTask) Badge() badge {
	b := badge{busy, capital(clip(40, t.Condition()))}
	switch {
	case t.Ready:
		b.Tone = good
	case t.State == offer.Finished.String():
		b.Tone = idle
	case t.Ended:
		b.Tone = bad
	case t.Failures > 0 || t.State == offer.Unreachable.String():
		b.Tone = warn
	}
	return b
}

type objectsPage struct {
	scheduler
	Search   string
	Troubles troubles // that belong to no object of the list
	Objects  []objectRow
	Pager    pager
}

func buildObjects(q *request) (any, error) {
	q.title = "Objects"
	s, err := q.controller()
	p := &objectsPage{scheduler: s, Search: q.param("q")}
	if err != nil || s.ID == "" {
		return p, err
	}
	var list struct{ Objects []objectRow }
	if err := s.get("/v1/objects", &list); err != nil {
		p.Problem = failureOf(err).Message
	}

	words, problems := q.search(), s.problems()
	for i, o := range list.Objects {
		list.Objects[i].Troubles = problems.take(o.subject())
	}
	p.Troubles = problems.rest(words)
	found := slices.DeleteFunc(list.Objects, func(o objectRow) bool { return !words.matches(o.Name, o.Owner, o.State()) })
	p.Objects, p.Pager, err = paged(q, urgentFirst(found, func(o objectRow) troubles { return o.Troubles }))
	return p, err
}

type objectPage struct {
	ID           offer.FrameworkID
	Object       objectRow
	Troubles     troubles // the object's, and those of its controller
	Spec, Status string
	Tasks        []objectTask
	Pager        pager
}

func buildObject(q *request) (any, error) {
	s, err := q.controller()
	name := q.param("name")
	switch {
	case err != nil:
		return nil, err
	case s.ID == "":
		return nil, failf(http.StatusNotFound, "The parameter framework names no controller that you may see.")
	case strings.Trim(name, ".") == "":
		return nil, failf(http.StatusBadRequest, "The parameter name is %.40q (allowed: the name of an object).", name)
	}
	p := &objectPage{ID: s.ID}
	if err := s.get("/v1/objects/"+url.PathEscape(name), &p.Object); err != nil {
		return nil, err
	}
	q.title, p.Spec, p.Status = p.Object.subject(), indentJSON(p.Object.Spec), indentJSON(p.Object.Status)
	problems := s.problems()
	p.Object.Troubles = problems.take(p.Object.subject())
	p.Troubles = slices.Concat(problems.take(wholeFramework), p.Object.Troubles)
	for _, t := range p.Object.Tasks {
		p.Tasks = append(p.Tasks, objectTask{t})
	}
	p.Tasks, p.Pager, err = paged(q, p.Tasks)
	return p, err
}

// indentJSON leaves large values as they are: indenting deep ones multiplies their size.
func indentJSON(raw json.RawMessage) string {
	var out bytes.Buffer
	if len(raw) > maxJSONShown/8 || json.Indent(&out, raw, "", "  ") != nil {
		return clip(maxJSONShown, string(raw))
	}
	return clip(maxJSONShown, out.String())
}
