package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/jsondiff"
	"github.com/meros-project/meros/master/client"
)

// An applier checks definitions with Marathon and Chronos, and then submits them.
type applier struct {
	deployFlags
	dryRun, prune bool

	cmd               *cobra.Command
	marathon, chronos *restAPI // nil if no definition needs it
	defs              []*definition
	problems          []string
}

func newApply() *cobra.Command {
	a := &applier{}
	cmd := restCommand("apply FILE...", "Create or update Marathon apps, pods and groups and Chronos jobs", []string{marathonName, chronosName}, a.run)
	cmd.Long = `Create or update Marathon apps, pods and groups and Chronos jobs.

A file holds JSON or YAML, with one definition, a list or several documents; "-" is standard input.
Every definition is checked first, and if one has an error, nothing is applied. A definition
replaces the current one: fields that it leaves out get their defaults.

The command follows the deployments to their end and says why instances wait. It exits with
status 1 if a deployment is rolled back or cancelled, or if its new instances keep failing.`
	cmd.Example = "  meros apply web.yaml backup.json\n  meros apply --dry-run web.yaml"
	cmd.Flags().BoolVar(&a.dryRun, "dry-run", false, "show what would change and whether it would fit, and change nothing")
	cmd.Flags().BoolVar(&a.prune, "prune", false, "allow a group to remove the apps and pods that it no longer lists")
	a.deployFlags.add(cmd)
	addJSON(cmd)
	return cmd
}

func (a *applier) run(cmd *cobra.Command, s *restSession, files []string) (err error) {
	a.cmd = cmd
	if a.defs, a.problems = readDefinitions(cmd.InOrStdin(), files); len(a.problems) > 0 {
		return a.reportProblems()
	}
	for _, d := range a.defs {
		api, name := &a.marathon, marathonName
		if d.kind == kindJob {
			api, name = &a.chronos, chronosName
		}
		if *api == nil {
			if *api, err = s.find(cmd.Context(), name); err != nil {
				return err
			}
		}
		if err := a.plan(cmd.Context(), d); err != nil {
			return err
		}
	}
	if err := a.planTogether(cmd.Context()); err != nil {
		return err
	}
	if len(a.problems) > 0 {
		return a.reportProblems()
	}
	if a.dryRun {
		if err := a.estimateFit(cmd.Context(), s.master); err != nil {
			return err
		}
		return a.printChanges()
	}
	started, err := a.submit(cmd.Context())
	if err == nil {
		err = a.printChanges()
	}
	if err != nil || a.marathon == nil || a.detach {
		return err
	}
	earlier, err := a.stillDeploying(cmd.Context(), started)
	if err != nil {
		return err
	}
	return a.follow(cmd, a.marathon, append(started, earlier...))
}

// stillDeploying finds unchanged apps whose deployment has not ended, so that running the command
// again does not report success too early.
func (a *applier) stillDeploying(ctx context.Context, started []rollout) (earlier []rollout, err error) {
	rows, err := listApps(ctx, a.marathon, "")
	for _, app := range rows {
		defines := func(d *definition) bool { return d.id == app.ID || d.kind == kindGroup && spec.Under(app.ID, d.id) }
		follows := func(r rollout) bool { return slices.Contains(r.ids, app.ID) }
		if app.Deploying && slices.ContainsFunc(a.defs, defines) && !slices.ContainsFunc(started, follows) {
			earlier = append(earlier, rollout{Version: app.deployments[0], ids: []string{app.ID}})
		}
	}
	return earlier, err
}

func (a *applier) reportProblems() error {
	for _, p := range a.problems {
		printLine(a.cmd.ErrOrStderr(), "%s", p)
	}
	return errors.New("nothing was applied")
}

func (a *applier) ofKind(kind string) []*definition {
	return slices.DeleteFunc(slices.Clone(a.defs), func(d *definition) bool { return d.kind != kind })
}

