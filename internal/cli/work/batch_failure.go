package work

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

// How much of a failed job's output is shown, and how long its slave may take to answer.
const (
	lastLines     = 10
	lastBytes     = 4 << 10
	lastLinesWait = 5 * time.Second
)

// showLastLines prints the end of a failed job's standard error, or with orStdout that of its output if
// there is none. It shows the first failed member of an array, and the rank that has failed a gang.
// The job's state is the outcome, so lines that cannot be read are left out.
func (r *resolver) showLastLines(jobs *jobclient.Client, j job.Job, orStdout bool) {
	ctx, cancel := silence.Limit(r.cmd.Context(), lastLinesWait)
	defer cancel()
	if j.Children[job.Failed] > 0 && j.Array != nil {
		failed, _, _ := jobs.Collect(ctx, job.Query{Filter: job.Filter{Parent: j.ID, States: []job.State{job.Failed}}, OldestFirst: true}, 1)
		if len(failed) > 0 {
			j, _ = jobs.Get(ctx, failed[0].ID)
		}
	}
	if j.State != job.Failed || j.Array != nil || j.Function != "" { // a function's error is in its record
		return
	}
	attempts, _ := jobs.Tasks(ctx, j, 1)
	if len(attempts) == 0 {
		return
	}
	a := attempts[max(slices.IndexFunc(j.Members, func(id string) bool { return strings.HasPrefix(j.Error, id+": ") }), 0)]
	findTasks := sync.OnceValues(func() ([]client.Task, error) { return r.findAttempt(ctx, a) })
	for _, stream := range []string{"error", "output"} {
		var tail tailBuffer
		opts := client.OutputOptions{Stderr: stream == "error", Tail: lastLines}
		if stored, _ := r.printStoredLogs(&subject{kind: kindBatch, id: j.ID, ended: true, batch: j, launcher: jobs}, &tail, opts); !stored {
			if tasks, _ := findTasks(); len(tasks) > 0 {
				_ = r.master.Output(ctx, tasks[0], &tail, opts)
			}
		}
		text := strings.TrimRight(string(tail), "\r\n")
		if text != "" {
			cmdutil.PrintNotice(r.cmd.ErrOrStderr(), "the last lines of the standard %s of %s:", stream, a.ID)
			for line := range strings.Lines(text) {
				cmdutil.PrintLine(r.cmd.ErrOrStderr(), "  %s", strings.ReplaceAll(strings.TrimRight(line, "\r\n"), "\t", "    "))
			}
		}
		if text != "" || !orStdout {
			return
		}
	}
}

// A tailBuffer keeps the last lastBytes that are written to it.
type tailBuffer []byte

func (t *tailBuffer) Write(b []byte) (int, error) {
	all := append(*t, b...)
	*t = all[max(len(all)-lastBytes, 0):]
	return len(b), nil
}
