package work

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/api/wording"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/cli/apply"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/offer"
)

// maxStatusShown is how many characters of a status a list of objects shows.
const maxStatusShown = 80

// objectCommand returns a command whose arguments are KIND, KIND NAME or KIND/NAME.
func objectCommand(use, short string, services []string, run func(cmd *cobra.Command, s *restSession, args []string) error) *cobra.Command {
	split := func(args []string) []string {
		if len(args) != 1 || isAppID(args[0]) {
			return args
		}
		return strings.SplitN(strings.TrimSuffix(args[0], "/"), "/", 2)
	}
	cmd := restCommand(use, short, append(services, controllerFlag), func(cmd *cobra.Command, s *restSession, args []string) error {
		return run(cmd, s, split(args))
	})
	cmd.Args = func(cmd *cobra.Command, args []string) error { return cmdutil.ArgsOfUse(cmd, split(args)) }
	return cmd
}

// isAppID reports whether an argument is an app's absolute ID, such as /shop/db.
func isAppID(arg string) bool { return strings.HasPrefix(arg, "/") }

// findController checks the arguments of an objectCommand, and finds the controller of their kind.
func (s *restSession) findController(ctx context.Context, args []string) (api *restAPI, kind, name string, err error) {
	var names [2]string
	for i, arg := range args {
		if names[i], err = apply.CheckName([]string{"kind", "name"}[i], arg); err != nil {
			return nil, "", "", cmdutil.Usagef("%w", err)
		}
	}
	api, err = s.findKind(ctx, names[0])
	return api, names[0], names[1], err
}

func newGet() *cobra.Command {
	var labels []string
	cmd := objectCommand("get [KIND] [NAME]", "List apps, jobs, batch jobs and the objects of controllers, or show one", []string{marathonName, chronosName}, func(cmd *cobra.Command, s *restSession, args []string) error {
		if len(args) == 1 && isAppID(args[0]) && len(labels) == 0 {
			return getBuiltIn(cmd, s, kindApp, []string{kindApp, args[0]})
		}
		if builtIn := s.builtInKind(cmd.Context(), args); builtIn != "" {
			if len(labels) > 0 {
				return cmdutil.BadFlag("label", labels[0], "needs the KIND of a controller; meros batch --label selects batch jobs")
			}
			return getBuiltIn(cmd, s, builtIn, args)
		}
		api, kind, name, err := s.findController(cmd.Context(), args)
		if err != nil {
			return err
		}
		if name != "" && len(labels) > 0 {
			return cmdutil.Usagef("--label selects from a list (allowed: a name or --label)")
		}
		if name != "" {
			o, err := getObject(cmd.Context(), api, kind, name)
			if err != nil {
				return err
			}
			return printObject(cmd, o)
		}
		objects, err := listObjects(cmd.Context(), api, kind, labels)
		if err != nil {
			return err
		}
		return cmdutil.PrintList(cmd, objects, "NAME\tSTATE\tREADY\tGENERATION\tOWNER\tSTATUS", func(o kindapi.Object) []string {
			status := []rune(compactJSON(o.Status))
			if len(status) > maxStatusShown {
				status = append(status[:maxStatusShown], '…')
			}
			return []string{o.Name, o.State(), fmt.Sprintf("%d/%d", o.ReadyCount, o.Unfinished()), fmt.Sprint(o.Generation), cmdutil.OrDash(o.Owner), cmdutil.OrDash(string(status))}
		})
	})
	cmd.Long = `List the objects of a kind that you may view. With a name, show that object's spec, status, tasks and
last error. A kind is served by a program that is built on the package framework/controller.

The kinds apps, jobs and batch stand for meros apps, meros jobs and meros batch, unless a controller
serves a kind of that name. Without a KIND, or with all or list, list the work of all kinds.
An app's ID that begins with a slash needs no KIND.`
	cmd.Example = "  meros get\n  meros get apps\n  meros get cache\n  meros get cache sessions --json"
	cmd.Flags().StringArrayVar(&labels, "label", nil, "list only the objects that have this `KEY=VALUE`; may be repeated (default all)")
	cmdutil.AddJSON(cmd)
	return cmd
}

