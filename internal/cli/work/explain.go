package work

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/api/wording"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func newExplain() *cobra.Command {
	var role, slave string
	cmd := resolvingCommand("explain FRAMEWORK|APP|JOB|RUN|TASK", "Say why an app, a job or a run waits, or why a framework gets no offers", func(r *resolver, args []string) error {
		r.frameworks, r.inSlots = true, true
		s, err := r.resolve(args[0])
		if err != nil {
			return err
		}
		if s.kind == kindFramework || s.kind == kindRun && !s.ended {
			return r.explainFramework(s.framework, role, slave)
		}
		if role != "" || slave != "" {
			return cmdutil.Usagef("--role and --slave are for a framework or a run that waits, and %q is the %s", args[0], s)
		}
		why, err := r.explain(s)
		if err != nil {
			return err
		}
		why += r.nameReservingRuns(s, why)
		text := fmt.Sprintf("%s: %s\n", s, cmdutil.EscapeControls(why))
		if cmdutil.WantsJSON(r.cmd) {
			return cmdutil.PrintJSON(r.cmd.OutOrStdout(), map[string]string{"kind": s.kind, "id": s.id, "text": text})
		}
		return cmdutil.PrintLines(r.cmd.OutOrStdout(), text)
	})
	cmd.Long = `Say why an app, a job or a run has not started: what it lacks, or what it waits for.

For a framework, given by its id or name, say why it gets no offers, or what it will be offered. Each
line gives one cause, in the order in which the master checks them, and the smallest change that would
remove it. Slaves with the same cause share a line.` + namesHelp + objectsHelp
	cmd.Example = `  meros explain web
  meros explain marathon
  meros explain f-1 --role web --slave s-3`
	cmdutil.AddJSON(cmd)
	cmd.Flags().StringVar(&role, "role", "", "only in this `role`; by default in all of the framework's roles")
	cmd.Flags().StringVar(&slave, "slave", "", "only on the slave with this id or host `name`; by default on all")
	return cmd
}

func (r *resolver) explainFramework(framework offer.FrameworkID, role, slave string) error {
	ctx, out := r.cmd.Context(), r.cmd.OutOrStdout()
	only, err := cmdutil.SlaveID(ctx, r.master, slave)
	if err != nil {
		return err
	}
	query := url.Values{"framework": {string(framework)}, "role": {role}, "slave": {string(only)}}
	var answer json.RawMessage
	if err := r.master.Do(ctx, http.MethodGet, "/explain?"+query.Encode(), nil, &answer); err != nil {
		return err
	}
	if cmdutil.WantsJSON(r.cmd) {
		return cmdutil.PrintJSON(out, answer)
	}
	var said struct{ Text string }
	if err := json.Unmarshal(answer, &said); err != nil {
		return err
	}
	return cmdutil.PrintLines(out, said.Text)
}

// explain asks the subject's own scheduler, which answers a tenant who cannot see that framework.
func (r *resolver) explain(s *subject) (string, error) {
	switch {
	case s.kind == kindTask:
		t := s.task()
		return strings.TrimSuffix(fmt.Sprintf("does not wait: it is %s on slave %s: %s", t.State, t.Slave, t.Message), ": "), nil
	case s.kind == kindBatch:
		return r.explainBatchJob(s)
	case s.kind == kindObject:
		return explainObject(s.object), nil
	case s.ended:
		return "does not wait: it has ended", nil
	case s.api == nil:
		return "", fmt.Errorf("%s has tasks, but its scheduler was not found; give its address with --marathon or --chronos", s)
	case s.kind == kindJob:
		return r.explainJob(s)
	}
	app, err := r.appStatus(s)
	if err != nil || len(app.Waiting) > 0 {
		return app.Summary(), err
	}
	return fmt.Sprintf("no instance waits: it is %s, with %d of %d running", app.Summary(), app.Running, app.Instances), nil
}

func (r *resolver) appStatus(s *subject) (*marathonapi.Status, error) {
	apps, err := s.api.marathon().Statuses(r.cmd.Context(), s.id)
	return marathonapi.Find(apps, s.id), err
}

func (r *resolver) explainJob(s *subject) (string, error) {
	job, waiting, err := r.jobStatus(s)
	switch {
	case err != nil:
		return "", err
	case waiting != "":
		return "waiting: " + wording.CauseFirst(waiting), nil
	case s.job.State == "queued":
		return "a run is queued, and waits for its turn or for its next attempt", nil
	case s.job.State != "idle":
		return "no run waits for a slave: " + s.job.State + nameSilentSlave(s.tasks), nil
	case job.Disabled:
		return "is disabled, so it does not run by itself", nil
	case len(job.Parents) > 0:
		return "runs after " + strings.Join(job.Parents, ", "), nil
	case job.NextRun == "":
		return "no further run is scheduled", nil
	}
	return "its next run is due at " + job.NextRun, nil
}

// nameSilentSlave returns a clause about the latest unreachable task, if there is one. It does not advise
// meros gone, because Chronos may have given that run up already.
func nameSilentSlave(tasks []client.Task) string {
	for _, t := range slices.Backward(tasks) {
		if t.State == offer.Unreachable {
			return fmt.Sprintf("; task %s is on slave %s, which does not answer", t.ID, t.Slave)
		}
	}
	return ""
}

// explainBatchJob explains an array by its first member that waits.
func (r *resolver) explainBatchJob(s *subject) (string, error) {
	ctx, j := r.cmd.Context(), s.batch
	state := strings.ReplaceAll(string(j.State), "_", " ")
	if len(j.Children) > 0 && j.State == job.Running {
		state = batchProgress(&j)
		filter := job.Filter{Parent: j.ID, States: []job.State{job.Waiting, job.BackingOff}}
		page, err := s.launcher.List(ctx, job.Query{Filter: filter, OldestFirst: true, Limit: 1})
		if err == nil && len(page.Jobs) > 0 {
			j, err = s.launcher.Get(ctx, page.Jobs[0].ID)
			state += "; member " + j.ID
		}
		if err != nil {
			return "", err
		}
	}
	return strings.TrimSuffix(state+": "+cmp.Or(wording.CauseFirst(j.Why), j.Error), ": "), nil
}
