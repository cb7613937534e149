package work

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

const maxSubmitRetries = 1000

// batchID has no dots, because ID.2 is the second attempt of a job. It leaves room for a tenant's
// prefix and a member's suffix.
var batchID = lazy.Regexp(`^[A-Za-z0-9][A-Za-z0-9_-]{0,99}$`)

// afterFlags are the flags for dependencies, each with the end that it waits for.
var afterFlags = [...]struct{ name, usage string }{
	{"after", "have succeeded, and fail if one does not"},
	{"after-any", "have ended in any way"},
	{"after-failure", "have failed or were cancelled, and fail if one succeeds"},
}

type submitFlags struct {
	run      runFlags
	files    submitFileFlags
	process  submitProcessFlags
	launcher string
	id       string
	array    string
	after    [len(afterFlags)][]string
	again    bool
	hold     bool
	retries  int
	memory   submitMemoryFlags
	wait     bool
}

func newSubmit() *cobra.Command {
	f := &submitFlags{}
	cmd := &cobra.Command{
		Use:   "submit [flags] (SCRIPT | -- COMMAND) [ARGUMENT...]",
		Short: "Queue a script or a command as a batch job, and print its ID",
		Long: `Queue a script or a command as a batch job, and print its ID. The masters store the job, so it
needs neither this terminal nor this machine. meros batch shows how it is doing, and meros logs its output.

A SCRIPT is a file on this machine, or - for standard input. It is copied into the job. A COMMAND follows --,
and must exist on the slaves or in --image.`,
		Example: `  meros submit --cpus 4 --mem 8G --max-time 2h train.sh --epochs 10
  meros submit --array 1-1000%50 -- sh -c 'echo part $MEROS_ARRAY_INDEX'
  meros submit --id report --after train --retries 2 --wait report.py`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 && f.run.image == "" {
				return cmdutil.Usagef("submit: no script and no command, as in: meros submit job.sh, or meros submit -- echo hi")
			}
			return nil
		},
		RunE: f.submit,
	}
	f.run.addTaskFlags(cmd)
	f.files.add(cmd)
	f.process.add(cmd)
	f.memory.add(cmd)
	addLauncherFlag(cmd, &f.launcher)
	flags := cmd.Flags()
	flags.StringVar(&f.id, "id", "", "the job's `ID`; submitting the same job with it again creates nothing; a random one by default")
	flags.BoolVar(&f.again, "again", false, "forget the ended job that has this --id, with its outputs, and run this one in its place")
	flags.StringVar(&f.array, "array", "", "run once for each $MEROS_ARRAY_INDEX of `INDEXES[%AT_ONCE]`, as in 1-1000%50 or 3,7,10-20:2, up to 500000 times;\nonce by default")
	for i, flag := range afterFlags {
		flags.StringSliceVar(&f.after[i], flag.name, nil, "start when the jobs with these `IDS` "+flag.usage+"; at once by default")
		_ = cmd.RegisterFlagCompletionFunc(flag.name, func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
			return askForNames(cmd, sourcesOf(cmd, "JOB"), typed), cobra.ShellCompDirectiveNoFileComp
		})
	}
	flags.BoolVar(&f.hold, "hold", false, "do not start until meros batch release")
	flags.IntVar(&f.retries, "retries", 0, "`number` of times that a job, or a member of an array, runs again after it has failed; none by default")
	flags.BoolVar(&f.wait, "wait", false, "wait for the job's end, and exit with its status")
	cmdutil.AddTimeout(cmd, "wait", "the job goes on")
	cmdutil.AddJSON(cmd)
	flags.Lookup("max-time").Usage = "kill each attempt after this long, as in 90m, 2d or 2:00:00, including the time for --image and --uri;\n" +
		"a short limit lets it start ahead of larger work that waits; none by default"
	return cmd
}

