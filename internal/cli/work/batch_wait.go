package work

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

const (
	// batchPoll is how long one request waits for a change. Why a job waits may change without one.
	batchPoll = 5 * time.Second
	// batchPace is the least time between two requests about an array, which changes all the time.
	batchPace = 200 * time.Millisecond
	// batchLogPace is the least time between two lines about the same state, if they go to a file.
	batchLogPace = 10 * time.Second

	// exitUnknown is the status with which timeout(1) and env(1) say that they failed, not the command.
	exitUnknown    = cmdutil.ExitCode(125)
	unknownOutcome = "the outcome is unknown: it may have succeeded, and may run again if it is submitted again"
)

func newBatchWait() *cobra.Command {
	cmd := launcherCommand("wait JOB...", "Wait for jobs to end, show their progress, and exit with the status of the first that fails", (*resolver).waitForBatchJobs)
	cmdutil.AddJSON(cmd)
	cmdutil.AddCommandTimeout(cmd, "", "the jobs go on")
	return cmd
}

func (r *resolver) waitForBatchJobs(jobs *jobclient.Client, args []string) error {
	cmd := r.cmd
	var outcome error
	var awaited []job.Job
	err := eachBatchJob(cmd.Context(), jobs, args, func(j job.Job) error {
		j, err := r.awaitBatchJob(jobs, j.ID)
		awaited = append(awaited, j)
		if _, ended := errors.AsType[cmdutil.ExitCode](err); ended && cmd.Context().Err() == nil {
			outcome, err = cmp.Or(outcome, err), nil
		}
		return err
	})
	if errors.Is(err, jobclient.ErrNoJob) {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "%s; %s", cmdutil.OneLine(err), unknownOutcome)
		return exitUnknown
	}
	if len(awaited) == 0 {
		return err
	}
	return cmp.Or(err, outcome, cmdutil.PrintIfJSON(cmd, awaited))
}

// awaitBatchJob shows a job's progress until it ends, and returns the job as last seen and its exit
// status. It outlasts any outage of the masters.
func (r *resolver) awaitBatchJob(jobs *jobclient.Client, id string) (job.Job, error) {
	ctx, line := r.cmd.Context(), &batchProgressLine{out: r.cmd.ErrOrStderr()}
	j, connected := job.Job{ID: id}, true
	for wait := time.Duration(0); ; {
		began := time.Now()
		request, cancel := silence.Limit(ctx, 2*batchPoll) // a leader that hangs is soon replaced
		next, err := jobs.Next(request, j, wait)
		cancel()
		if errors.Is(err, context.DeadlineExceeded) {
			err = errors.New("the leading master does not answer")
		}
		switch {
		case ctx.Err() != nil:
			line.notice("job %s goes on; meros batch cancel %[1]s ends it", id)
			return j, cmdutil.Interrupted(ctx)
		case err == nil && next.State.Ended():
			line.clear()
			r.showLastLines(jobs, next, true)
			return next, line.finish(&next)
		case err == nil:
			j, connected, wait = next, true, batchPoll
			line.update(&j)
		case errors.Is(err, jobclient.ErrExpired):
			line.notice("job %s has run, but its result is no longer kept; meros batch forget %[1]s frees its ID", id)
			return j, exitUnknown
		case errors.Is(err, client.ErrNotFound):
			line.notice("job %s: its record is gone, or the leading master has no launcher; %s", id, unknownOutcome)
			return j, exitUnknown
		case !batchMayRecover(err):
			line.clear()
			return j, err
		case connected:
			connected = false
			line.notice("%s; still waiting for job %s", cmdutil.OneLine(err), id)
		}
		if err != nil {
			batchPause(ctx, time.Second)
		} else if len(j.Children) > 0 || j.Progress != nil {
			batchPause(ctx, batchPace-time.Since(began))
		}
	}
}

func batchMayRecover(err error) bool {
	if refusal, refused := errors.AsType[*client.Error](err); refused {
		return refusal.Status == http.StatusTooManyRequests || refusal.Status >= http.StatusInternalServerError
	}
	return !errors.As(err, new(*client.SecurityError))
}

func batchPause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// A batchProgressLine is one line that is redrawn on a terminal, and otherwise a line now and then.
type batchProgressLine struct {
	out     io.Writer
	drawn   bool
	text    string
	state   job.State
	printed time.Time
}

func (l *batchProgressLine) update(j *job.Job) {
	text := fmt.Sprintf("job %s: %s", j.ID, strings.ReplaceAll(string(j.State), "_", " "))
	if detail := batchNote(j); detail != "" {
		text += ": " + detail
	}
	if columns := cmdutil.TerminalWidth(l.out); columns > 0 {
		runes := []rune(cmdutil.EscapeControls(text))
		fmt.Fprintf(l.out, "\r\x1b[K%s", string(runes[:min(len(runes), columns-1)]))
		l.drawn = true
	} else if j.State != l.state || text != l.text && time.Since(l.printed) >= batchLogPace {
		l.text, l.state, l.printed = text, j.State, time.Now()
		l.notice("%s", text)
	}
}

func (l *batchProgressLine) clear() {
	if l.drawn {
		fmt.Fprint(l.out, "\r\x1b[K")
		l.drawn = false
	}
}

func (l *batchProgressLine) notice(format string, args ...any) {
	l.clear()
	cmdutil.PrintNotice(l.out, format, args...)
}

// finish reports the end of a job, and returns its exit status.
func (l *batchProgressLine) finish(j *job.Job) error {
	text := fmt.Sprintf("job %s: %s", j.ID, j.State)
	if j.Array != nil && j.Children[job.Failed] > 0 {
		text += fmt.Sprintf(": %s; see meros batch list %s --state failed", batchProgress(j), j.ID)
	} else if detail := cmp.Or(j.Error, batchProgress(j)); detail != "" && detail != string(j.State) {
		text += ": " + detail
	}
	l.notice("%s", text)
	switch {
	case j.State == job.Succeeded:
		return nil
	case j.ExitStatus != nil && *j.ExitStatus > 0 && *j.ExitStatus < 256:
		return cmdutil.ExitCode(*j.ExitStatus)
	}
	return cmdutil.ExitCode(1)
}
