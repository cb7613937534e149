package work

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/api/wording"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// maxShownData bounds a job's input, result and checkpoint, except with --json.
const maxShownData = 500

// defaultBatchLimit is how many jobs a list has on a terminal.
const defaultBatchLimit = 50

func newBatchList(use, short string) *cobra.Command {
	var f batchFilter
	var limit int
	var failed bool
	cmd := launcherCommand(use, short, func(r *resolver, jobs *jobclient.Client, args []string) (err error) {
		cmd := r.cmd
		if limit < 0 {
			return cmdutil.BadFlag("limit", strconv.Itoa(limit), "must be above zero, or 0 for all")
		}
		if failed {
			f.states = append(f.states, string(job.Failed))
		}
		var parent job.Job
		if len(args) > 0 {
			if parent, err = findBatchJob(cmd.Context(), jobs, args[0]); err != nil {
				return err
			}
		}
		filter, err := f.filter(parent.ID)
		if err != nil {
			return err
		}
		filter.Steps = filter.TopLevel && len(f.names)+len(f.states) > 0
		found, more, err := collectBatchJobs(cmd.Context(), jobs, job.Query{Filter: filter, OldestFirst: parent.ID != ""}, listLimit(cmd, limit, 0))
		if err != nil {
			return err
		}
		if more {
			defer cmdutil.PrintNotice(cmd.ErrOrStderr(), "these are the first %d; --limit 0 lists all", len(found))
		}
		r.noteReturnedSlaves(found)
		return printBatchJobs(cmd, found)
	})
	f.add(cmd)
	cmd.Flags().BoolVar(&failed, "failed", false, "the same as --state failed")
	cmd.Flags().IntVar(&limit, "limit", defaultBatchLimit, "the most jobs to list, or 0 for all, which is the default without a terminal")
	cmdutil.AddJSON(cmd)
	return cmd
}

// collectBatchJobs adds the waiting members of arrays to a list that has no row for their arrays, which
// count as running. Members get only the rows that other jobs leave free.
func collectBatchJobs(ctx context.Context, jobs *jobclient.Client, q job.Query, limit int) (found []job.Job, more bool, err error) {
	needsMembers := q.TopLevel && slices.Contains(q.States, job.Waiting) && !slices.Contains(q.States, job.Running)
	if !needsMembers {
		return jobs.Collect(ctx, q, limit)
	}

	withMembers := q
	withMembers.TopLevel, withMembers.Steps = false, false
	newest, more, err := jobs.Collect(ctx, withMembers, limit)
	if err != nil || !more {
		return newest, more, err
	}

	found, _, err = jobs.Collect(ctx, q, limit)
	listed := make(map[string]bool, len(found))
	for _, j := range found {
		listed[j.ID] = true
	}
	for _, j := range newest {
		if len(found) < limit && !listed[j.ID] {
			found = append(found, j)
		}
	}
	return found, true, err
}

func printBatchJobs(cmd *cobra.Command, found []job.Job) error {
	return cmdutil.PrintList(cmd, found, "JOB\tNAME\tSTATE\tSUBMITTED\tTIME\tEXIT\tNUMBER\tNOTE", func(j job.Job) []string {
		return []string{j.ID, j.Name, string(j.State), localTime(j.Submitted), cmdutil.OrDash(batchRunTime(&j)), cmdutil.OrDash(batchExit(&j)),
			cmdutil.OrDash(batchNumber(&j)), cmdutil.OrDash(strings.Join(strings.Fields(batchNote(&j)), " "))}
	})
}

// batchNumber is empty for a job that has none.
func batchNumber(j *job.Job) string {
	if j.Number == 0 {
		return ""
	}
	return strconv.FormatUint(j.Number, 10)
}

// batchNote says in one line how a job is doing.
func batchNote(j *job.Job) string {
	failedCall := j.Array == nil && j.Error != "" && j.State.Ended() // a list leaves Function empty
	switch progress := batchProgress(j); {
	case progress != "" && j.Why != "":
		return progress + ": " + wording.CauseFirst(j.Why)
	case failedCall && j.Why == "":
		return j.Error // a workflow may fail although all of its children have succeeded
	case progress != "" || j.Why != "":
		return progress + wording.CauseFirst(j.Why)
	case j.Error != "" && !j.State.Ended():
		return "an earlier attempt: " + j.Error
	}
	return j.Error
}

func showBatchJob(r *resolver, jobs *jobclient.Client, args []string) error {
	j, err := findBatchJob(r.cmd.Context(), jobs, args[0])
	if err != nil {
		return err
	}
	r.reviewUnconfirmedKills(&j)
	return printBatchJob(r.cmd, j)
}