func (f *submitFlags) submit(cmd *cobra.Command, args []string) error {
	spec, err := f.spec(cmd, args)
	if err != nil {
		return err
	}
	s := &restSession{flags: f.run.master}
	s.flags.LeaderWait = batchLeaderWait
	return s.with(func() error {
		jobs, err := findLauncher(cmd.Context(), s, cmp.Or(f.launcher, jobclient.BuiltIn))
		if err != nil {
			return err
		}
		if gang := gangWithRank(cmd.Context(), jobs, f.id); gang != "" {
			return fmt.Errorf("--id %q: it names a rank of the job %s; choose another ID", f.id, gang)
		}
		if err := f.run.takeWholeSlave(cmd, s.master, &spec); err != nil {
			return err
		}
		submission := f.submission(spec)
		if err := f.attachFiles(cmd, s.master, jobs, &submission, &spec.Task); err != nil {
			return err
		}
		if err := f.forgetEarlier(cmd.Context(), jobs, submission); err != nil {
			return err
		}
		ids, err := jobs.Submit(cmd.Context(), submission)
		if err != nil || len(ids) != 1 {
			return f.explain(cmd.Context(), jobs, cmp.Or(err, errors.New("the launcher has answered without the job's ID")))
		}
		if !cmdutil.WantsJSON(cmd) {
			if err := cmdutil.PrintLines(cmd.OutOrStdout(), ids[0]); err != nil {
				return unprinted(ids[0], err)
			}
		}
		f.run.warnOfNoRoom(cmd, s.master, jobs, ids[0], &spec)
		if !f.wait {
			return unprinted(ids[0], cmdutil.PrintIfJSON(cmd, map[string]string{"id": ids[0]}))
		}
		return cmdutil.Wait(cmd, func() error {
			j, outcome := (&resolver{restSession: s, cmd: cmd}).awaitBatchJob(jobs, ids[0])
			return cmp.Or(outcome, unprinted(ids[0], cmdutil.PrintIfJSON(cmd, j)))
		})
	})
}

// unprinted adds a job's ID to the error, if any, of printing it.
func unprinted(id string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the job is submitted as %s, but its ID could not be printed: %w", id, err)
}

// gangWithRank returns the gang that has a task of this ID, or "". The launcher frees the ID when the
// gang ends, but a job that took it would hide that rank's output.
func gangWithRank(ctx context.Context, jobs *jobclient.Client, id string) string {
	i := strings.LastIndexByte(id, '-')
	if _, err := strconv.Atoi(id[i+1:]); i < 0 || err != nil {
		return ""
	}
	if j, err := jobs.Get(ctx, id[:i]); err == nil && slices.Contains(j.Members, j.ID+id[i:]) {
		return j.ID
	}
	return ""
}

// check reports the first of submit's own flags with a value that is not allowed.
func (f *submitFlags) check(cmd *cobra.Command) error {
	switch {
	case cmd.Flags().Changed("id") && !batchID().MatchString(f.id):
		return cmdutil.BadFlag("id", f.id, "must have 1 to 100 letters, digits, dashes and underscores, and begin with a letter or a digit")
	case f.again && f.id == "":
		return cmdutil.BadFlag("again", "true", "needs --id")
	case f.again && slices.Contains(f.run.inputs, "batch:"+f.id):
		return cmdutil.BadFlag("in", "batch:"+f.id, "must not be the job that --again forgets")
	case f.retries < 0 || f.retries > maxSubmitRetries:
		return cmdutil.BadFlag("retries", strconv.Itoa(f.retries), fmt.Sprintf("must be from 0 to %d", maxSubmitRetries))
	case cmd.Flags().Changed("array") && f.run.isGang():
		return cmdutil.BadFlag("array", f.array, "must not be set with --count or --mpi; submit a job for each gang")
	}
	for i, ids := range f.after {
		switch name := afterFlags[i].name; {
		case slices.Contains(ids, ""), cmd.Flags().Changed(name) && len(ids) == 0:
			return cmdutil.BadFlag(name, strings.Join(ids, ","), "must be the IDs of jobs, separated by commas")
		case len(ids) > launcher.MaxDependencies:
			return cmdutil.Usagef("--%s names %d jobs: at most %d are allowed", name, len(ids), launcher.MaxDependencies)
		case slices.Contains(ids, f.id):
			return cmdutil.BadFlag(name, f.id, "must not be the job's own ID: that is a cycle, and the job would never start")
		}
		f.after[i] = slices.Compact(slices.Sorted(slices.Values(ids)))
	}
	for _, id := range f.after[2] {
		if slices.Contains(f.after[0], id) {
			return cmdutil.BadFlag("after-failure", id, "must not also be in --after: the job would never start; --after-any waits for either end")
		}
	}
	return nil
}

// spec checks the flags and returns the job's task. It depends on nothing but the flags, the script and
// what they ask to inherit, so that the launcher recognizes a job that is submitted again.
func (f *submitFlags) spec(cmd *cobra.Command, args []string) (spec launcher.Task, err error) {
	if err := f.check(cmd); err != nil {
		return spec, err
	}
	if spec, err = f.task(cmd, args); err != nil {
		return spec, err
	}
	if err := f.memory.check(cmd, &spec); err != nil {
		return spec, err
	}
	if cmd.Flags().Changed("array") {
		if spec.Array, err = jobclient.ParseIndices(f.array); err != nil {
			return spec, cmdutil.BadFlag("array", f.array, err.Error())
		}
	}
	// A random ID has no dash, so it is in no tenant's part of the IDs.
	f.id = cmp.Or(f.id, "j"+strings.ToLower(rand.Text()[:9]))
	spec.Task.ID = offer.TaskID(f.id)
	return spec, nil
}

