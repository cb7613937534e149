package work

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// The kinds of things that a name can stand for, as they are written in front of one.
const (
	kindTask      = "task"
	kindApp       = "app" // or a pod
	kindJob       = "job" // of Chronos
	kindBatch     = "batch"
	kindRun       = "run"
	kindFramework = "framework"
	kindObject    = "object" // of a controller
)

const (
	// runPrefix begins the name of the framework of meros run.
	runPrefix = "run "
	// chronosTaskPrefix begins the name of a Chronos job's tasks.
	chronosTaskPrefix = "ChronosTask:"
)

func kindWords(kind string) string {
	if kind == kindBatch {
		return "batch job"
	}
	return kind
}

// A match says how well a name fits. A lower one wins.
type match int

const (
	byID match = iota // of a task or a framework; users choose the IDs of apps and jobs, so those are names
	byName
	byFoldedName
	byPrefix
	noMatch
)

func matchOf(name, id string, names ...string) match {
	switch {
	case name == id:
		return byID
	case slices.Contains(names, name):
		return byName
	case slices.ContainsFunc(append(names, id), func(n string) bool { return strings.EqualFold(n, name) }):
		return byFoldedName
	}
	return noMatch
}

// A subject is what a name stands for.
type subject struct {
	kind, id string
	detail   string // tells it from others in a list of choices
	match    match
	ended    bool
	// tasks are those that the leader remembers, oldest status first. A batch job has none here.
	tasks []client.Task

	// owns reports whether a task is one of an app's or a job's.
	owns func(client.Task) bool

	framework offer.FrameworkID // of a run or a framework
	api       *restAPI          // of an app or a job; nil if only its tasks are known
	job       chronos.Summary
	batch     job.Job
	object    *kindapi.Object
	launcher  *jobclient.Client
	inSlot    *job.Attempt // of batch, if the task is a call that has shared a slot
}

func (s *subject) String() string { return kindWords(s.kind) + " " + s.id }

// ongoing reports whether new tasks may come for as long as the subject exists.
func (s *subject) ongoing() bool { return s.kind == kindApp || s.kind == kindObject }

// live returns the tasks that have not ended.
func (s *subject) live() []client.Task {
	return slices.DeleteFunc(slices.Clone(s.tasks), func(t client.Task) bool { return t.State.Terminal() })
}

func taskSubject(t client.Task, name string) *subject {
	return &subject{kind: kindTask, id: string(t.ID), match: matchOf(name, string(t.ID), t.Name), ended: t.State.Terminal(),
		tasks: []client.Task{t}, detail: fmt.Sprintf("%s, %s in %s", t.Name, t.State, t.Framework)}
}

// An inventory is what a name is matched against. Apps and jobs are also known by their tasks, so
// their output can be read while Marathon or Chronos is down, and after they are deleted.
type inventory struct {
	anyFramework bool               // a name may stand for a framework
	within       offer.FrameworkID  // from --framework
	addresses    map[string]*string // from --marathon and --chronos
	frameworks   []client.Framework
	tasks        []client.Task

	marathon, chronos *restAPI
	launcher          *jobclient.Client
	apps              []marathonapi.Ref
	jobs              []chronos.Summary
	batch             []job.Job // those that the launcher has matched

	appsListed, jobsListed bool // Marathon, or Chronos, has answered
}

const detailDeleted = "deleted"

// unlistedDetail describes an app or a job that is known only by its tasks.
func unlistedDetail(answered bool, scheduler string) string {
	if answered {
		return detailDeleted
	}
	return "unknown without an answer from " + scheduler
}

