package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// An appRow is an app or a pod with its instances. Versions are times in a form that sorts.
type appRow struct {
	ID          string      `json:"id"`
	Kind        string      `json:"kind"`
	Instances   int         `json:"instances"`
	Running     int         `json:"running"`
	Outdated    int         `json:"outdated"`            // of the running ones, those with an older configuration
	Healthy     *int        `json:"healthy,omitempty"`   // nil without health checks
	Available   *int        `json:"available,omitempty"` // nil with an older Marathon
	Deploying   bool        `json:"deploying"`
	Waiting     []string    `json:"waiting,omitempty"` // why instances wait
	Version     string      `json:"version"`
	LastFailure *appFailure `json:"last_failure,omitempty"`

	availableNew  int   // available, and of the current configuration
	proven        *bool // all instances of Version were once available; nil with an older Marathon
	rollbackAfter time.Duration
	slaves        []offer.SlaveID // one for each instance
	deployments   []string        // the versions of those in progress
}

type appFailure struct {
	TaskID    string `json:"taskId"`
	Message   string `json:"message"`
	Timestamp string `json:"timestamp"`
}

// findRow searches the result of listApps. It returns the zero row for an unknown ID.
func findRow(rows []appRow, id string) *appRow {
	if i, ok := slices.BinarySearchFunc(rows, id, func(r appRow, id string) int { return strings.Compare(r.ID, id) }); ok {
		return &rows[i]
	}
	return &appRow{}
}

// listApps returns all pods, and the apps whose ID contains part, sorted by ID.
func listApps(ctx context.Context, api *restAPI, part string) ([]appRow, error) {
	var deployments []struct {
		Version                    string
		AffectedApps, AffectedPods []string
	}
	var queue struct {
		Queue []struct {
			App, Pod struct{ ID string }
			Why      []string
			Delay    struct{ TimeLeftSeconds int }
		}
	}
	// Deployments come first: one that is not listed has ended before the instances are counted.
	if err := api.do(ctx, http.MethodGet, "/v2/deployments", nil, &deployments); err != nil {
		return nil, err
	}
	if err := api.do(ctx, http.MethodGet, "/v2/queue", nil, &queue); err != nil {
		return nil, err
	}
	rows, err := appRows(ctx, api, part)
	if err != nil {
		return nil, err
	}
	pods, err := podRows(ctx, api)
	if err != nil {
		return nil, err
	}
	rows = append(rows, pods...)
	listed := map[string]bool{}
	for _, r := range rows {
		listed[r.ID] = true
	}
	for _, d := range deployments { // what is being removed has no definition any more
		for kind, ids := range map[string][]string{kindApp: d.AffectedApps, kindPod: d.AffectedPods} {
			for _, id := range ids {
				if !listed[id] && strings.Contains(id, part) {
					rows, listed[id] = append(rows, appRow{ID: id, Kind: kind}), true
				}
			}
		}
	}
	slices.SortFunc(rows, func(a, b appRow) int { return strings.Compare(a.ID, b.ID) })
	for _, d := range deployments {
		for _, id := range slices.Concat(d.AffectedApps, d.AffectedPods) {
			r := findRow(rows, id)
			r.Deploying, r.deployments = true, append(r.deployments, d.Version)
		}
	}
	for _, q := range queue.Queue {
		r := findRow(rows, cmp.Or(q.App.ID, q.Pod.ID))
		if r.Waiting = q.Why; q.Delay.TimeLeftSeconds > 0 {
			r.Waiting = []string{"backing off after a failure"}
			if f := r.LastFailure; f != nil && f.Message != "" {
				r.Waiting[0] += fmt.Sprintf(": %.200s", f.Message)
			}
		}
	}
	return rows, nil
}

