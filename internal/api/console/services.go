package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/api/marathonapi"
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
// its apps and jobs without seeing that framework. Frameworks with similar names are offered as links
// to a reader who may see them, but get a request only if the parameter framework has their ID.
func (q *request) scheduler(kind string) (scheduler, error) {
	var s scheduler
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
		listed := f.ID == id || strings.Contains(strings.ToLower(f.Name), kind)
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

// An app is a Marathon app, or a pod in the same form.
type app struct {
	marathonapi.App
	Pod bool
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
	switch {
	case a.TasksUnhealthy > 0:
		return badge{bad, "Unhealthy"}
	case a.TasksAvailable != nil && *a.TasksAvailable == 0 && a.Instances > 0 && a.LastTaskFailure != nil && a.LastTaskFailure.Timestamp >= a.Version:
		return badge{bad, "Failing"}
	case len(a.Deployments) > 0:
		return badge{busy, "Deploying"}
	case a.Instances == 0:
		return badge{idle, "Suspended"}
	case a.TasksRunning < a.Instances:
		return badge{warn, "Waiting"}
	case a.TasksAvailable != nil && *a.TasksAvailable < a.Instances:
		return badge{busy, "Starting"}
	case len(a.HealthChecks) > 0 && a.TasksHealthy >= a.Instances:
		return badge{good, "Healthy"}
	}
	return badge{good, "Running"}
}

// Gauge shows the running instances against the wanted ones.
func (a app) Gauge() gauge {
	g := gauge{Percent: percent(float64(a.TasksRunning), float64(a.Instances)), Caption: fmt.Sprintf("%d of %d running", a.TasksRunning, a.Instances)}
	if len(a.HealthChecks) > 0 {
		g.Caption += fmt.Sprintf(", %d healthy", a.TasksHealthy)
	}
	return g
}

// Runs is the app's image and command.
func (a app) Runs() string {
	return strings.TrimSpace(a.Container.Docker.Image + " " + a.Cmd + strings.Join(a.Args, " "))
}

// TaskPrefix is how the IDs of the app's tasks begin.
func (a app) TaskPrefix() string {
	return strings.ReplaceAll(strings.TrimPrefix(a.ID, "/"), "/", "_") + "."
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
	if len(d.CurrentActions) > 0 {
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
	pods, err := s.marathon().Pods(s.q.Context())
	if err != nil {
		return nil, err
	}
	all := make([]app, 0, len(apps)+len(pods))
	for _, a := range apps {
		all = append(all, app{App: a})
	}
	for _, p := range pods {
		a := marathonapi.App{ID: p.ID, Instances: p.Spec.Scaling.Instances, Version: p.Spec.Version, Cmd: "pod of " + plural(len(p.Spec.Containers), "container")}
		for _, c := range p.Spec.Containers {
			a.CPUs, a.Mem = a.CPUs+c.Resources.CPUs, a.Mem+c.Resources.Mem
		}
		for _, instance := range p.Instances {
			if instance.Stable() {
				a.TasksRunning++
			}
		}
		all = append(all, app{App: a, Pod: true})
	}
	slices.SortFunc(all, func(a, b app) int { return cmp.Compare(a.ID, b.ID) })
	return all, nil
}

type servicesPage struct {
	scheduler
	Search      string
	Apps        []app
	Pager       pager
	Deployments []deployment
}

func buildServices(q *request) (any, error) {
	s, err := q.scheduler("marathon")
	p := &servicesPage{scheduler: s, Search: q.param("q")}
	if err != nil || s.ID == "" {
		return p, err
	}
	apps, err := s.apps()
	if err == nil {
		p.Deployments, err = s.deployments("")
	}
	if err != nil {
		p.Problem = failureOf(err).Message
		return p, nil
	}
	words := q.search()
	p.Apps, p.Pager, err = paged(q, slices.DeleteFunc(apps, func(a app) bool { return !words.matches(a.ID) || !q.seesApp(a.ID) }))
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
	one, err := s.marathon().App(q.Context(), id)
	if err != nil {
		return nil, err
	}
	q.title = id
	p := &servicePage{scheduler: s, App: app{App: one}, CanWrite: q.can(access.WriteApp, access.Object{Name: id})}
	p.Deployments, err = s.deployments(id)
	var errHistory, errDefinition error
	p.History, errHistory = s.history(marathonapi.AppRef(id), &p.App)
	p.Definition, errDefinition = s.definition(&p.App)
	err = cmp.Or(err, errHistory, errDefinition)
	p.Use = q.measureUse(top.Query{By: top.ByTasks, Limit: top.MaxRows, Filter: top.Filter{Framework: s.ID, App: id}})
	var waiting []marathonapi.Queued
	if p.App.TasksRunning < p.App.Instances {
		var errQueue error
		waiting, errQueue = s.marathon().Queue(q.Context())
		err = cmp.Or(err, errQueue)
	}
	if err != nil {
		p.Problem = failureOf(err).Message
	}
	for _, item := range waiting {
		if item.App.ID == id {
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

func scaleService(q *request) (string, error) {
	n, err := q.number("instances", -1, 0, maxInstances)
	if n < 0 {
		err = failf(http.StatusBadRequest, "The parameter instances is missing (allowed: a number from 0 to %d).", maxInstances)
	}
	if err != nil {
		return "", err
	}
	s, id, err := q.app(access.WriteApp)
	if err != nil {
		return "", err
	}
	current, err := s.marathon().App(q.Context(), id)
	if err != nil {
		return "", err
	}
	// The deployment of an app that crashes never ends, so scaling down cancels it.
	_, err = s.marathon().Scale(q.Context(), marathonapi.AppRef(id), int(n), int(n) < current.Instances)
	return fmt.Sprintf("Scaling %s to %s.", id, plural(int(n), "instance")), err
}

func restartService(q *request) (string, error) {
	s, id, err := q.app(access.WriteApp)
	if err != nil {
		return "", err
	}
	_, err = s.marathon().Restart(q.Context(), marathonapi.AppRef(id), false)
	return "Restarting " + id + ".", err
}

func rollBackService(q *request) (string, error) {
	version, err := q.version("version", "")
	if err != nil {
		return "", err
	}
	s, id, err := q.app(access.WriteApp)
	if err != nil {
		return "", err
	}
	_, err = s.marathon().RollBack(q.Context(), marathonapi.AppRef(id), version)
	return "Rolling " + id + " back.", err
}
