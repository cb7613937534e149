package work

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	jobapi "github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

const maxSubmitRetries = 1000

// batchID has no dots, because ID.2 is the second attempt of a job. It leaves room for a tenant's
// prefix and a member's suffix.
var batchID = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,99}$`)

type submitFlags struct {
	run      runFlags
	files    submitFileFlags
	launcher string
	id       string
	array    string
	after    []string
	retries  int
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
	addLauncherFlag(cmd, &f.launcher)
	flags := cmd.Flags()
	flags.StringVar(&f.id, "id", "", "the job's `ID`; submitting the same job with it again creates nothing; a random one by default")
	flags.StringVar(&f.array, "array", "", "run once for each $MEROS_ARRAY_INDEX of `FIRST-LAST[:STEP][%AT_ONCE]`, up to 500000 times; once by default")
	flags.StringSliceVar(&f.after, "after", nil, "start when the jobs with these `IDS` have succeeded, and fail if one does not; at once by default")
	_ = cmd.RegisterFlagCompletionFunc("after", func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return askForNames(cmd, sourcesOf(cmd, "JOB"), typed), cobra.ShellCompDirectiveNoFileComp
	})
	flags.IntVar(&f.retries, "retries", 0, "`number` of times that a job, or a member of an array, runs again after it has failed; none by default")
	flags.BoolVar(&f.wait, "wait", false, "wait for the job's end, and exit with its status")
	flags.Lookup("max-time").Usage = "kill each attempt after this long, including the time for --image and --uri;\n" +
		"a short limit lets it start ahead of larger work that waits; none by default"
	return cmd
}

func (f *submitFlags) submit(cmd *cobra.Command, args []string) error {
	submission, err := f.submission(cmd, args)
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
		if err := f.attachFiles(cmd, s.master, jobs, &submission); err != nil {
			return err
		}
		ids, err := jobs.Submit(cmd.Context(), submission)
		if err != nil || len(ids) != 1 {
			return f.explain(cmd.Context(), jobs, cmp.Or(err, errors.New("the launcher has answered without the job's ID")))
		}
		cmdutil.PrintLine(cmd.OutOrStdout(), "%s", ids[0])
		if f.wait {
			return awaitBatchJob(cmd, jobs, ids[0])
		}
		return nil
	})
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
	case cmd.Flags().Changed("id") && !batchID.MatchString(f.id):
		return cmdutil.BadFlag("id", f.id, "must have 1 to 100 letters, digits, dashes and underscores, and begin with a letter or a digit")
	case f.retries < 0 || f.retries > maxSubmitRetries:
		return cmdutil.BadFlag("retries", strconv.Itoa(f.retries), fmt.Sprintf("must be from 0 to %d", maxSubmitRetries))
	case slices.Contains(f.after, ""), cmd.Flags().Changed("after") && len(f.after) == 0:
		return cmdutil.BadFlag("after", strings.Join(f.after, ","), "must be the IDs of jobs, separated by commas")
	case len(f.after) > launcher.MaxDependencies:
		return cmdutil.Usagef("--after names %d jobs: at most %d are allowed", len(f.after), launcher.MaxDependencies)
	case slices.Contains(f.after, f.id):
		return cmdutil.BadFlag("after", f.id, "must not be the job's own ID: that is a cycle, and the job would never start")
	}
	return nil
}

// submission returns the job. It depends on nothing but the flags and the script, so that the launcher
// recognizes one that is submitted again.
func (f *submitFlags) submission(cmd *cobra.Command, args []string) (none jobapi.Submission, err error) {
	if err := f.check(cmd); err != nil {
		return none, err
	}
	spec, err := f.task(cmd, args)
	if err != nil {
		return none, err
	}
	if cmd.Flags().Changed("array") {
		if spec.Array, err = parseArray(f.array); err != nil {
			return none, cmdutil.BadFlag("array", f.array, err.Error())
		}
	}
	// A random ID has no dash, so it is in no tenant's part of the IDs.
	f.id = cmp.Or(f.id, "j"+strings.ToLower(rand.Text()[:9]))
	spec.Task.ID = offer.TaskID(f.id)
	after, retry := slices.Compact(slices.Sorted(slices.Values(f.after))), &launcher.Retry{Failures: f.retries}
	if !f.run.isGang() {
		spec = f.run.single(spec)
		spec.After, spec.Retry = after, retry
		return jobapi.Submission{Tasks: []launcher.Task{spec}}, nil
	}
	if spec.Array != nil {
		return none, cmdutil.BadFlag("array", f.array, "must not be set with --count or --mpi; submit a job for each gang")
	}
	group := f.run.gang(f.id, spec)
	group.After, group.Retry = after, retry
	return jobapi.Submission{Groups: []launcher.Group{group}}, nil
}

// task returns what meros run would run for the command or the script.
func (f *submitFlags) task(cmd *cobra.Command, args []string) (spec launcher.Task, err error) {
	var file *batchScript
	switch {
	case len(args) > 0 && cmd.ArgsLenAtDash() != 0:
		if f.run.entryArgs {
			return spec, cmdutil.BadFlag("args", "true", "must not be set with a script; write the arguments after --")
		}
		if file, err = readBatchScript(cmd, args[0]); err != nil {
			return spec, err
		}
		for _, arg := range args[1:] {
			if flag, _, _ := strings.Cut(arg, "="); slices.Contains([]string{"--array", "--after", "--cpus", "--mem"}, flag) {
				cmdutil.PrintNotice(cmd.ErrOrStderr(), "%s follows the script, so it is passed to the script; flags of submit come before it", flag)
			}
		}
		f.run.name, args = cmp.Or(f.run.name, file.name), file.command(args[1:])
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
	if file != nil {
		c.Environment = append(c.Environment, offer.Variable{Name: scriptVariable, Value: file.text})
	}
	// No client stays to start the clock after the download. The launcher knows the caller's role.
	spec.Task.MaxCompletion, spec.Role = f.run.maxTime, ""
	if cmd.Flags().Changed("role") {
		spec.Role = f.run.role
	}
	return spec, nil
}

// explain words a refusal in terms of the flags.
func (f *submitFlags) explain(ctx context.Context, jobs *jobclient.Client, err error) error {
	refusal, refused := errors.AsType[*client.Error](err)
	switch {
	case !refused || refusal.Status >= http.StatusInternalServerError && refusal.Status != http.StatusInsufficientStorage:
		return fmt.Errorf("%w; the job may have been stored, so submit it again with --id %s", err, f.id)
	case refusal.Status == http.StatusNotFound:
		for _, id := range f.after {
			if _, err := jobs.Get(ctx, id); errors.Is(err, client.ErrNotFound) {
				return cmdutil.BadFlag("after", id, "no job has this ID, or its record has expired; meros batch lists them")
			}
		}
	case refusal.Status == http.StatusConflict:
		if other, err := jobs.Get(ctx, f.id); err == nil {
			return fmt.Errorf("--id %q: the job %s exists, with another command, script or flags; choose another ID, or use meros batch forget", f.id, other.ID)
		}
	}
	return err
}

var arraySyntax = regexp.MustCompile(`^(\d+)(?:-(\d+)(?::(\d+))?)?(?:%(\d+))?$`)

// parseArray reads the value of --array. Its error says what is allowed.
func parseArray(text string) (*launcher.Array, error) {
	parts := arraySyntax.FindStringSubmatch(strings.TrimSpace(text))
	if parts == nil {
		return nil, errors.New("must be one range FIRST-LAST[:STEP][%AT_ONCE], as in 1-1000%50")
	}
	var n [4]int
	for i, digits := range []string{parts[1], cmp.Or(parts[2], parts[1]), cmp.Or(parts[3], "1"), cmp.Or(parts[4], "0")} {
		number, err := strconv.ParseInt(digits, 10, 32)
		if err != nil {
			return nil, errors.New("must have numbers of at most 2147483647")
		}
		n[i] = int(number)
	}
	a := &launcher.Array{First: n[0], Last: n[1], Step: n[2], Parallel: n[3]}
	switch {
	case a.Last < a.First:
		return nil, fmt.Errorf("must not end before it begins; write %d-%d", a.Last, a.First)
	case a.Step == 0:
		return nil, errors.New("must have a STEP of 1 or more")
	case parts[4] != "" && a.Parallel == 0:
		return nil, errors.New("must let 1 or more members run at once; without % there is no limit")
	case (a.Last-a.First)/a.Step >= core.MaxArray:
		return nil, fmt.Errorf("must have at most %d members; submit several arrays", core.MaxArray)
	}
	return a, nil
}