func appRows(ctx context.Context, api *restAPI, part string) (rows []appRow, err error) {
	var answer struct {
		Apps []struct {
			ID, Version             string
			Instances, TasksHealthy int
			VersionInfo             struct{ LastConfigChangeAt string }
			HealthChecks            []struct{}
			TasksAvailable          *int
			VersionAvailable        *bool
			UpgradeStrategy         spec.UpgradeStrategy
			LastTaskFailure         *appFailure
			Tasks                   []struct {
				State, Version      string
				SlaveID             offer.SlaveID
				Outdated, Available bool
			}
		}
	}
	err = api.do(ctx, http.MethodGet, "/v2/apps?embed=apps.tasks&embed=apps.lastTaskFailure&id="+url.QueryEscape(part), nil, &answer)
	for _, a := range answer.Apps {
		r := appRow{ID: a.ID, Kind: kindApp, Instances: a.Instances, Version: a.Version, LastFailure: a.LastTaskFailure,
			Available: a.TasksAvailable, proven: a.VersionAvailable, rollbackAfter: spec.Seconds(a.UpgradeStrategy.RollbackAfterSeconds)}
		if len(a.HealthChecks) > 0 {
			r.Healthy = &a.TasksHealthy
		}
		for _, t := range a.Tasks {
			r.slaves = append(r.slaves, t.SlaveID)
			if t.Available && !t.Outdated {
				r.availableNew++
			}
			if t.State == offer.Running.String() {
				r.Running++
				if t.Outdated || r.proven == nil && t.Version < a.VersionInfo.LastConfigChangeAt {
					r.Outdated++
				}
			}
		}
		rows = append(rows, r)
	}
	return rows, err
}

func podRows(ctx context.Context, api *restAPI) (rows []appRow, err error) {
	var pods []struct {
		ID   string
		Spec struct {
			Version    string
			Scaling    struct{ Instances int }
			Scheduling struct{ Upgrade spec.UpgradeStrategy }
		}
		VersionAvailable *bool
		Instances        []struct {
			Status, SpecReference string
			AgentID               offer.SlaveID
		}
		TerminationHistory []struct{ InstanceID, TerminatedAt, Message string }
	}
	err = api.do(ctx, http.MethodGet, "/v2/pods/::status", nil, &pods)
	for _, p := range pods {
		r := appRow{ID: p.ID, Kind: kindPod, Instances: p.Spec.Scaling.Instances, Version: p.Spec.Version,
			Available: new(0), proven: p.VersionAvailable, rollbackAfter: spec.Seconds(p.Spec.Scheduling.Upgrade.RollbackAfterSeconds)}
		for _, i := range p.Instances {
			r.slaves = append(r.slaves, i.AgentID)
			if i.Status == "STABLE" {
				*r.Available++
				if strings.HasSuffix(i.SpecReference, r.Version) {
					r.availableNew++
				}
			}
			if i.Status == "STABLE" || i.Status == "DEGRADED" {
				r.Running++
			}
		}
		for _, end := range p.TerminationHistory {
			r.LastFailure = &appFailure{end.InstanceID, end.Message, end.TerminatedAt}
		}
		rows = append(rows, r)
	}
	return rows, err
}

func (r *appRow) status() string {
	switch {
	case r.Version == "":
		return "being removed"
	case len(r.Waiting) > 0:
		return "waiting: " + strings.Join(r.Waiting, "; ")
	case r.Deploying:
		return "deploying"
	case r.Instances == 0:
		return "stopped"
	case r.Running < r.Instances:
		return "starting"
	case r.Healthy != nil && *r.Healthy < r.Instances:
		return "unhealthy"
	case r.Available != nil && *r.Available < r.Instances:
		return "starting"
	}
	return "running"
}

func (r *appRow) path() string { return "/v2/" + r.Kind + "s" + r.ID }

func newApps() *cobra.Command {
	cmd := apiCommand("apps", "List, scale, restart, roll back and delete Marathon's apps and pods", marathonName, func(cmd *cobra.Command, api *restAPI, _ []string) error {
		rows, err := listApps(cmd.Context(), api, "")
		if err != nil {
			return err
		}
		return printList(cmd, rows, "ID\tKIND\tRUNNING\tHEALTHY\tSTATUS", func(r appRow) []string {
			healthy := "-"
			if r.Healthy != nil {
				healthy = strconv.Itoa(*r.Healthy)
			}
			return []string{r.ID, r.Kind, fmt.Sprintf("%d/%d", r.Running, r.Instances), healthy, r.status()}
		})
	})
	addJSON(cmd)
	remove := deployCommand("delete APP", "Delete an app or a pod and kill its instances", deleteApp)
	addYes(remove)
	cmd.AddCommand(apiCommand("show APP", "Print the definition of an app or a pod as JSON", marathonName, showApp), remove,
		newAppsVersions(), newAppsRollback(),
		deployCommand("scale APP INSTANCES", "Set the number of instances of an app or a pod", scaleApp),
		deployCommand("restart APP", "Replace the instances of an app, as its upgrade strategy allows", restartApp))
	return cmd
}