func isParkedFor(j *job.Job, cause envelope.ParkCause) bool {
	return j.ParkCause == string(cause) || phrase.ParkedFor(cause).Begins(j.Why)
}

// wayOn returns the rows of advice for a call that a deploy or a rollback may have stranded.
func wayOn(cmd *cobra.Command, j *job.Job) (rows [][]string) {
	target := cmdutil.ShellWord(j.ID)
	if name, _ := cmd.Flags().GetString("launcher"); name != "" {
		target += " --launcher " + cmdutil.ShellWord(name)
	}

	switch {
	case isParkedFor(j, envelope.ParkedForResult):
		rows = [][]string{{"Way on:", "remove the cause, and if the step may run a second time, run: meros batch retry " + target}}
	case isParkedFor(j, envelope.ParkedForInput):
		rows = [][]string{
			{"Way on:", "to give the step its new input, run: meros batch retry " + target},
			{"Or:", "to keep its stored input, run: meros batch skip " + target},
		}
	case isParkedFor(j, envelope.ParkedForField):
		rows = [][]string{
			{"Way on:", "deploy a build that has the field, and the call goes on by itself"},
			{"Or:", "to drop the field's value, run: meros batch skip " + target},
			{"Or:", "to drop it from all calls of the function, run the command that meros status shows"},
		}
	case isParkedFor(j, envelope.ParkedForSignal):
		rows = [][]string{
			{"Way on:", "deploy code that can read the signal, and the call goes on by itself"},
			{"Or:", "to drop the signal, run: meros batch skip " + target},
		}
	case j.Reason == job.ReasonWait:
		rows = [][]string{{"Way on:", "if the deployed code no longer has this wait, run: meros batch skip " + target}}
	case j.Reason == job.ReasonChildren && j.Children[job.BackingOff] > 0:
		rows = [][]string{{"Way on:", "to see why a child backs off, run: meros batch list " + target}}
	case j.Reason == job.ReasonParked:
		rows = [][]string{
			{"Way on:", "roll back or remove the cause, and the call goes on by itself"},
			{"Or:", "if the cause is a changed input or unreached history, run: meros batch skip " + target},
			{"Caution:", "after a skip, a renamed step runs again, and an error that the code returns starts the clean-ups"},
		}
		if isParkedFor(j, envelope.ParkedUnstable) {
			rows[0][1] = envelope.UnstableAdvice
		}
		if j.Parent == "" { // a cancelled step could fail its workflow, whose clean-ups would run
			rows = append(rows, []string{"Or:", "to cancel the call without its clean-ups, run: meros batch abandon " + target})
		}
	}
	return rows
}

