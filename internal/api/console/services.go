package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/api/serviceapi"
	"github.com/meros-project/meros/internal/api/top"
	"github.com/meros-project/meros/internal/api/wording"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

const (
	maxInstances   = 100_000
	maxVersions    = 10
	maxDeployments = 10
	// maxSchedulers is how many instances of Marathon or Chronos can be chosen from.
	maxSchedulers = 10
)

// A scheduler is the Marathon or Chronos that a page shows, and the others that it could show.
type scheduler struct {
	remote
	ID      offer.FrameworkID // empty if there is none
	Choices []mastercore.Framework
	Problem string // why its answer is missing
}

// scheduler picks the framework whose name is exactly kind, which a policy reserves. A tenant may see
// its apps and jobs without seeing that framework. Others of that kind are offered as links
// to a reader who may see them, but get a request only if the parameter framework has their ID.
func (q *request) scheduler(kind string) (scheduler, error) {
	s := scheduler{remote: remote{q: q}}
	var chosen *mastercore.Framework
	id := offer.FrameworkID(q.param("framework"))
	usual, found := q.snap.view.Service(kind)
	if found {
		s.Choices = append(s.Choices, usual)
		if id == "" || id == usual.ID {
			chosen = &usual
		}
	}
	for f := range q.snap.view.Frameworks() {
		listed := f.ID == id || isScheduler(&f.Framework, kind)
		if f.Completed || f.WebURL == "" || f.ID == usual.ID || !listed || !q.seesFramework(&f.Framework) {
			continue
		}
		if len(s.Choices) < maxSchedulers {
			s.Choices = append(s.Choices, f)
		}
		if f.ID == id {
			chosen = &f
		}
	}
	if chosen == nil {
		s.err = failf(http.StatusNotFound, "The master knows no %s with the framework ID %.40q.", capital(kind), id)
		if id == "" {
			return s, nil
		}
		return s, s.err
	}
	s.remote, s.ID = q.apiOf(chosen), chosen.ID
	return s, nil
}

// isScheduler reports whether a framework is a Marathon or a Chronos, as kind says. Those of release 14
// have no label, so only their names can tell.
func isScheduler(f *offer.Framework, kind string) bool {
	if announced := serviceapi.SchedulerKind(f.Labels); announced != "" {
		return announced == kind
	}
	return strings.Contains(strings.ToLower(f.Name), kind)
}

// An app is a Marathon app, or a pod in the same form.
type app struct {
	marathonapi.App
	Pod      bool
	Troubles troubles

	failedAsWhole bool // a pod's last failure names an instance, and none of its tasks
}

// Unproven reports whether Marathon has not yet seen the current version fully available.
func (a app) Unproven() bool { return !a.VersionAvailable }

func (a app) ref() marathonapi.Ref {
	if a.Pod {
		return marathonapi.Ref{ID: a.ID, Kind: marathonapi.KindPod}
	}
	return marathonapi.AppRef(a.ID)
}

type appTask marathonapi.Task

// A stamp is a time as Marathon and Chronos write it; it may be empty.
type stamp = marathonapi.Time

// marathon returns a client for the scheduler. Its requests end with that of the reader.
func (s scheduler) marathon() marathonapi.Client {
	return func(_ context.Context, method, path string, in, out any) error {
		return s.call(method, marathonapi.WithExtensions(path), in, out)
	}
}

// Badge sums up the app's health.
func (a app) Badge() badge {
	noneAvailable := !a.Pod && a.TasksAvailable == 0 && a.Instances > 0
	failed := a.LastTaskFailure != nil && a.LastTaskFailure.Timestamp >= a.Version
	switch {
	case a.TasksUnhealthy > 0:
		return badge{bad, "Unhealthy"}
	case a.Troubles.urgent():
		return a.Troubles.badge()
	case noneAvailable && failed:
		return badge{bad, "Failing"}
	case len(a.Deployments) > 0:
		return badge{busy, "Deploying"}
	case a.Instances == 0:
		return badge{idle, "Suspended"}
	case a.TasksRunning < a.Instances:
		return badge{warn, "Waiting"}
	case a.TasksAvailable < a.Instances:
		return badge{busy, "Starting"}
	case len(a.HealthChecks) > 0 && a.TasksHealthy >= a.Instances:
		return badge{good, "Healthy"}
	}
	return badge{good, "Running"}
}

// Gauge shows the running instances against the wanted ones.
func (a app) Gauge() gauge {
	g := gauge{Percent: percent(float64(a.TasksRunning), float64(a.Instances)), Caption: fmt.Sprintf("%d of %d running", a.TasksRunning, a.Instances)}
	if len(a.HealthChecks) > 0 && !a.Pod {
		g.Caption += fmt.Sprintf(", %d healthy", a.TasksHealthy)
	}
	return g
}

