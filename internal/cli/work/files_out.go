package work

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func isNotFound(err error) bool { return errors.Is(err, client.ErrNotFound) }

func newFetch() *cobra.Command {
	s, name, overwrite := &restSession{}, "", false
	cmd := &cobra.Command{Use: "fetch JOB [DIR]", Short: "Download the outputs of a batch job", Args: cmdutil.ArgsOfUse,
		Long: `Download what a batch job has stored with --out into DIR, by default the current directory. Each member
of an array gets a directory named after its index. Files that are already there with the same content
are skipped, so an interrupted download can be repeated. If some members have stored none, the outputs of
the others are downloaded, and the exit status is 1.`,
		Example: "  meros fetch plot ./results"}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		s.flags.LeaderWait = batchLeaderWait
		return s.with(func() error {
			jobs, err := findLauncher(cmd.Context(), s, name)
			if err != nil {
				return err
			}
			t := newTransfer(cmd, s.master)
			return t.fetch(cmd.Context(), jobs, strings.TrimPrefix(args[0], "batch:"), append(args, ".")[1], overwrite)
		})
	}
	s.flags.Add(cmd)
	addLauncherFlag(cmd, &name)
	cmd.Flags().BoolVar(&overwrite, "overwrite", false, "replace files that have other content")
	return cmd
}

// endedJobs returns a job that has ended, or the members of an array that are in these states.
func endedJobs(ctx context.Context, jobs *jobclient.Client, j job.Job, limit int, states ...job.State) ([]job.Job, error) {
	if j.Array == nil {
		return []job.Job{j}, nil
	}
	members, _, err := jobs.Collect(ctx, job.Query{Filter: job.Filter{Parent: j.ID, States: states}, OldestFirst: true}, limit)
	for i := 0; i < len(members) && err == nil; i++ {
		members[i], err = jobs.Get(ctx, members[i].ID)
	}
	return members, err
}

func (t *transfer) fetch(ctx context.Context, jobs *jobclient.Client, name, dir string, overwrite bool) error {
	j, err := jobs.Find(ctx, name)
	if err != nil {
		return err
	}
	sources, err := endedJobs(ctx, jobs, j, 0, job.Succeeded, job.Failed, job.Cancelled)
	sources = slices.DeleteFunc(sources, func(j job.Job) bool { return j.State != job.Succeeded && j.Outputs == "" })
	switch {
	case err != nil:
		return err
	case j.State != job.Succeeded && len(sources) == 0:
		return fmt.Errorf("job %s has no outputs: its state is %s, and they are stored when it succeeds, or with --out-on-failure when it ends; "+
			"see meros batch show %[1]s", j.ID, j.State)
	}
	var entries []files.Entry
	for _, source := range sources {
		stored, err := t.listOutputs(ctx, &source)
		if err != nil {
			return err
		}
		for _, e := range stored {
			if j.Array != nil {
				e.Path = path.Join(strings.TrimPrefix(source.ID, j.ID+"_"), e.Path)
			}
			entries = append(entries, e)
		}
	}
	planned := func(n int, bytes int64) {
		t.begin("downloading", n, bytes)
		if n == 0 {
			cmdutil.PrintNotice(t.out, "%s is up to date", dir)
		}
	}
	if err := t.Fetch(ctx, entries, dir, overwrite, planned); err != nil || j.Array == nil {
		return err
	}
	if members := launcher.Array(*j.Array).Len(); len(sources) < members {
		return fmt.Errorf("fetched the outputs of only %d of the %d members; the others have not succeeded, or their records have expired; "+
			"see meros batch show %s", len(sources), members, cmdutil.ShellWord(j.ID))
	}
	return nil
}

// resultFile is the name under which fetch saves a call's result.
const resultFile = "result.json"

// listOutputs returns the files of a job, or else a result that was too large for its record.
func (t *transfer) listOutputs(ctx context.Context, j *job.Job) ([]files.Entry, error) {
	if hasOnlyStoredResult(j) {
		return []files.Entry{{Path: resultFile, Mode: 0o644, Ref: offer.FileRef(j.Result)}}, nil
	}
	if j.Outputs == "" {
		return nil, fmt.Errorf("job %s has no outputs that you may read; they are declared with meros submit --out", j.ID)
	}
	tree, err := t.Tree(ctx, j.Outputs)
	if err != nil {
		return nil, fmt.Errorf("list the outputs of job %s: %w", j.ID, err)
	}
	return tree.Entries, nil
}

func hasOnlyStoredResult(j *job.Job) bool {
	return j.State == job.Succeeded && j.Outputs == "" && files.IsRef(j.Result)
}

// fetchCommand returns the command that downloads a job's files from the launcher that cmd has used.
func fetchCommand(cmd *cobra.Command, id string) string {
	line := "meros fetch " + cmdutil.ShellWord(id)
	if name, _ := cmd.Flags().GetString("launcher"); name != "" {
		line += " --launcher " + cmdutil.ShellWord(name)
	}
	return line
}