// planQuery lets a dry run see past a deployment in progress.
func (a *applier) planQuery() string { return fmt.Sprintf("?force=%v", a.force || a.dryRun) }

// plan asks what one definition would change. A refusal is a problem of the file, not an error.
func (a *applier) plan(ctx context.Context, d *definition) error {
	var answer struct {
		Changes  []change
		change   // of a job
		Warnings []string
	}
	api, path, body, prefix := a.marathon, "/v2/plan/pods", any(d.raw), ""
	switch d.kind {
	case kindApp:
		path, body, prefix = "/v2/plan/apps", []json.RawMessage{d.raw}, "/0"
	case kindGroup:
		path = "/v2/plan/groups" + d.id
	case kindJob:
		api, path = a.chronos, "/v1/scheduler/plan"
	}
	if err := api.do(ctx, http.MethodPost, path+a.planQuery(), body, &answer); err != nil {
		return a.noteRefusal(d, prefix, err)
	}
	for _, w := range answer.Warnings {
		field, text, _ := strings.Cut(strings.TrimPrefix(w, prefix), ": ")
		printLine(a.cmd.ErrOrStderr(), "%s", d.problem(field, "warning: %s", text))
	}
	d.changes = answer.Changes
	if d.kind == kindJob && len(jsondiff.Definitions(answer.Before, answer.After)) > 0 {
		d.changes = []change{{ID: d.id, Before: answer.Before, After: answer.After}}
	}
	for i := range d.changes {
		c := &d.changes[i]
		c.complete(d.kind == kindJob)
		if c.Action == actionRemove && !a.prune && !a.dryRun {
			a.problems = append(a.problems, d.problem("", "would remove %s, which it does not list (allowed: with --prune)", c.ID))
		}
	}
	return nil
}

// noteRefusal adds the problems that a server has found in d, or returns an error of another sort.
func (a *applier) noteRefusal(d *definition, prefix string, err error) error {
	refusal, ok := errors.AsType[*client.Error](err)
	switch {
	case !ok || refusal.Status >= 500 || refusal.Status == http.StatusUnauthorized || refusal.Status == http.StatusTooManyRequests:
		return err
	case refusal.Status == http.StatusNotFound || refusal.Status == http.StatusMethodNotAllowed:
		return fmt.Errorf("%w; meros apply needs a Marathon and a Chronos that can check definitions, so upgrade it", err)
	}
	var said struct {
		Field   string
		Details []spec.Problem
	}
	_ = json.Unmarshal(refusal.Body, &said) // without details, the message is shown
	for _, p := range said.Details {
		a.problems = append(a.problems, d.problem(strings.TrimPrefix(p.Path, prefix), "%s", strings.Join(p.Errors, "; ")))
	}
	if len(said.Details) == 0 {
		message := strings.TrimLeft(strings.TrimPrefix(refusal.Message, said.Field), ": ")
		a.problems = append(a.problems, d.problem(said.Field, "%s", message))
	}
	return nil
}

// planTogether checks what no definition shows alone, such as a cycle of dependencies.
func (a *applier) planTogether(ctx context.Context) error {
	if len(a.problems) > 0 {
		return nil
	}
	if apps := a.ofKind(kindApp); len(apps) > 1 {
		if err := a.marathon.do(ctx, http.MethodPost, "/v2/plan/apps"+a.planQuery(), bodies(apps), nil); err != nil {
			return fmt.Errorf("nothing was applied, because the apps do not work together: %w", err)
		}
	}
	if a.chronos == nil {
		return nil
	}
	existing, err := listJobs(ctx, a.chronos)
	if err != nil {
		return err
	}
	jobs, problems := orderJobs(a.ofKind(kindJob), existing)
	a.defs = append(slices.DeleteFunc(a.defs, func(d *definition) bool { return d.kind == kindJob }), jobs...)
	a.problems = problems
	return nil
}

func bodies(defs []*definition) (list []json.RawMessage) {
	for _, d := range defs {
		list = append(list, d.raw)
	}
	return list
}