// candidates returns all that name fits, of one kind or, if only is empty, of any. The tasks of a
// candidate are no candidates themselves.
func (v *inventory) candidates(only, name string) []*subject {
	all := slices.Concat(v.appsNamed(name), v.jobsNamed(name), v.runsNamed(only, name))
	for _, j := range v.batch {
		all = append(all, &subject{kind: kindBatch, id: j.ID, match: byName, ended: j.State.Ended(), batch: j, launcher: v.launcher,
			detail: fmt.Sprintf("%s, %s", j.Name, j.State)})
	}
	type key struct {
		framework offer.FrameworkID
		task      offer.TaskID
	}
	taken := map[key]bool{}
	for _, s := range all {
		for _, t := range s.tasks {
			taken[key{t.Framework, t.ID}] = true
		}
	}
	for _, t := range v.tasks {
		ofBatch := len(v.batch) > 0 && string(t.Framework) == v.batch[0].Framework
		if matchOf(name, string(t.ID), t.Name) != noMatch && !taken[key{t.Framework, t.ID}] && !ofBatch {
			all = append(all, taskSubject(t, name))
		}
	}
	for _, f := range v.frameworks {
		isRun := slices.ContainsFunc(all, func(s *subject) bool { return s.framework == f.ID })
		if m := matchOf(name, string(f.ID), f.Name); v.anyFramework && m != noMatch && (!isRun || only == kindFramework) {
			all = append(all, &subject{kind: kindFramework, id: string(f.ID), match: m, ended: f.Completed, framework: f.ID, detail: f.Name})
		}
	}
	return slices.DeleteFunc(all, func(s *subject) bool { return only != "" && s.kind != only })
}

// runBy returns a test for the tasks of Marathon or Chronos. Any framework can give its tasks the
// names and IDs of theirs, but the policy reserves the names of the frameworks.
func (v *inventory) runBy(service string) func(client.Task) bool {
	scheduler, names, listed := v.schedulerName(service), map[offer.FrameworkID]string{}, false
	for _, f := range v.frameworks {
		names[f.ID], listed = f.Name, listed || f.Name == scheduler
	}
	return func(t client.Task) bool {
		if v.within != "" {
			return t.Framework == v.within
		}
		name := cmp.Or(t.FrameworkName, names[t.Framework])
		return name == scheduler || name == "" && !listed // a tenant sees its tasks there, but not the framework
	}
}

// schedulerName is the default name of a service, unless its flag gives the address of just one framework.
func (v *inventory) schedulerName(service string) string {
	bare := func(address string) string {
		return strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(address, "http://"), "https://"), "/")
	}
	var names []string
	if address := v.addresses[service]; address != nil && *address != "" {
		for _, f := range v.frameworks {
			if !f.Completed && bare(f.WebURL) == bare(*address) {
				names = append(names, f.Name)
			}
		}
	}
	if len(names) != 1 {
		return service
	}
	return names[0]
}

func appOf(t client.Task) string {
	app, _ := instanceOf(t.ID)
	return app
}

// jobOf returns the Chronos job of a task, or "". The policy goes by the ID, so it must agree with the name.
func jobOf(t client.Task) string {
	if job, ok := strings.CutPrefix(t.Name, chronosTaskPrefix); ok && strings.HasPrefix(string(t.ID), "ct:") && strings.HasSuffix(string(t.ID), ":"+job) {
		return job
	}
	return ""
}

// appsNamed matches an app's ID, with or without its first slash, or else its last part.
func (v *inventory) appsNamed(name string) []*subject {
	found, lower := map[string]*subject{}, strings.ToLower(name)
	whole, ofMarathon := "/"+strings.TrimPrefix(lower, "/"), v.runBy(marathonName)
	app := func(id string) *subject {
		if found[id] == nil && id != "" && (id == whole || path.Base(id) == lower) {
			found[id] = &subject{kind: kindApp, id: id, match: byName, ended: true, detail: unlistedDetail(v.appsListed, "Marathon"),
				owns: func(t client.Task) bool { return ofMarathon(t) && appOf(t) == id }}
			if name != lower {
				found[id].match = byFoldedName
			}
		}
		return found[id]
	}
	for _, ref := range v.apps {
		if s := app(ref.ID); s != nil {
			s.api, s.ended, s.detail = v.marathon, false, "in Marathon"
		}
	}
	for _, t := range v.tasks {
		if id := appOf(t); ofMarathon(t) && app(id) != nil {
			found[id].add(t)
		}
	}
	if s := found[whole]; s != nil && !s.ended {
		return []*subject{s}
	}
	return byKey(found)
}