// submission returns the job as one task or as a gang.
func (f *submitFlags) submission(spec launcher.Task) job.Submission {
	retry := &launcher.Retry{Failures: f.retries, MaxMemory: f.memory.most, MemoryFactor: f.memory.factor}
	if !f.run.isGang() {
		t := f.run.single(spec)
		t.After, t.AfterAny, t.AfterFailure, t.Held, t.Retry = f.after[0], f.after[1], f.after[2], f.hold, retry
		return job.Submission{Tasks: []launcher.Task{t}}
	}
	g := f.run.gang(f.id, spec)
	g.After, g.AfterAny, g.AfterFailure, g.Held, g.Retry = f.after[0], f.after[1], f.after[2], f.hold, retry
	return job.Submission{Groups: []launcher.Group{g}}
}

// task returns what meros run would run for the command or the script.
func (f *submitFlags) task(cmd *cobra.Command, args []string) (spec launcher.Task, err error) {
	var file *batchScript
	var scriptArgs []string
	switch {
	case len(args) > 0 && cmd.ArgsLenAtDash() != 0:
		if f.run.entryArgs {
			return spec, cmdutil.BadFlag("args", "true", "must not be set with a script; write the arguments after --")
		}
		if file, err = readBatchScript(cmd, args[0]); err != nil {
			return spec, err
		}
		for _, arg := range args[1:] {
			if flag, _, _ := strings.Cut(arg, "="); slices.Contains([]string{"--array", "--after", "--cpus", "--mem", "--max-time", "--hold"}, flag) {
				cmdutil.PrintNotice(cmd.ErrOrStderr(), "%s follows the script, so it is passed to the script; flags of submit come before it", flag)
			}
		}
		f.run.name = cmp.Or(f.run.name, file.name)
		scriptArgs = args[1:]
		args = file.command(scriptArgs, "")
	case len(args) > 0 && !f.run.entryArgs && !strings.HasPrefix(args[0], "-"):
		f.run.name = cmp.Or(f.run.name, path.Base(args[0]))
	}
	if spec, err = f.run.spec(cmd, args); err != nil {
		return spec, err
	}
	if spec.Task.HasInlineSecrets() {
		return spec, cmdutil.Usagef("--volume secret:FILE is not allowed for a batch job, whose description is stored; use meros secret set and --secret")
	}
	c := spec.Task.Command
	// The order of the flags must not make it another job. Of two values for a name, the later still wins.
	slices.SortStableFunc(c.Environment, func(a, b offer.Variable) int { return cmp.Compare(a.Name, b.Name) })
	text := strings.Join(args, " ")
	if file != nil {
		text += " " + file.text
	}
	warnOfSlurmVariables(cmd, text, c.Environment)
	if file != nil {
		c.Arguments = file.command(scriptArgs, carryVariables(&spec.Task)) // only now are the variables known
		c.Environment = append(c.Environment, offer.Variable{Name: jobclient.ScriptVariable, Value: file.text})
	}
	// No client stays to start the clock after the download. The launcher knows the caller's role.
	spec.Task.MaxCompletion, spec.Role = f.run.maxTime, ""
	if cmd.Flags().Changed("role") {
		spec.Role = f.run.role
	}
	return spec, f.process.apply(&spec)
}

// checkDependencies names the first of the --after flags whose job does not exist.
func (f *submitFlags) checkDependencies(ctx context.Context, jobs *jobclient.Client) error {
	for i, ids := range f.after {
		for _, id := range ids {
			if _, err := jobs.Get(ctx, id); errors.Is(err, client.ErrNotFound) {
				return cmdutil.BadFlag(afterFlags[i].name, id, "no job has this ID, or its record has expired; meros batch lists them")
			}
		}
	}
	return nil
}

// explain words a refusal in terms of the flags.
func (f *submitFlags) explain(ctx context.Context, jobs *jobclient.Client, err error) error {
	refusal, refused := errors.AsType[*client.Error](err)
	switch {
	case !refused || refusal.Status >= http.StatusInternalServerError && refusal.Status != http.StatusInsufficientStorage:
		return fmt.Errorf("%w; the job may have been stored, so submit it again with --id %s", err, f.id)
	case refusal.Status == http.StatusNotFound:
		return cmp.Or(f.checkDependencies(ctx, jobs), err)
	case refusal.Status == http.StatusConflict:
		if other, err := jobs.Get(ctx, f.id); err == nil {
			return fmt.Errorf("--id %q: the job %s exists, with another command, script, flags or content of its --in files, "+
				"or with the outputs of a job that has run again since; add --again, choose another ID, or use meros batch forget", f.id, other.ID)
		}
	}
	return err
}
