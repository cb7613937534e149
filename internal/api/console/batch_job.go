package console

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

const (
	// maxAncestors and maxDependencies bound the related jobs that one page asks the launcher for.
	maxAncestors, maxDependencies = 5, 10
	// shownData is how many characters of an input or a result are shown.
	shownData = 16 << 10
	// maxIndented is the deepest JSON that is indented. The cost grows with the square of the depth.
	maxIndented = 16
)

type batchJobPage struct {
	jobsAPI
	Job              batchRow
	Ancestors        []batchRow // the outermost first
	Dependencies     []batchRow
	MoreDependencies int
	Attempts         []attemptRow     // the latest first
	Ranks            []jobclient.Task // the first tasks of a gang's latest attempt
	Data             []dataCard
	Files            []storedRow
	MoreFiles        int
	Children         jobList
	ChildStates      []stateTile
	Unlisted         int // children that are counted, but have no record that the reader may see
}

type attemptRow struct {
	job.Attempt
	Badge badge
	Took  string
}

type dataCard struct{ ID, Title, Text, Note string }

func buildBatchJob(q *request) (any, error) {
	state, err := q.jobState()
	if err != nil {
		return nil, err
	}
	a, j, err := q.batchJob(access.ViewJob)
	if err != nil {
		return nil, err
	}
	q.title, j.Command = j.ID, jobclient.ShortCommand(j.Command)
	p := &batchJobPage{jobsAPI: a, Job: a.row(j), MoreDependencies: max(len(j.After)-maxDependencies, 0)}
	for id := j.Parent; id != "" && len(p.Ancestors) < maxAncestors; id = p.Ancestors[0].Parent {
		p.Ancestors = slices.Insert(p.Ancestors, 0, a.relative(id))
	}
	for _, id := range j.After[:len(j.After)-p.MoreDependencies] {
		p.Dependencies = append(p.Dependencies, a.relative(id))
	}
	for _, attempt := range slices.Backward(j.History) {
		p.Attempts = append(p.Attempts, attemptRow{attempt, attemptBadge(attempt.State), took(attempt.Started, attempt.Ended)})
	}
	if len(j.Members) > 0 && j.Array == nil {
		ranks, _ := a.client.Tasks(q.Context(), j, 0) // it asks, and so can fail, only for an array
		p.Ranks = capped(ranks)
	}
	p.addFiles(q.s, q.Request, j.Outputs)
	p.addFiles(q.s, q.Request, j.Logs)
	p.addData("Stack", []byte(j.Stack))
	p.addData("Input", j.Input)
	p.addData("Result", j.Result)
	p.addData("Checkpoint", j.Checkpoint)
	if err := p.addChildren(state); err != nil {
		p.Problem = failureOf(err).Message
	}
	return p, nil
}

// relative returns a parent or a dependency. One that has expired or is hidden has only its ID.
func (a jobsAPI) relative(id string) batchRow {
	if isJobID(id) {
		if j, err := a.client.Get(a.q.Context(), id); err == nil && a.q.seesJob(j.Name) {
			return a.row(j)
		}
	}
	return batchRow{Job: job.Job{ID: id}}
}

func (p *batchJobPage) addChildren(state job.State) (err error) {
	family := p.Job.Family()
	if family.Total() == 0 {
		return nil
	}
	p.ChildStates = []stateTile{{Badge: badge{Text: "All"}, Count: family.Total(), Link: p.Job.Link, Current: state == ""}}
	for _, s := range job.States() {
		if family[s] > 0 || s == state {
			tile := stateTile{Badge: jobBadge(s), Count: family[s], Link: p.Job.Link + "&state=" + string(s), Current: s == state}
			p.ChildStates = append(p.ChildStates, tile)
		}
	}
	s := &selection{State: state, filter: job.Filter{Parent: p.Job.ID}, params: url.Values{"parent": {p.Job.ID}}}
	if state != "" {
		s.params.Set("state", string(state))
	}
	if err = s.count(p.jobsAPI); err == nil {
		p.Children, err = p.list(s)
	}
	counted := family.Total()
	if state != "" {
		counted = family[state]
	}
	if err == nil && (state == "" || state == job.Succeeded || state == job.Waiting || state == job.Cancelled) {
		p.Unlisted = max(counted-p.Children.Total, 0)
	}
	return err
}

func (p *batchJobPage) addData(title string, data []byte) {
	if len(data) == 0 {
		return
	}
	card := dataCard{ID: strings.ToLower(title), Title: title, Note: size(int64(len(data)))}
	if !utf8.Valid(data) || bytes.IndexByte(data, 0) >= 0 {
		card.Text, card.Note = fmt.Sprintf("% x", data[:min(len(data), 256)]), card.Note+" of binary data"
		if len(data) > 256 {
			card.Text += " …"
		}
	} else {
		whole := readableJSON(data)
		if card.Text = clip(shownData, whole); card.Text != whole {
			card.Note = "the beginning of " + card.Note
		}
	}
	p.Data = append(p.Data, card)
}

// unescapeHTML undoes what package json does to these characters. It steps over escaped backslashes.
var unescapeHTML = strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&")

// readableJSON indents JSON, and returns other text as it is.
func readableJSON(data []byte) string {
	if !json.Valid(data) {
		return string(data)
	}
	var indented bytes.Buffer
	if jsonDepth(data) <= maxIndented && json.Indent(&indented, data, "", "  ") == nil {
		data = indented.Bytes()
	}
	return unescapeHTML.Replace(string(data))
}

// jsonDepth returns how deeply valid JSON nests.
func jsonDepth(data []byte) (deepest int) {
	depth, quoted := 0, false
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case !quoted && (c == '[' || c == '{'):
			depth++
			deepest = max(deepest, depth)
		case !quoted && (c == ']' || c == '}'):
			depth--
		}
	}
	return deepest
}

// Needs writes the job's resources with their units.
func (p *batchJobPage) Needs() string {
	parsed, err := resource.Parse(p.Job.Resources)
	if err != nil {
		return clip(200, p.Job.Resources)
	}
	return amounts(parsed.Filter(func(r resource.Resource) bool { return r.Type == resource.ScalarType }).Quantities())
}

// Labels returns the job's labels in the order of their keys.
func (p *batchJobPage) Labels() (all []resource.Label) {
	for _, key := range capped(slices.Sorted(maps.Keys(p.Job.Labels))) {
		all = append(all, resource.Label{Key: key, Value: p.Job.Labels[key]})
	}
	return all
}

// Limit describes the job's limit by key.
func (p *batchJobPage) Limit() string {
	l := p.Job.Limit
	if l == nil {
		return ""
	}
	var parts []string
	if l.Running > 0 {
		parts = append(parts, count(l.Running)+" at a time")
	}
	if l.Starts > 0 {
		parts = append(parts, plural(l.Starts, "start")+" in "+time.Duration(l.Per).String())
	}
	return strings.Join(parts, " and ") + " for the key " + clip(80, l.Key)
}