// printStoredLogs prints the logs of a batch job that has ended, and reports whether it has stored any.
func (r *resolver) printStoredLogs(s *subject, out io.Writer, opts client.OutputOptions) (bool, error) {
	ctx := r.cmd.Context()
	if s.kind != kindBatch || !s.ended || s.checkOneFramework() != nil {
		return false, nil
	}
	if first, err := endedJobs(ctx, s.launcher, s.batch, 1); err != nil || len(first) == 0 || first[0].Logs == "" {
		return false, nil
	}
	jobs, limit := []job.Job{s.batch}, r.memberLimit()
	if s.batch.Array != nil {
		var err error
		if jobs, _, err = s.launcher.Collect(ctx, job.Query{Filter: job.Filter{Parent: s.id}, OldestFirst: true}, limit); err != nil {
			return true, err
		}
	}
	if s.memberCount() > limit {
		cmdutil.PrintNotice(r.cmd.ErrOrStderr(), "showing at most %d members; give a member's ID for its output", limit)
	}
	t, stream := &files.Client{Transport: r.master, Patience: time.Second}, "stdout"
	if opts.Stderr {
		stream = "stderr"
	}
	shown := len(jobs)
	for i, j := range jobs {
		j, err := s.launcher.Get(ctx, j.ID) // a list leaves out the logs
		if err != nil {
			return true, err
		}
		if j.Logs == "" {
			shown--
			cmdutil.PrintNotice(r.cmd.ErrOrStderr(), "%s has no stored logs", j.ID)
			continue
		}
		tree, err := t.Tree(ctx, j.Logs)
		if err != nil {
			return i > 0, err // the slave may still have them
		}
		if _, hasGap := tree.Find(stream + jobvars.GapSuffix); hasGap { // it may be in the tail
			opts.Warn(storedGap(j.ID))
		} else if _, lost := tree.Find(stream + jobvars.LostSuffix); lost && opts.Tail == 0 {
			opts.Warn(fmt.Errorf("%s: %w", j.ID, client.ErrOutputLost))
		}
		prefix := ""
		if s.batch.Array != nil {
			prefix = j.ID + " | "
		}
		if err := t.CopyLog(ctx, tree, stream, prefix, opts.Tail, out); err != nil {
			return true, err
		}
	}
	return true, s.checkComplete(shown, limit, false, r.cmd.ErrOrStderr())
}

// A storedGap is client.ErrOutputLost for the job with this ID, whose slave could not write.
type storedGap string

func (id storedGap) Error() string { return string(id) + ": " + jobvars.GapNotice }
func (storedGap) Unwrap() error    { return client.ErrOutputLost }

// NewFiles returns the command for the file store, without its subcommand move.
func NewFiles() *cobra.Command {
	show := func(method, path string) func(*cobra.Command, *client.Client, []string) error {
		return func(cmd *cobra.Command, c *client.Client, _ []string) error {
			var u files.Usage
			if err := (&files.Client{Transport: c, Patience: time.Second}).Do(cmd.Context(), method, path, nil, &u); err != nil {
				return err
			}
			return cmdutil.PrintResult(cmd, u, "%s: %s of %s", u.Store, fileCount(u.Files, u.Bytes), byteSize(u.Limit))
		}
	}
	cmd := cmdutil.ClientCommand("files", "Show where the files of jobs are stored, and how much room they take", show(http.MethodGet, ""))
	var unused time.Duration
	collect := cmdutil.ClientCommand("collect", "Delete the stored files that no job refers to; a tenant deletes only its own", func(cmd *cobra.Command, c *client.Client, _ []string) error {
		var u files.Collected
		if err := newTransfer(cmd, c).Do(cmd.Context(), http.MethodPost, "/collect?unused_for="+unused.String(), nil, &u); err != nil {
			return err
		}
		cmdutil.PrintLine(cmdutil.TextOut(cmd), "deleted %s that had been unused for %v", fileCount(u.Files, u.Bytes), unused)
		if u.Files > 0 {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "the store keeps no copy of them; a new job uploads its inputs again")
		}
		if u.Spared > 0 {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "files that no job refers to, but that were used within that time: %d; a shorter --unused-for deletes them", u.Spared)
		}
		return cmdutil.PrintIfJSON(cmd, u)
	})
	collect.Flags().DurationVar(&unused, "unused-for", 2*time.Hour, "spare files that were used within this time; less can take the files of running work that has no record yet")
	cmd.AddCommand(collect, cmdutil.ClientCommand("resume", "Accept the file store as it is, after a restore or a loss of files", show(http.MethodPost, "/resume")))
	cmdutil.EachCommand(cmd, cmdutil.AddJSON)
	return cmd
}