func (v *inventory) jobsNamed(name string) []*subject {
	found, ofChronos := map[string]*subject{}, v.runBy(chronosName)
	job := func(id string) *subject {
		if m := matchOf(name, "", id); found[id] == nil && m != noMatch {
			found[id] = &subject{kind: kindJob, id: id, match: m, ended: true, detail: unlistedDetail(v.jobsListed, "Chronos"),
				owns: func(t client.Task) bool { return ofChronos(t) && jobOf(t) == id }}
		}
		return found[id]
	}
	for _, j := range v.jobs {
		if s := job(j.Name); s != nil {
			s.api, s.job, s.ended, s.detail = v.chronos, j, false, "in Chronos, "+j.State
		}
	}
	for _, t := range v.tasks {
		if id := jobOf(t); id != "" && ofChronos(t) && job(id) != nil {
			found[id].add(t)
		}
	}
	return byKey(found)
}

// add gives an app or a job one of its tasks.
func (s *subject) add(t client.Task) {
	s.tasks = append(s.tasks, t)
	if s.ended && !t.State.Terminal() {
		s.ended = false
		if s.detail == detailDeleted {
			s.detail = "running"
		}
	}
}

func byKey(subjects map[string]*subject) (sorted []*subject) {
	for _, key := range slices.Sorted(maps.Keys(subjects)) {
		sorted = append(sorted, subjects[key])
	}
	return sorted
}

// runsNamed matches the frameworks of meros run. A plain name leaves out a run of just one task,
// which is a candidate itself and says more. A run that was displaced waits again, with an ended task.
func (v *inventory) runsNamed(only, name string) (found []*subject) {
	for _, f := range v.frameworks {
		runName, isRun := strings.CutPrefix(f.Name, runPrefix)
		m := matchOf(name, string(f.ID), runName)
		if !isRun || m == noMatch {
			continue
		}
		s := &subject{kind: kindRun, id: string(f.ID), match: m, ended: f.Completed, framework: f.ID}
		for _, t := range v.tasks {
			if t.Framework == f.ID {
				s.tasks = append(s.tasks, t)
			}
		}
		waits := !f.Completed && (len(s.tasks) == 0 || len(s.tasks) == 1 && isDisplaced(s.tasks[0]))
		if waits || len(s.tasks) > 1 || m == byID || only == kindRun {
			s.detail = fmt.Sprintf("%s, %s", runName, s.runState())
			found = append(found, s)
		}
	}
	return found
}

func isDisplaced(t client.Task) bool {
	st := offer.Status{State: t.State}
	_ = st.Reason.UnmarshalText([]byte(t.Reason)) // an unknown reason is no displacement
	return t.State == offer.Dropped || t.State.Terminal() && displaced(&st)
}

func (s *subject) runState() string {
	switch live := len(s.live()); {
	case s.ended:
		return "ended"
	case live > 0:
		return fmt.Sprintf("%d running", live)
	}
	return "queued"
}

// names lists what a mistyped name may have been meant as.
func (v *inventory) names() (all []string) {
	for _, ref := range v.apps {
		all = append(all, strings.TrimPrefix(ref.ID, "/"), path.Base(ref.ID))
	}
	for _, j := range v.jobs {
		all = append(all, j.Name)
	}
	for _, f := range v.frameworks {
		if name, isRun := strings.CutPrefix(f.Name, runPrefix); isRun || v.anyFramework {
			all = append(all, name)
		}
	}
	return all
}

// choose returns the best match, or nil if there are no candidates. Among equal matches, what has
// ended counts only if nothing else is left. More than one is an error that lists them as they can
// be typed.
func choose(name string, candidates []*subject) (*subject, error) {
	if len(candidates) == 0 {
		return nil, nil
	}
	rank := func(s *subject) int {
		if s.ended {
			return 2*int(s.match) + 1
		}
		return 2 * int(s.match)
	}
	best := slices.MinFunc(candidates, func(a, b *subject) int { return cmp.Compare(rank(a), rank(b)) })
	tied := slices.DeleteFunc(candidates, func(s *subject) bool { return rank(s) != rank(best) })
	if len(tied) == 1 {
		return best, nil
	}
	err, hint := &client.AmbiguousError{Kind: kindTask, Name: name}, "give a whole id, or choose with --framework"
	onlyTasks := !slices.ContainsFunc(tied, func(s *subject) bool { return s.kind != kindTask })
	for _, s := range tied {
		choice := fmt.Sprintf("%s (%s)", s.id, s.detail)
		if !onlyTasks {
			choice, err.Kind, hint = s.kind+":"+choice, "name", "give one of these"
		}
		err.Candidates = append(err.Candidates, choice)
	}
	return nil, cmdutil.Usagef("%w; %s", err, hint)
}