// orderJobs puts parents before their children, and reports missing parents and cycles.
func orderJobs(jobs []*definition, existing []chronos.Job) (ordered []*definition, problems []string) {
	parents, defined := map[string][]string{}, map[string]*definition{}
	for _, j := range existing {
		parents[j.Name] = j.Parents
	}
	for _, d := range jobs {
		defined[d.id] = d
		for _, c := range d.changes {
			var j struct{ Parents []string }
			_ = json.Unmarshal(c.After, &j) // Chronos wrote it
			parents[d.id] = j.Parents
		}
	}
	done := map[string]bool{} // false while a job's ancestors are visited
	var visit func(name string, from *definition)
	visit = func(name string, from *definition) {
		_, known := parents[name]
		switch finished, seen := done[name]; {
		case !known:
			problems = append(problems, from.problem("parents", "%q is not a job, here or in Chronos", name))
		case seen && !finished:
			problems = append(problems, from.problem("parents", "%q would depend on itself", name))
		case !seen:
			done[name] = false
			if defined[name] != nil {
				from = defined[name]
			}
			for _, p := range parents[name] {
				visit(p, from)
			}
			done[name] = true
			if defined[name] != nil {
				ordered = append(ordered, defined[name])
			}
		}
	}
	for _, d := range jobs {
		visit(d.id, d)
	}
	return ordered, problems
}

// submit sends the definitions that change something. All apps go in one request, so that they
// are deployed in the order of their dependencies.
func (a *applier) submit(ctx context.Context) (started []rollout, err error) {
	var applied []string
	send := func(api *restAPI, method, path string, body any, defs ...*definition) {
		var r rollout
		for _, d := range defs {
			for _, c := range d.changes {
				r.ids = append(r.ids, c.ID)
			}
		}
		if err != nil || len(r.ids) == 0 && (len(defs) == 0 || defs[0].kind != kindGroup) { // a group has settings of its own
			return
		}
		if api == a.chronos {
			err = api.do(ctx, method, path, body, nil)
		} else if err = api.do(ctx, method, path+fmt.Sprintf("?partialUpdate=false&force=%v", a.force), body, &r); len(r.ids) > 0 {
			started = append(started, r)
		}
		if err != nil {
			err = fmt.Errorf("%s: %w; applied before it: %s", defs[0].at(""), err, cmp.Or(strings.Join(applied, ", "), "nothing"))
		}
		applied = append(applied, r.ids...)
	}
	for _, d := range a.ofKind(kindGroup) {
		send(a.marathon, http.MethodPut, "/v2/groups"+d.id, d.raw, d)
	}
	send(a.marathon, http.MethodPut, "/v2/apps", bodies(a.ofKind(kindApp)), a.ofKind(kindApp)...)
	for _, d := range a.ofKind(kindPod) {
		if len(d.changes) > 0 && d.changes[0].Action == actionCreate {
			send(a.marathon, http.MethodPost, "/v2/pods", d.raw, d)
		} else {
			send(a.marathon, http.MethodPut, "/v2/pods"+d.id, d.raw, d)
		}
	}
	for _, d := range a.ofKind(kindJob) {
		if len(d.changes) > 0 && hasField(d.changes[0].After, "parents") {
			send(a.chronos, http.MethodPost, "/v1/scheduler/dependency", d.raw, d)
		} else {
			send(a.chronos, http.MethodPost, "/v1/scheduler/iso8601", d.raw, d)
		}
	}
	return started, err
}

func (a *applier) printChanges() error {
	out, all := a.cmd.OutOrStdout(), []change{}
	for _, d := range a.defs {
		all = append(all, d.changes...)
		if len(d.changes) == 0 {
			all = append(all, change{Kind: d.kind, ID: d.id, Action: actionNone})
		}
	}
	if wantsJSON(a.cmd) {
		return printJSON(out, all)
	}
	for _, c := range all {
		c.print(out, a.dryRun)
	}
	return nil
}