func findApp(ctx context.Context, api *restAPI, name string) (appRow, error) {
	rows, err := listApps(ctx, api, "")
	if err != nil {
		return appRow{}, err
	}
	return pickByName("app", name, rows, func(r appRow) string { return r.ID })
}

func showApp(cmd *cobra.Command, api *restAPI, args []string) error {
	app, err := findApp(cmd.Context(), api, args[0])
	if err != nil {
		return err
	}
	path := app.path()
	if app.Kind == kindApp {
		path += "/versions/" + app.Version // without the tasks
	}
	var def json.RawMessage
	if err := api.do(cmd.Context(), http.MethodGet, path, nil, &def); err != nil {
		return err
	}
	return printJSON(cmd.OutOrStdout(), def)
}

// An appRequest changes an app or a pod.
type appRequest struct {
	method, path string
	body         any
	force        bool // also without --force
}

// deployCommand returns a command that changes the app that its first argument names.
func deployCommand(use, short string, prepare func(cmd *cobra.Command, api *restAPI, app *appRow, args []string) (appRequest, error)) *cobra.Command {
	var f deployFlags
	cmd := apiCommand(use, short, marathonName, func(cmd *cobra.Command, api *restAPI, args []string) error {
		app, err := findApp(cmd.Context(), api, args[0])
		if err != nil {
			return err
		}
		request, err := prepare(cmd, api, &app, args[1:])
		if err != nil {
			return err
		}
		var answer []byte // empty when a pod is deleted
		if err := api.do(cmd.Context(), request.method, fmt.Sprintf("%s?force=%v", request.path, f.force || request.force), request.body, &answer); err != nil {
			return err
		}
		r := rollout{ids: []string{app.ID}}
		_ = json.Unmarshal(answer, &r)
		return f.follow(cmd, api, []rollout{r})
	})
	f.add(cmd)
	return cmd
}

func scaleApp(cmd *cobra.Command, api *restAPI, app *appRow, args []string) (appRequest, error) {
	n, err := strconv.Atoi(args[0])
	if err != nil || n < 0 {
		return appRequest{}, usagef("scale: INSTANCES %.40q: must be a whole number from 0", args[0])
	}
	if app.Kind == kindApp {
		return appRequest{method: http.MethodPatch, path: app.path(), body: map[string]int{"instances": n}}, nil
	}
	var pod map[string]json.RawMessage
	var scaling map[string]any
	if err := api.do(cmd.Context(), http.MethodGet, app.path(), nil, &pod); err != nil {
		return appRequest{}, err
	}
	if err := json.Unmarshal(pod["scaling"], &scaling); err != nil || scaling == nil {
		return appRequest{}, fmt.Errorf("pod %s has no scaling", app.ID)
	}
	scaling["instances"] = n
	pod["scaling"], err = json.Marshal(scaling)
	return appRequest{method: http.MethodPut, path: app.path(), body: pod}, err
}

func restartApp(_ *cobra.Command, _ *restAPI, app *appRow, _ []string) (appRequest, error) {
	if app.Kind == kindPod {
		return appRequest{}, fmt.Errorf("%s is a pod, which Marathon cannot restart: apply a change to it, such as a new label", app.ID)
	}
	return appRequest{method: http.MethodPost, path: app.path() + "/restart"}, nil
}

func deleteApp(cmd *cobra.Command, _ *restAPI, app *appRow, _ []string) (appRequest, error) {
	return appRequest{method: http.MethodDelete, path: app.path()},
		sure(cmd, fmt.Sprintf("This deletes the %s %s, with its %d running instances and any persistent volumes", app.Kind, app.ID, app.Running))
}