// Runs is the app's image and command.
func (a app) Runs() string {
	return strings.TrimSpace(a.Container.Docker.Image + " " + a.Cmd + strings.Join(a.Args, " "))
}

// Badge is the instance's state and health.
func (t appTask) Badge() badge {
	var state offer.State
	if state.UnmarshalText([]byte(t.State)) != nil {
		state = offer.Unknown
	}
	b := stateBadge(state, slices.ContainsFunc(t.HealthCheckResults, func(r marathonapi.HealthResult) bool { return !r.Alive }))
	if b.Tone == good && len(t.HealthCheckResults) > 0 {
		b.Text = "Healthy"
	}
	if b.Tone == good && len(t.OutdatedSecrets) > 0 {
		b.Text += ", outdated secret"
	}
	return b
}

type deployment struct{ marathonapi.Deployment }

// Gauge shows the step that is in progress as half done.
func (d deployment) Gauge() gauge {
	g := gauge{Percent: percent(float64(d.CurrentStep)-0.5, float64(d.TotalSteps)), Caption: fmt.Sprintf("Step %d of %d", d.CurrentStep, d.TotalSteps)}
	trial := 0
	for _, a := range d.CurrentActions {
		trial = max(trial, a.TrialSecondsLeft)
	}

	if trial > 0 {
		g.Caption += ": " + marathonapi.DescribeTrial(trial)
	} else if len(d.CurrentActions) > 0 {
		g.Caption += ": " + clip(40, d.CurrentActions[0].Action)
	}
	return g
}

func (q *request) seesApp(id string) bool { return q.can(access.ViewApp, access.Object{Name: id}) }

// deployments returns the deployments in progress of one app, or of all if id is empty.
func (s scheduler) deployments(id string) (shown []deployment, err error) {
	all, err := s.marathon().Deployments(s.q.Context())
	for _, d := range all {
		affected := d.Affected()
		hidden := slices.ContainsFunc(affected, func(a string) bool { return !s.q.seesApp(a) })
		if !hidden && (id == "" || slices.Contains(affected, id)) && len(shown) < maxDeployments {
			shown = append(shown, deployment{d})
		}
	}
	return shown, err
}

// apps returns all apps, and all pods in the same form.
func (s scheduler) apps() ([]app, error) {
	apps, err := s.marathon().Apps(s.q.Context())
	if err != nil {
		return nil, err
	}
	pods, err := s.marathon().Pods(s.q.Context(), "")
	if err != nil {
		return nil, err
	}
	all := make([]app, 0, len(apps)+len(pods))
	for _, a := range apps {
		all = append(all, app{App: a})
	}
	for _, p := range pods {
		all = append(all, appOfPod(p))
	}
	slices.SortFunc(all, func(a, b app) int { return cmp.Compare(a.ID, b.ID) })
	return all, nil
}

// app returns an app or a pod with its tasks.
func (s scheduler) app(id string) (app, error) {
	one, err := s.marathon().App(s.q.Context(), id)
	if err != nil && failureOf(err).Status == http.StatusNotFound {
		if pod, errPod := s.marathon().Pod(s.q.Context(), id); errPod == nil {
			return appOfPod(pod), nil
		}
	}
	return app{App: one}, err
}

// appOfPod has a task for each container of each instance.
func appOfPod(p marathonapi.Pod) app {
	a := marathonapi.App{ID: p.ID, Role: p.Spec.Role, Instances: p.Spec.Scaling.Instances, Version: p.Spec.Version,
		VersionAvailable: p.VersionAvailable, Cmd: "pod of " + plural(len(p.Spec.Containers), "container")}
	for _, c := range p.Spec.Containers {
		a.CPUs += c.Resources.CPUs
		a.Mem += c.Resources.Mem
		if c.HealthCheck != nil {
			a.HealthChecks = append(a.HealthChecks, *c.HealthCheck)
		}
	}

	for _, i := range p.Instances {
		if i.Stable() {
			a.TasksRunning++
			a.TasksHealthy++
			a.TasksAvailable++
		}
		for _, c := range i.Containers {
			a.Tasks = append(a.Tasks, marathonapi.Task{ID: c.ContainerID, State: c.Status, Host: i.AgentHostname,
				StartedAt: i.StatusSince, Version: stamp(path.Base(i.SpecReference)), Outdated: i.Outdated, OutdatedSecrets: i.OutdatedSecrets})
		}
	}

	pod := app{App: a, Pod: true}
	for _, end := range p.TerminationHistory {
		id := cmp.Or(end.TaskID, end.InstanceID)
		pod.LastTaskFailure = &marathonapi.Failure{TaskID: id, Message: end.Message, Timestamp: end.TerminatedAt}
		pod.failedAsWhole = id == end.InstanceID
	}
	return pod
}

type servicesPage struct {
	scheduler
	Search      string
	SeesAll     bool
	Troubles    troubles // that belong to no app of the list
	Apps        []app
	Pager       pager
	Deployments []deployment
}