// htmlUnescaper undoes what encoding/json does for HTML. Its first pair skips escaped backslashes.
var htmlUnescaper = strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&")

func compactJSON(raw json.RawMessage) string {
	var out bytes.Buffer
	_ = json.Compact(&out, raw) // it was decoded, or is empty
	return htmlUnescaper.Replace(out.String())
}

func printObject(cmd *cobra.Command, o *kindapi.Object) error {
	out := cmd.OutOrStdout()
	if cmdutil.WantsJSON(cmd) {
		return cmdutil.PrintJSON(out, o)
	}
	rows := [][]string{{"Object:", o.Kind + "/" + o.Name}, {"State:", o.State()}, {"Owner:", o.Owner},
		{"Generation:", fmt.Sprintf("%d (observed: %d)", o.Generation, o.Observed)}, {"Updated:", o.Updated.Local().Format(time.DateTime)},
		{"Ready:", fmt.Sprintf("%d of %d", o.ReadyCount, o.Unfinished())}, {"Volumes:", strings.Join(o.Volumes, ", ")},
		{"Spec:", compactJSON(o.Spec)}, {"Status:", compactJSON(o.Status)}}
	rows = append(rows, inputRows(o)...)
	label := "Error:"
	for line := range strings.Lines(o.Error) {
		rows, label = append(rows, []string{label, strings.TrimSpace(line)}), ""
	}
	if err := cmdutil.PrintTable(out, "", slices.DeleteFunc(rows, func(r []string) bool { return r[1] == "" })); err != nil || len(o.Tasks) == 0 {
		return err
	}
	fmt.Fprintln(out)
	shown := o.Tasks[:min(len(o.Tasks), maxTasksShown)]
	err := cmdutil.PrintList(cmd, shown, "KEY\tSTATE\tTASK\tSLAVE\tFAILURES\tMESSAGE", func(t kindapi.Task) []string {
		return []string{t.Key, t.Condition(), string(t.ID), cmdutil.OrDash(t.Slave), fmt.Sprint(t.Failures), cmdutil.OrDash(wording.CauseFirst(t.Why))}
	})
	if more := max(o.TaskCount, len(o.Tasks)) - len(shown); more > 0 {
		cmdutil.PrintLine(out, "and %d more (--json lists up to 1,000)", more)
	}
	return err
}

// explainObject says what holds an object up: its pass, the first task that is not ready, and the last
// that has failed for good.
func explainObject(o *kindapi.Object) string {
	var causes string
	held := slices.DeleteFunc(slices.Clone(o.Tasks), func(t kindapi.Task) bool { return t.Ready || t.Ended })
	if len(held) > 0 {
		t := held[max(0, slices.IndexFunc(held, func(t kindapi.Task) bool { return t.State == kindapi.Waiting }))]
		causes = strings.TrimSuffix(fmt.Sprintf("; %s is %s: %s", t.Key, t.Condition(), wording.CauseFirst(t.Why)), ": ")
	}
	for _, t := range slices.Backward(o.Tasks) {
		if t.Ended && !t.Stopping && t.State != offer.Finished.String() {
			causes += fmt.Sprintf("; %s has ended and is not retried: %s", t.Key, cmp.Or(t.Why, t.State))
			break
		}
	}
	if causes == "" && o.State() == kindapi.Reconciled && len(o.Tasks) >= o.TaskCount {
		return fmt.Sprintf("no task waits: %d of %d are ready", o.ReadyCount, o.Unfinished())
	}
	return fmt.Sprintf("%s; %d of %d tasks ready%s", o.Summary(), o.ReadyCount, o.Unfinished(), causes)
}

type deleteFlags struct {
	wipe, force, detach bool
	timeout             time.Duration
}

