package work

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/apply"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

type applyFlags struct {
	deployFlags
	dryRun, prune, awaitData bool
	files                    []string
}

func newApply() *cobra.Command {
	f := &applyFlags{}
	cmd := restCommand("apply [FILE...]", "Create or update apps, pods, groups, Chronos jobs and objects from files", []string{marathonName, chronosName, controllerFlag}, f.run)
	cmd.Long = `Create or update Marathon apps, pods and groups, Chronos jobs, and the objects of controllers.

A file holds JSON or YAML, with one definition, a list or several documents; "-" is standard input.
Every definition is checked first, and if one has an error, nothing is applied. A definition
replaces the current one: fields that it leaves out get their defaults.

The command follows the deployments to their end and says why instances wait. It exits with
status 1 if a deployment is rolled back or cancelled, or if its new instances keep failing.

An object has the fields kind, name and spec. The command waits until its controller has acted on
the spec, not until its tasks are ready, and exits with status 1 if that keeps failing.

A deleted app or object starts again on empty volumes. With --await-data it waits for its data
instead, and the command prints the next step without following the deployments.`
	cmd.Example = "  meros apply web.yaml backup.json\n  meros apply --dry-run -f web.yaml"
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args)+len(f.files) == 0 {
			return cmdutil.Usagef("apply: no file: name one, or - for standard input")
		}
		return cmdutil.ArgsOfUse(cmd, slices.Concat(f.files, args))
	}
	cmd.Flags().StringArrayVarP(&f.files, "file", "f", nil, "a `FILE` to apply, like an argument; may be repeated; by default only the arguments")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show what would change and whether it would fit, and change nothing")
	cmd.Flags().BoolVar(&f.prune, "prune", false, "allow a group to remove the apps and pods that it no longer lists, and to destroy their persistent volumes")
	cmd.Flags().BoolVar(&f.awaitData, "await-data", false, "start no new app or object on empty volumes, but let it wait for meros volumes recover or restore")
	f.add(cmd)
	cmdutil.AddJSON(cmd)
	return cmd
}

func (f *applyFlags) run(cmd *cobra.Command, s *restSession, args []string) error {
	ctx := cmd.Context()
	warn := func(text string) { cmdutil.PrintLine(cmd.ErrOrStderr(), "%s", text) }
	connect := func(ctx context.Context, name string) (apply.API, error) {
		find := s.findKind
		if name == marathonName || name == chronosName {
			find = s.find
		}
		api, err := find(ctx, name)
		return api.do, err
	}
	a, err := apply.Plan(ctx, cmd.InOrStdin(), slices.Concat(f.files, args),
		apply.Options{Connect: connect, Warn: warn, NameSlave: s.slaveNamer(ctx), Force: f.force, Prune: f.prune, DryRun: f.dryRun, AwaitData: f.awaitData})
	if problems, ok := errors.AsType[apply.Problems](err); ok {
		for _, p := range problems {
			warn(p)
		}
		return errors.New("nothing was applied")
	}
	if err != nil {
		return err
	}
	missing, err := a.MissingSecrets(ctx, s.master)
	if err != nil {
		warn("warning: " + err.Error())
	}
	for _, text := range missing {
		warn("warning: " + text)
	}
	warnIfApplyUndoesScale(cmd, a)
	destroyed, owners := a.Destroyed()
	if len(destroyed) > 0 {
		wayBack := s.wayBackOfOwners(cmd, owners...)
		defer cmdutil.PrintNotice(cmd.ErrOrStderr(), "%s", wayBack)
	}

	var started []apply.Rollout
	if f.dryRun {
		err = a.EstimateFit(ctx, s.master)
	} else {
		started, err = a.Submit(ctx)
	}
	if err != nil && !f.dryRun && len(destroyed) > 0 {
		warn("warning: the part that was applied may have destroyed " + strings.Join(destroyed, ", "))
	}
	if err == nil {
		err = f.print(cmd, a.Changes())
	}
	if err == nil && f.dryRun && len(missing) > 0 {
		return errors.New("secrets are missing")
	}
	if err == nil && !f.dryRun && !f.detach {
		say, stop := explainHold(ctx, cmd.ErrOrStderr(), s.problems)
		err = a.AwaitObjects(ctx, f.timeout, say)
		stop()
	}
	if err != nil {
		return err
	}

	newOwners := a.NewVolumeOwners()
	if !f.awaitData {
		f.nameDeletedData(cmd, s, newOwners)
	} else if waiting, err := f.adviseRecovery(cmd, s, append(newOwners, alreadyAwaiting(cmd, s, a, started)...)); waiting || err != nil {
		return err // the deployment cannot end before the data are back
	}
	if f.dryRun || f.detach || a.Marathon() == nil {
		return nil
	}
	earlier, err := a.StillDeploying(ctx, started)
	if err != nil {
		return err
	}
	return f.follow(cmd, s, a.Marathon(), append(started, earlier...)...)
}

func (f *applyFlags) print(cmd *cobra.Command, changes []apply.Change) error {
	if cmdutil.WantsJSON(cmd) {
		return cmdutil.PrintJSON(cmd.OutOrStdout(), changes)
	}
	for _, c := range changes {
		for _, line := range c.Lines(f.dryRun) {
			cmdutil.PrintLine(cmd.OutOrStdout(), "%s", line)
		}
	}
	return nil
}
