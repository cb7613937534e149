package console

import (
	"cmp"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/storage/history"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

type frameworksPage struct {
	Search, State string
	Frameworks    []frameworkRow
	Pager         pager
}

type frameworkRow struct {
	mastercore.Framework
	Badge badge
	Used  mastercore.Load
}

func (q *request) frameworkRow(f mastercore.Framework) frameworkRow {
	row := frameworkRow{f, badge{good, "Connected"}, q.snap.usage.Frameworks[f.ID]}
	row.Roles = f.Roles[:min(len(f.Roles), 5)]
	if f.Completed {
		row.Badge = badge{idle, "Completed"}
	} else if !f.Connected {
		row.Badge = badge{warn, "Disconnected"}
	}
	return row
}

func buildFrameworks(q *request) (any, error) {
	state, err := q.choice("state", "connected", "disconnected", "completed")
	if err != nil {
		return nil, err
	}
	p, words := &frameworksPage{Search: q.param("q"), State: state}, q.search()
	var live, completed []frameworkRow
	for f := range q.snap.view.Frameworks() {
		row := q.frameworkRow(f)
		switch {
		case state != "" && row.Badge.Text != capital(state):
		case !words.matches(append([]string{f.Name, string(f.ID), f.Principal}, f.Roles...)...) || !q.seesFramework(&f.Framework):
		case f.Completed:
			completed = append(completed, row)
		default:
			live = append(live, row)
		}
	}
	slices.Reverse(completed)
	p.Frameworks, p.Pager, err = paged(q, append(live, completed...))
	return p, err
}

type tasksPage struct {
	Search, State, Role string
	Since, Until        string
	Ages                []string // the choices for Since
	Framework           *frameworkRow
	FrameworkID         offer.FrameworkID // also set if Framework is not shown
	Filtered            bool

	Tasks   taskList // with an empty pager, since the number of ended tasks is not known
	Pager   pager    // whose Total is the number of tasks up to the end of this page if More is set
	More    bool
	Missing string // see missingNote
}

type taskList struct {
	Rows  []taskRow
	Pager pager
}

type taskRow struct {
	ID                      offer.TaskID
	Name, Link              string
	Framework               offer.FrameworkID
	FrameworkName, Hostname string
	Slave                   offer.SlaveID
	Role, Resources         string
	Badge                   badge
	Time                    time.Time
}

func buildTasks(q *request) (any, error) {
	state, err := q.choice("state", "active", "running", "unhealthy", "finished", "failed", "killed")
	if err != nil {
		return nil, err
	}
	p, words := &tasksPage{Search: q.param("q"), State: state, Role: q.param("role"), Since: q.param("since"), Until: q.param("until"),
		FrameworkID: offer.FrameworkID(q.param("framework")), Ages: []string{"1h", "24h", "7d"}}, q.search()
	p.Filtered = p.Search+state+p.Role+p.Since+p.Until != ""
	if p.Since != "" && !slices.Contains(p.Ages, p.Since) {
		p.Ages = append(p.Ages, p.Since)
	}
	query := history.Query{Framework: p.FrameworkID, Role: p.Role, Words: words, Hostname: q.hostname, Failed: state == "failed",
		State: map[string]offer.State{"finished": offer.Finished, "killed": offer.Killed}[state]}
	var errSince, errUntil error
	query.Since, errSince = q.moment("since")
	query.Until, errUntil = q.moment("until")
	page, errPage := q.pageNumber()
	if err := cmp.Or(errSince, errUntil, errPage); err != nil {
		return nil, err
	}
	// Active tasks come from the leader, and ended ones from the slaves.
	isFound := q.taskSearch(words)
	active := q.topTasks(p.FrameworkID, page*pageSize, func(t *mastercore.TaskBrief) bool {
		return !t.State.Terminal() && inState(t, state) && p.Since+p.Until == "" &&
			(p.Role == "" || t.Role == p.Role || resource.IsDescendant(t.Role, p.Role)) && isFound(t)
	})
	var ended history.Result
	if state == "" || query.Failed || query.State.Terminal() {
		query.Limit = min(max(page*pageSize-active.total, 1), history.MaxLimit)
		if ended, err = q.askHistory(query); err != nil {
			return nil, err
		}
	}
	if p.FrameworkID != "" {
		f, known := q.snap.view.Framework(p.FrameworkID)
		switch {
		case known && q.seesFramework(&f.Framework):
			p.Framework, q.title = new(q.frameworkRow(f)), f.Name
		case known && visibility.RunsForOthers(&f.Framework), len(ended.Records) > 0: // only the tasks, without the framework's figures
			p.Filtered = true
		default:
			return nil, failf(http.StatusNotFound, "The master knows no framework %.80q that you may see.", p.FrameworkID)
		}
	}
	p.More, p.Missing, p.Pager = ended.Next != nil, q.missingNote(ended.Missing), q.pager(page, active.total+len(ended.Records))
	if p.More && p.Pager.Next == "" && query.Limit < history.MaxLimit {
		p.Pager.Next = q.with("page", strconv.Itoa(page+1))
	}
	hits := active.sorted()
	for i := p.Pager.From - 1; i < p.Pager.To; i++ {
		if i < active.total {
			p.Tasks.Rows = append(p.Tasks.Rows, q.taskRow(new(q.snap.view.TaskAt(hits[i].ref))))
		} else {
			p.Tasks.Rows = append(p.Tasks.Rows, q.recordRow(&ended.Records[i-active.total]))
		}
	}
	return p, nil
}

// taskSearch returns a function that reports whether a task's row has all the words.
func (q *request) taskSearch(words search) func(*mastercore.TaskBrief) bool {
	frameworks := map[offer.FrameworkID]string{}
	return func(t *mastercore.TaskBrief) bool {
		if len(words) == 0 {
			return true
		}
		if _, known := frameworks[t.Framework]; !known {
			frameworks[t.Framework] = q.frameworkName(t.Framework)
		}
		return words.matches(t.Name, string(t.ID), t.Role, string(t.Slave), frameworks[t.Framework], q.hostname(t.Slave))
	}
}

// moment returns a parameter that is a time in UTC or an age. It is zero if the parameter is absent.
func (q *request) moment(name string) (time.Time, error) {
	t, err := history.ParseTime(q.param(name), q.now.UTC())
	if err != nil {
		return t, failf(http.StatusBadRequest, "The parameter %s is %.40q, and %v.", name, q.param(name), err)
	}
	return t, nil
}

// inState applies the filter by state to a task that has not ended.
func inState(t *mastercore.TaskBrief, filter string) bool {
	switch filter {
	case "running":
		return t.State == offer.Running
	case "unhealthy":
		return t.State == offer.Running && t.Unhealthy
	}
	return filter == "" || filter == "active"
}

// findTasks returns one page of the visible tasks that pass keep, by their latest status.
func (q *request) findTasks(keep func(*mastercore.TaskBrief) bool) (taskList, error) {
	page, err := q.pageNumber()
	if err != nil {
		return taskList{}, err
	}
	top := q.topTasks("", page*pageSize, keep)
	list := taskList{Pager: q.pager(page, top.total)}
	for _, h := range top.sorted()[list.Pager.From-1 : list.Pager.To] {
		t := q.snap.view.TaskAt(h.ref)
		list.Rows = append(list.Rows, q.taskRow(&t))
	}
	return list, nil
}

func (q *request) topTasks(framework offer.FrameworkID, wanted int, keep func(*mastercore.TaskBrief) bool) *topHits {
	top := &topHits{wanted: wanted}
	q.scanTasks(framework, keep, func(t *mastercore.TaskBrief) {
		h := hit{ref: t.Ref, at: math.MaxInt64} // without a status it has just been launched
		if !t.Time.IsZero() {
			h.at = t.Time.UnixNano()
		}
		top.add(h)
	})
	return top
}

func (q *request) taskRow(t *mastercore.Task) taskRow {
	return taskRow{ID: t.ID, Name: cmp.Or(t.Name, string(t.ID)), Link: link("task", "framework", t.Framework, "id", t.ID),
		Framework: t.Framework, FrameworkName: q.frameworkName(t.Framework), Slave: t.Slave, Hostname: q.hostname(t.Slave), Role: t.Role,
		Resources: amounts(history.Amounts(t.Resources)),
		Badge:     stateBadge(t.Latest, t.Status.Healthy != nil && !*t.Status.Healthy), Time: t.Status.Time}
}

// A hit is a task that a search has found.
type hit struct {
	ref uint32
	at  int64
}

func compareHits(a, b hit) int {
	if a.at != b.at {
		return cmp.Compare(b.at, a.at)
	}
	return cmp.Compare(b.ref, a.ref)
}

// topHits counts hits and keeps the first wanted ones in order, without holding or sorting them all.
type topHits struct {
	wanted, total int
	hits          []hit
	trimmed       bool // hits begins with wanted sorted ones
}

func (t *topHits) add(h hit) {
	t.total++
	if t.trimmed && compareHits(h, t.hits[t.wanted-1]) > 0 {
		return
	}
	if t.hits = append(t.hits, h); len(t.hits) >= 4*t.wanted {
		t.hits, t.trimmed = t.sorted(), true
	}
}

func (t *topHits) sorted() []hit {
	slices.SortFunc(t.hits, compareHits)
	return t.hits[:min(len(t.hits), t.wanted)]
}
