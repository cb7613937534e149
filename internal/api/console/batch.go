package console

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher/job"
)

const (
	// maxNameBytes bounds the names in one request to a launcher, whose headers may have 32 KiB.
	maxNameBytes = 24 << 10
	// shownNames and shownPeriodics bound the lists beside the jobs.
	shownNames, shownPeriodics = 12, 12
	// maxTrail is how many earlier pages the link "Previous" can go back through.
	maxTrail = 20
)

// A selection is the jobs that the parameters q, name, state, since, parent and nested select. A page
// and its bulk actions read it from the same parameters.
type selection struct {
	Search, Name, Since string
	State               job.State
	Nested              bool // members and children have rows of their own
	Cut                 bool // the search matches more names than fit a request; the rest are left out

	words  search      // of Search, without its labels
	params url.Values  // that select it again
	filter job.Filter  // without states
	counts []job.Count // of the visible names that the search matches, whatever Name is
}

var ages = map[string]time.Duration{"1h": time.Hour, "24h": 24 * time.Hour, "7d": 7 * 24 * time.Hour}

func (q *request) jobState() (job.State, error) {
	var names []string
	for _, s := range job.States() {
		names = append(names, string(s))
	}
	name, err := q.choice("state", names...)
	return job.State(name), err
}

// selection reads the parameters. The caller counts the jobs next.
func (q *request) selection() (*selection, error) {
	state, errState := q.jobState()
	since, errSince := q.choice("since", "1h", "24h", "7d")
	nested, errNested := q.choice("nested", "true")
	s := &selection{Search: q.param("q"), Name: q.query.Get("name"), Since: since, State: state, Nested: nested != "", params: url.Values{}}
	for _, name := range []string{"q", "name", "state", "since", "parent", "nested"} {
		if value := q.query.Get(name); value != "" {
			s.params.Set(name, value)
		}
	}
	s.filter.Parent = q.query.Get("parent")
	s.filter.TopLevel = s.filter.Parent == "" && !s.Nested
	if since != "" {
		s.filter.Since = q.now.Add(-ages[since])
	}
	return s, cmp.Or(errState, errSince, errNested)
}

// count finds the names that the search matches.
func (s *selection) count(a jobsAPI) error {
	s.params.Set("framework", string(a.ID))
	if err := s.readSearch(a); err != nil {
		return err
	}

	counts, err := a.client.Count(a.q.Context(), s.filter)
	if err != nil {
		return err
	}
	s.counts = slices.DeleteFunc(counts, func(c job.Count) bool { return !s.words.matches(c.Name) || !a.q.seesJob(c.Name) })
	if len(s.counts) == 0 && s.Search != "" && s.filter.TopLevel { // some functions are only called as children
		s.filter.TopLevel, s.Nested = false, true
		return s.count(a)
	}
	if len(s.words) > 0 && s.Name == "" {
		n := namesThatFit(s.counts)
		s.Cut = n < len(s.counts)
		s.counts = s.counts[:n]
	}
	if len(s.words) > 0 || s.Name != "" {
		for _, c := range s.selected() {
			s.filter.Names = append(s.filter.Names, c.Name)
		}
	}
	return nil
}

// namesThatFit returns how many of the first names one request to a launcher can carry.
func namesThatFit(counts []job.Count) int {
	room := maxNameBytes
	for i, c := range counts {
		room -= len("&name=") + len(url.QueryEscape(c.Name))
		if room < 0 {
			return i
		}
	}
	return len(counts)
}

func (s *selection) selected() []job.Count {
	return slices.DeleteFunc(slices.Clone(s.counts), func(c job.Count) bool { return s.Name != "" && c.Name != s.Name })
}

// tally counts the selected jobs whose name passes keep, in all states.
func (s *selection) tally(keep func(name string) bool) tally {
	sum := tally{}
	for _, c := range s.selected() {
		if keep(c.Name) {
			for state, n := range c.States {
				sum[state] += n
			}
		}
	}
	return sum
}

// link returns the address of a page or an action for this selection, with pairs of parameters
// changed. An empty value removes one.
func (s *selection) link(page string, pairs ...string) string {
	params := maps.Clone(s.params)
	for pair := range slices.Chunk(pairs, 2) {
		params.Del(pair[0])
		if pair[1] != "" {
			params.Set(pair[0], pair[1])
		}
	}
	return page + "?" + params.Encode()
}

// A jobList is one page of a selection.
type jobList struct {
	Total      int
	Rows       []batchRow
	Buttons    []button
	Prev, Next string
}

func (a jobsAPI) list(s *selection) (jobList, error) {
	q := a.q
	all := s.tally(q.seesJob)
	list := jobList{Total: all.Total(), Buttons: s.buttons(q)}
	trail := q.query["cursor"]
	query := job.Query{Filter: s.filter, Limit: pageSize, OldestFirst: s.filter.Parent != ""}
	if s.State != "" {
		query.States, list.Total = []job.State{s.State}, all[s.State]
	}
	if list.Total == 0 { // which also keeps a search without names from listing every job
		return list, nil
	}
	if len(trail) > 0 {
		query.Cursor, list.Prev = trail[len(trail)-1], q.withCursors(trail[:len(trail)-1])
	}
	page, err := a.client.List(q.Context(), query)
	for _, j := range page.Jobs[:min(len(page.Jobs), pageSize)] {
		if q.seesJob(j.Name) {
			list.Rows = append(list.Rows, a.row(j))
		}
	}
	if page.Next != "" {
		list.Next = q.withCursors(append(slices.Clone(trail[max(len(trail)-maxTrail, 0):]), page.Next))
	}
	return list, err
}