func newDelete() *cobra.Command {
	f := &deleteFlags{}
	cmd := objectCommand("delete KIND NAME", "Delete an object of a controller, and stop its tasks", nil, f.run)
	cmd.Long = `Delete an object of a controller, and wait until its tasks have ended and it is gone. Neither the kind
nor the name may be abbreviated. An object that has persistent volumes is deleted only with --wipe.
Their data then wait in the trash: run meros apply --await-data, and then meros volumes recover.`
	cmd.Example = "  meros delete cache sessions"
	checkArgs := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 && isAppID(args[0]) {
			return cmdutil.Usagef("delete: %.200q is an app's ID; use meros apps delete", args[0])
		}
		return checkArgs(cmd, args)
	}
	cmd.Flags().BoolVar(&f.wipe, "wipe", false, "also destroy the object's persistent volumes and their data")
	cmd.Flags().BoolVar(&f.force, "force", false, "skip the kind's finalizer, and remove the object before its tasks have ended")
	cmd.Flags().BoolVarP(&f.detach, "detach", "d", false, "do not wait until the object is gone")
	cmd.Flags().DurationVar(&f.timeout, "timeout", 0, "fail if the object is not gone after this long; the deletion continues; by default no limit")
	cmdutil.AddConfirmationFlags(cmd)
	return cmd
}

// nameObjectVolumes names an object's volumes by their keys, and in full if the masters list them.
func nameObjectVolumes(cmd *cobra.Command, s *restSession, o *kindapi.Object) string {
	names := fmt.Sprintf("the volumes of its keys %q", o.Volumes)
	if s.master == nil {
		return names
	}
	for _, v := range surveyVolumes(cmd, s.master).Volumes {
		if v.Object() == o.Kind+"/"+o.Name {
			names += ", " + v.String()
		}
	}
	return names
}

func (f *deleteFlags) run(cmd *cobra.Command, s *restSession, args []string) error {
	api, kind, name, err := s.findController(cmd.Context(), args)
	if err != nil {
		return err
	}
	o, err := getObject(cmd.Context(), api, kind, name)
	if err != nil {
		return err
	}
	id := "object " + kind + "/" + name
	what := fmt.Sprintf("This deletes %s and stops its tasks (%d)", id, o.TaskCount)
	var destroyed string
	if f.wipe && len(o.Volumes) > 0 {
		destroyed = nameObjectVolumes(cmd, s, o) + "; " + s.wayBackOfOwners(cmd, kind+"/"+name)
		what += ", and destroys " + destroyed
	} else if len(o.Volumes) > 0 && !o.Deleting {
		return fmt.Errorf("%s has persistent volumes; --wipe deletes it with their data", id)
	}
	if goOn, err := confirmDestruction(cmd, id, id, what); !goOn {
		return err
	}

	if err := api.do(cmd.Context(), http.MethodDelete, fmt.Sprintf("/v1/objects/%s?wipe=%v&force=%v", name, f.wipe, f.force), nil, nil); err != nil {
		return err
	}
	if destroyed != "" {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "deleting %s destroys %s", id, destroyed)
	}
	if f.detach {
		cmdutil.PrintLine(cmd.OutOrStdout(), "%s: is being deleted", id)
		return nil
	}
	ctx, cancel := apply.Within(cmd.Context(), f.timeout)
	defer cancel()
	progress := cmdutil.NewProgress(cmd.ErrOrStderr())
	err = apply.PollObject(ctx, api.do, name, func(o *kindapi.Object) (bool, error) {
		if o == nil || !o.Deleting { // the latter is a new object of that name
			cmdutil.PrintLine(cmd.OutOrStdout(), "%s: deleted", id)
			return true, nil
		}
		progress.Say(id, "", fmt.Sprintf("%s; tasks left: %d", o.Summary(), o.TaskCount))
		if o.Error != "" {
			progress.Say(id, "advice", "if its clean-up fails because of the spec, save the output of `meros get "+kind+" "+name+" --json` as FILE, "+
				phrase.CorrectSpec.String())
		}
		return false, nil
	})
	return cmp.Or(cmdutil.Interrupted(cmd.Context()), err)
}
