package console

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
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

// An app is what the console reads of a Marathon app or pod.
type app struct {
	ID, Cmd, Role                                           string
	Args                                                    []string
	Instances                                               int
	CPUs, Mem                                               resource.Scalar
	TasksStaged, TasksRunning, TasksHealthy, TasksUnhealthy int
	TasksAvailable                                          *int // nil with an older Marathon
	HealthChecks, Deployments                               []struct{}
	Container                                               struct{ Docker struct{ Image string } }
	Version                                                 stamp
	Tasks                                                   []appTask
	LastTaskFailure                                         *struct {
		TaskID, Message, Host string
		Timestamp             stamp
	}
	Pod bool `json:"-"`
}

type appTask struct {
	ID, Host, State    string
	Ports              []int
	StartedAt, Version stamp
	HealthCheckResults []struct{ Alive bool }
}

// A stamp is a time as Marathon and Chronos write it; it may be empty.
type stamp string

// Time returns the zero time for a stamp that is empty or malformed.
func (s stamp) Time() time.Time {
	t, _ := time.Parse(time.RFC3339, string(s))
	return t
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
	b := stateBadge(state, slices.ContainsFunc(t.HealthCheckResults, func(r struct{ Alive bool }) bool { return !r.Alive }))
	if b.Tone == good && len(t.HealthCheckResults) > 0 {
		b.Text = "Healthy"
	}
	return b
}

type deployment struct {
	ID                         string
	Version                    stamp
	AffectedApps, AffectedPods []string
	CurrentActions             []struct{ Action string }
	CurrentStep, TotalSteps    int
}

// Affected lists the apps and pods that the deployment changes.
func (d deployment) Affected() []string { return slices.Concat(d.AffectedApps, d.AffectedPods) }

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
func (s scheduler) deployments(id string) ([]deployment, error) {
	var all []deployment
	err := s.get("/v2/deployments", &all)
	all = slices.DeleteFunc(all, func(d deployment) bool {
		affected := d.Affected()
		return id != "" && !slices.Contains(affected, id) || slices.ContainsFunc(affected, func(a string) bool { return !s.q.seesApp(a) })
	})
	return all[:min(len(all), maxDeployments)], err
}

// apps returns all apps, and all pods in the same form.
func (s scheduler) apps() ([]app, error) {
	var list struct{ Apps []app }
	var pods []struct {
		ID   string
		Spec struct {
			Version    stamp
			Scaling    struct{ Instances int }
			Containers []struct {
				Resources struct{ CPUs, Mem resource.Scalar }
			}
		}
		Instances []struct{ Status string }
	}
	if err := s.get("/v2/apps", &list); err != nil {
		return nil, err
	}
	if err := s.get("/v2/pods/::status", &pods); err != nil {
		return nil, err
	}
	for _, p := range pods {
		a := app{ID: p.ID, Pod: true, Instances: p.Spec.Scaling.Instances, Version: p.Spec.Version, Cmd: "pod of " + plural(len(p.Spec.Containers), "container")}
		for _, c := range p.Spec.Containers {
			a.CPUs, a.Mem = a.CPUs+c.Resources.CPUs, a.Mem+c.Resources.Mem
		}
		for _, instance := range p.Instances {
			if instance.Status == "STABLE" {
				a.TasksRunning++
			}
		}
		list.Apps = append(list.Apps, a)
	}
	slices.SortFunc(list.Apps, func(a, b app) int { return cmp.Compare(a.ID, b.ID) })
	return list.Apps, nil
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
	CanWrite    bool
}

// app checks an action on the app that the parameter id names, and returns its ID and its path.
func (q *request) app(a access.Action) (s scheduler, id, path string, err error) {
	id = "/" + cleanPath(strings.ToLower(q.param("id")))
	if id == "/" {
		return s, "", "", failf(http.StatusBadRequest, "The parameter id is %.40q (allowed: the ID of an app).", q.param("id"))
	}
	if err = q.check(a, access.Object{Name: id}); err == nil {
		s, err = q.scheduler("marathon")
	}
	return s, id, "/v2/apps/" + escapePath(id), err
}

func buildService(q *request) (any, error) {
	s, id, path, err := q.app(access.ViewApp)
	if err != nil {
		return nil, err
	}
	var one struct{ App app }
	if err := s.get(path, &one); err != nil {
		return nil, err
	}
	q.title = id
	p := &servicePage{scheduler: s, App: one.App, CanWrite: q.can(access.WriteApp, access.Object{Name: id})}
	var waiting struct {
		Queue []struct {
			App struct{ ID string }
			Why []string
		}
	}
	p.Deployments, err = s.deployments(id)
	var errHistory error
	p.History, errHistory = s.history(path, &p.App)
	err = cmp.Or(err, errHistory)
	if p.App.TasksRunning < p.App.Instances {
		err = cmp.Or(err, s.get("/v2/queue", &waiting))
	}
	if err != nil {
		p.Problem = failureOf(err).Message
	}
	for _, item := range waiting.Queue {
		if item.App.ID == id {
			p.Why = capped(item.Why)
		}
	}
	p.Tasks, p.Pager, err = paged(q, p.App.Tasks)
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
	s, id, path, err := q.app(access.WriteApp)
	if err != nil {
		return "", err
	}
	// PATCH, unlike PUT, does not create an app that was deleted meanwhile.
	return fmt.Sprintf("Scaling %s to %s.", id, plural(int(n), "instance")), s.call(http.MethodPatch, path, map[string]int64{"instances": n}, nil)
}

func restartService(q *request) (string, error) {
	s, id, path, err := q.app(access.WriteApp)
	if err != nil {
		return "", err
	}
	return "Restarting " + id + ".", s.call(http.MethodPost, path+"/restart", nil, nil)
}

// rollBackService deploys an earlier version. It replaces a deployment in progress, because a
// deployment that hangs is the usual reason to roll back.
func rollBackService(q *request) (string, error) {
	version, err := q.version("version", "")
	if err != nil {
		return "", err
	}
	s, id, path, err := q.app(access.WriteApp)
	if err != nil {
		return "", err
	}
	return "Rolling " + id + " back.", s.call(http.MethodPut, path+"?force=true", map[string]stamp{"version": version}, nil)
}