// withCursors returns the address of this page with the cursors that lead to it. A launcher's cursor
// goes one way only, so the address keeps the earlier ones.
func (q *request) withCursors(trail []string) string {
	query := q.URL.Query()
	query["cursor"] = trail
	return strings.TrimPrefix(q.URL.Path, "/ui/") + "?" + query.Encode()
}

type batchPage struct {
	jobsAPI
	*selection
	Found         *batchRow // the job whose ID is the search
	List          jobList
	States        []stateTile
	Names         []nameRow
	MoreNames     int
	Periodics     []periodicRow
	MorePeriodics int
	// AllNames is the address without the parameter name, and OtherDepth that with nested switched.
	AllNames, OtherDepth string
	Kept                 map[string]string // the parameters that the form has no field for
	Filtered             bool
}

type stateTile struct {
	Badge   badge
	Count   int
	Nested  int // members and children that Count leaves out
	Link    string
	Current bool
}

type nameRow struct {
	Name, Link string
	Paused     bool
	Tally      tally
	Parked     int
	Versions   map[int]int
}

type periodicRow struct {
	job.PeriodicSpec
	Link, Words string
	Buttons     []button
}

func buildBatch(q *request) (any, error) {
	s, errSelection := q.selection()
	a, err := q.jobsAPI()
	p := &batchPage{jobsAPI: a, selection: s}
	if err := cmp.Or(errSelection, err); err != nil || a.ID == "" {
		return p, err
	}
	p.Filtered, p.Kept = len(s.params) > 0, map[string]string{}
	for name := range s.params {
		if name != "q" && name != "since" {
			p.Kept[name] = s.params.Get(name)
		}
	}
	if err := p.fill(); err != nil {
		p.Problem = failureOf(err).Message
	}
	return p, nil
}

func (p *batchPage) fill() (err error) {
	s, a := p.selection, p.jobsAPI
	if err := s.count(a); err != nil {
		return err
	}
	if p.List, err = a.list(s); err != nil {
		return err
	}
	if err := p.addStates(); err != nil {
		return err
	}
	p.addNames()
	p.AllNames, p.OtherDepth = s.link("batch", "name", ""), s.link("batch", "nested", "true")
	if s.params.Has("nested") {
		p.OtherDepth = s.link("batch", "nested", "")
	} else if s.Nested { // the search has no other match
		p.OtherDepth = ""
	}
	if isJobID(s.Search) {
		j, err := a.client.Get(a.q.Context(), s.Search) // a tenant's job has a prefix in j.ID
		listed := slices.ContainsFunc(p.List.Rows, func(r batchRow) bool { return r.ID == j.ID })
		if err == nil && !listed && a.q.seesJob(j.Name) {
			p.Found = new(a.row(j))
		} else if err != nil && failureOf(err).Status >= http.StatusInternalServerError {
			return err
		}
	}
	return p.addPeriodics()
}

// addStates counts the selected jobs by state. Members and children are counted apart, or the tiles
// would say that nothing waits beside an array whose members do.
func (p *batchPage) addStates() error {
	listed := p.tally(p.q.seesJob)
	withNested := listed
	if p.filter.TopLevel && listed.Total() > 0 {
		deep := *p.selection
		deep.filter.TopLevel = false
		counts, err := p.client.Count(p.q.Context(), deep.filter)
		if err != nil {
			return err
		}
		deep.counts = counts
		withNested = deep.tally(p.q.seesJob)
	}

	add := func(b badge, state job.State, shown, all int) {
		tile := stateTile{Badge: b, Count: shown, Nested: max(all-shown, 0), Current: p.State == state}
		tile.Link = p.link("batch", "state", string(state))
		if tile.Count == 0 && tile.Nested > 0 {
			tile.Link = p.link("batch", "state", string(state), "nested", "true")
		}
		p.States = append(p.States, tile)
	}
	add(badge{Text: "All"}, "", listed.Total(), withNested.Total())
	for _, state := range job.States() {
		add(jobBadge(state), state, listed[state], withNested[state])
	}
	return nil
}

// addNames lists the names with the most jobs, in the order of the alphabet, so that rows stay in place.
func (p *batchPage) addNames() {
	for _, c := range p.counts {
		p.Names = append(p.Names, nameRow{Name: c.Name, Paused: c.Paused, Tally: c.States, Parked: c.Parked, Versions: c.Versions})
	}
	if len(p.Names) > shownNames {
		slices.SortStableFunc(p.Names, func(a, b nameRow) int { return cmp.Compare(b.Tally.Total(), a.Tally.Total()) })
		p.Names, p.MoreNames = p.Names[:shownNames], len(p.Names)-shownNames
		slices.SortFunc(p.Names, func(a, b nameRow) int { return cmp.Compare(a.Name, b.Name) })
	}
	for i := range p.Names {
		p.Names[i].Link = p.link("batch", "name", p.Names[i].Name)
	}
}

func (p *batchPage) addPeriodics() error {
	all, err := p.client.Periodics(p.q.Context())
	words := p.q.search()
	slices.SortStableFunc(all, troubledFirst)
	for _, spec := range all {
		if !p.q.seesJob(spec.JobName) || !words.matches(spec.Name, spec.JobName, "periodic="+spec.Name) {
			continue
		}
		if len(p.Periodics) == shownPeriodics {
			p.MorePeriodics++
			continue
		}
		row := periodicRow{spec, link("batch", "framework", p.ID, "q", labelSearch("periodic", spec.Name)), scheduleWords(spec.Cron, spec.Zone),
			p.scheduleButtons(&spec)}
		if spec.Cron == "" {
			row.Words = capital(every(periodOf(time.Duration(spec.Every))))
		}
		p.Periodics = append(p.Periodics, row)
	}
	return err
}