// printBatchJob prints a job from Get, as JSON with --json.
func printBatchJob(cmd *cobra.Command, j job.Job) error {
	out := cmd.OutOrStdout()
	if cmdutil.WantsJSON(cmd) {
		return cmdutil.PrintJSON(out, j)
	}
	errorLabel := "Error:"
	if !j.State.Ended() {
		errorLabel = "Earlier error:"
	}
	rows := [][]string{{"Job:", j.ID}, {"Number:", batchNumber(&j)}, {"Name:", j.Name}, {"State:", string(j.State)}, {"Why:", wording.CauseFirst(j.Why)},
		{"Progress:", batchProgress(&j)},
		{errorLabel, j.Error}, {"Exit status:", batchExit(&j)}, {"Command:", jobclient.ShortCommand(j.Command)}, {"Function:", j.Function},
		{"Array:", batchRange(j.Array)}, {"Parent:", j.Parent}, {"After:", strings.Join(j.After, ", ")},
		{"After any:", strings.Join(j.AfterAny, ", ")}, {"After failure:", strings.Join(j.AfterFailure, ", ")},
		{"Directory:", j.Directory}, {"Stdout:", j.Stdout}, {"Stderr:", j.Stderr}, {"Reason:", string(j.Reason)},
		{"Role:", j.Role}, {"Resources:", j.Resources}, {"Submitted:", localTime(j.Submitted)}, {"Started:", localTime(j.Started)},
		{"Ended:", localTime(j.Ended)}, {"Time:", batchRunTime(&j)}, {"Input:", batchData(j.Input)}, {"Result:", batchData(j.Result)}}
	if j.Round != 0 {
		rows = append(rows, []string{"Round:", strconv.Itoa(j.Round)})
	}
	rows = append(rows, []string{"Checkpoint:", batchData(j.Checkpoint)})
	rows = append(rows, []string{"Kept steps:", strings.Join(j.KeptSteps, ", ")})
	rows = append(rows, wayOn(cmd, &j)...)
	if j.Held {
		rows = append(rows, []string{"Held:", "until meros batch release " + cmdutil.ShellWord(j.ID)})
	}
	if j.Timeout != 0 {
		rows = append(rows, []string{"Time limit:", time.Duration(j.Timeout).String()})
	}
	if j.Version != 0 {
		rows = append(rows, []string{"Version:", strconv.Itoa(j.Version)})
	}
	if j.Priority != 0 {
		rows = append(rows, []string{"Priority:", strconv.Itoa(j.Priority)})
	}
	if j.Outputs != "" {
		rows = append(rows, []string{"Outputs:", fetchCommand(cmd, j.ID)})
	}
	if hasOnlyStoredResult(&j) {
		rows = append(rows, []string{"Result file:", fetchCommand(cmd, j.ID) + " (saves " + resultFile + ")"})
	}
	if len(j.Members) > 0 {
		rows = append(rows, []string{"Gang:", fmt.Sprintf("%d tasks, from %s", len(j.Members), j.Members[0])})
	}
	for _, key := range slices.Sorted(maps.Keys(j.Labels)) {
		rows = append(rows, []string{"Label:", key + "=" + j.Labels[key]})
	}
	if err := cmdutil.PrintTable(out, "", slices.DeleteFunc(rows, func(r []string) bool { return r[1] == "" })); err != nil || len(j.History) == 0 {
		return err
	}
	var attempts [][]string
	for _, a := range j.History {
		task := a.Task
		if a.Slot != "" {
			task += " (in " + a.Slot + ")"
		}
		attempts = append(attempts, []string{strconv.Itoa(a.Number), task, cmdutil.OrDash(cmp.Or(a.Hostname, a.Slave)), cmdutil.OrDash(localTime(a.Started)),
			cmdutil.OrDash(batchSpan(a.Started, a.Ended)), a.State, cmdutil.OrDash(a.Error)})
	}
	fmt.Fprintln(out)
	return cmdutil.PrintTable(out, "ATTEMPT\tTASK\tSLAVE\tSTARTED\tTIME\tSTATE\tERROR", attempts)
}

// batchProgress counts a job's children by state, or else says what its function has reported.
func batchProgress(j *job.Job) string {
	if p := j.Progress; p != nil && len(j.Children) == 0 && !j.State.Ended() {
		text := strconv.FormatInt(p.Done, 10)
		if p.Total > 0 {
			text += "/" + strconv.FormatInt(p.Total, 10)
		}
		return strings.TrimSpace(text + " " + p.Note)
	}
	all, others := 0, ""
	for _, state := range slices.Backward(job.States()) {
		n := j.Children[state]
		if all += n; n > 0 && state != job.Succeeded {
			others += fmt.Sprintf(", %d %s", n, strings.ReplaceAll(string(state), "_", " "))
		}
	}
	if all == 0 {
		return ""
	}
	return fmt.Sprintf("%d/%d succeeded%s", j.Children[job.Succeeded], all, others)
}

func batchExit(j *job.Job) string {
	if j.ExitStatus == nil {
		return ""
	}
	return strconv.Itoa(*j.ExitStatus)
}

func batchRange(a *job.Array) string {
	if a == nil {
		return ""
	}
	text := cmp.Or(a.Indices, fmt.Sprintf("%d-%d", a.First, a.Last))
	if a.Step > 1 {
		text += ":" + strconv.Itoa(a.Step)
	}
	if a.Parallel > 0 {
		text += "%" + strconv.Itoa(a.Parallel)
	}
	return text
}

func batchData(d job.Data) string {
	if len(d) > maxShownData {
		return strings.ToValidUTF8(string(d[:maxShownData]), "") + "... (--json has all)"
	}
	return string(d)
}

// batchRunTime is the length of a job's latest attempt. An array has none, and counts from its submission.
func batchRunTime(j *job.Job) string {
	switch {
	case j.State != job.Running && !j.State.Ended():
		return ""
	case j.Array != nil:
		return batchSpan(j.Submitted, j.Ended)
	}
	return batchSpan(j.Started, j.Ended)
}

// batchSpan measures until now if there is no end.
func batchSpan(start, end time.Time) string {
	if start.IsZero() {
		return ""
	}
	if end.IsZero() {
		end = time.Now()
	}
	d := max(end.Sub(start), 0)
	if d < time.Second {
		return d.Round(time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}