func buildServices(q *request) (any, error) {
	s, err := q.scheduler("marathon")
	p := &servicesPage{scheduler: s, Search: q.param("q"), SeesAll: q.seesApp("/")}
	if err != nil || s.ID == "" {
		return p, err
	}
	apps, err := s.apps()
	if err == nil {
		p.Deployments, err = s.deployments("")
	}
	if err != nil {
		p.Problem = failureOf(err).Message
	}

	words, problems := q.search(), s.problems()
	apps = slices.DeleteFunc(apps, func(a app) bool { return !words.matches(a.ID) || !q.seesApp(a.ID) })
	for i, a := range apps {
		apps[i].Troubles = problems.take(a.ID)
	}
	p.Troubles = problems.rest(words)
	p.Apps, p.Pager, err = paged(q, urgentFirst(apps, func(a app) troubles { return a.Troubles }))
	return p, err
}

type servicePage struct {
	scheduler
	App         app
	Tasks       []appTask
	Pager       pager
	History     versionHistory
	Deployments []deployment
	Why         []string
	Definition  appDefinition
	Use         useCard
	CanWrite    bool
	Troubles    troubles // the app's, and those of Marathon as a whole
}

// Trial explains why the app's upgrade waits, if it is on trial.
func (p *servicePage) Trial() string {
	for _, d := range p.Deployments {
		for _, a := range d.CurrentActions {
			if a.TrialSecondsLeft > 0 && cmp.Or(a.App, a.Pod) == p.App.ID {
				return "The upgrade is " + marathonapi.DescribeTrial(a.TrialSecondsLeft) + ": " + marathonapi.TrialReason + "."
			}
		}
	}
	return ""
}

// OffersRollback is false for an app that runs well.
func (p *servicePage) OffersRollback() bool {
	return p.History.HasGood && (p.App.Unproven() || p.App.Troubles.urgent() || len(p.Deployments) > 0)
}

// LacksGoodVersion reports whether an app is in trouble, and no rollback can mend it.
func (p *servicePage) LacksGoodVersion() bool {
	return p.Problem == "" && !p.History.HasGood && p.App.Unproven() && p.App.Troubles.urgent()
}

// FailureLink leads to the task of the app's last failure, or to the tasks of a pod's failed instance.
func (p *servicePage) FailureLink() string {
	if p.App.failedAsWhole {
		return link("tasks", "framework", p.ID, "q", p.App.LastTaskFailure.TaskID)
	}
	return link("task", "framework", p.ID, "id", p.App.LastTaskFailure.TaskID)
}

// app checks an action on the app that the parameter id names, and returns its ID.
func (q *request) app(a access.Action) (s scheduler, id string, err error) {
	id = "/" + cleanPath(strings.ToLower(q.param("id")))
	if id == "/" {
		return s, "", failf(http.StatusBadRequest, "The parameter id is %.40q (allowed: the ID of an app).", q.param("id"))
	}
	if err = q.check(a, access.Object{Name: id}); err == nil {
		s, err = q.scheduler("marathon")
	}
	return s, id, err
}

func buildService(q *request) (any, error) {
	s, id, err := q.app(access.ViewApp)
	if err != nil {
		return nil, err
	}
	one, err := s.app(id)
	if err != nil {
		return nil, err
	}
	q.title = id
	p := &servicePage{scheduler: s, App: one, CanWrite: q.can(access.WriteApp, access.Object{Name: id})}
	problems := s.problems()
	p.App.Troubles = problems.take(id)
	p.Troubles = slices.Concat(problems.take(wholeFramework), p.App.Troubles)

	p.Deployments, err = s.deployments(id)
	var errHistory, errDefinition error
	p.History, errHistory = s.history(&p.App)
	p.Definition, errDefinition = s.definition(&p.App)
	err = cmp.Or(err, errHistory, errDefinition)
	p.Use = q.measureUse(top.Query{By: top.ByTasks, Limit: top.MaxRows, Filter: top.Filter{Framework: s.ID, App: id}})
	var waiting []marathonapi.Queued
	if p.App.TasksRunning < p.App.Instances || len(p.Deployments) > 0 {
		var errQueue error
		waiting, errQueue = s.marathon().Queue(q.Context(), "")
		err = cmp.Or(err, errQueue)
	}
	if err != nil {
		p.Problem = failureOf(err).Message
	}
	for _, item := range waiting {
		if cmp.Or(item.App.ID, item.Pod.ID) == id {
			for _, why := range capped(item.Why) {
				p.Why = append(p.Why, wording.CauseFirst(why))
			}
		}
	}
	tasks := make([]appTask, len(one.Tasks))
	for i, t := range one.Tasks {
		t.ID = cmp.Or(t.TaskID, t.ID)
		tasks[i] = appTask(t)
	}
	p.Tasks, p.Pager, err = paged(q, tasks)
	return p, err
}
