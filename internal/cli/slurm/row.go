package slurm

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/filepattern"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// A row is a job as Slurm lists it. It has the fields of a job.Job that the commands show, because
// decoding takes most of the time of a long list.
type row struct {
	ID, Name, Parent, Error   string
	Number                    uint64
	State                     job.State
	Reason                    job.Reason
	Children                  map[job.State]int
	Array                     *job.Array
	Submitted, Started, Ended time.Time
	NextAttempt               time.Time `json:"next_attempt"`
	Attempts, Priority        int
	Hosts                     []string
	ExitStatus                *int `json:"exit_status"`
	Timeout                   job.Duration
	Labels                    struct {
		User      string `json:"slurm.user"`
		Size      string `json:"slurm.size"`
		Partition string `json:"slurm.partition"`
		Account   string `json:"slurm.account"`
		Name      string `json:"slurm.name"`
		Comment   string `json:"slurm.comment"`
		WCKey     string `json:"slurm.wckey"`
		Output    string `json:"slurm.output"`
		Error     string `json:"slurm.error"`
		Singleton string `json:"slurm.singleton"`
		GPUs      string `json:"slurm.gpus"`
		GRES      string `json:"slurm.gres"`
	}

	arrayNumber  uint64 // 0 outside an array
	indexes      []int
	shared       bool // it stands for members that have never started
	atOnce       int
	lastIndex    int    // of its array
	memberNumber uint64 // of the first member of a shared row

	call    *call
	details *details
}

// details are the fields that a list leaves out.
type details struct {
	Directory, Command string
	After              []string
	AfterAny           []string `json:"after_any"`
	AfterFailure       []string `json:"after_failure"`
}

// inspect asks for a job's details when they are first needed. The command fails if that does.
func (r *row) inspect() *details {
	if r.details == nil {
		r.details = new(details)
		r.call.fetch(r.ID, r.details)
	}
	return r.details
}

func (c *call) fetch(id string, into any) {
	if c.failure == nil {
		c.failure = c.do(c.ctx, http.MethodGet, "/v1/jobs/"+url.PathEscape(id), nil, into)
	}
}

type state struct{ long, short string }

var (
	pending, running, completing = state{"PENDING", "PD"}, state{"RUNNING", "R"}, state{"COMPLETING", "CG"}
	completed, cancelled, failed = state{"COMPLETED", "CD"}, state{"CANCELLED", "CA"}, state{"FAILED", "F"}
	timedOut, lost, outOfMemory  = state{"TIMEOUT", "TO"}, state{"NODE_FAIL", "NF"}, state{"OUT_OF_MEMORY", "OOM"}

	// states also has those that no job has here, because tools select by them.
	states = []state{pending, running, completing, completed, cancelled, failed, timedOut, lost, outOfMemory, {"SUSPENDED", "S"},
		{"CONFIGURING", "CF"}, {"PREEMPTED", "PR"}, {"BOOT_FAIL", "BF"}, {"DEADLINE", "DL"}, {"REQUEUED", "RQ"}, {"RESIZING", "RS"},
		{"REVOKED", "RV"}, {"SPECIAL_EXIT", "SE"}, {"STOPPED", "ST"}}

	// A job whose dependency cannot be met is cancelled, as with Slurm's kill_invalid_depend.
	failures = map[job.Reason]state{job.ReasonTimeLimit: timedOut, job.ReasonOutOfMemory: outOfMemory, job.ReasonLost: lost,
		job.ReasonDependency: cancelled}

	reasons = map[job.Reason]string{job.ReasonHeld: "JobHeldUser", job.ReasonStartTime: "BeginTime", job.ReasonBackoff: "BeginTime",
		job.ReasonPaused: "JobHeldAdmin", job.ReasonLimit: "JobArrayTaskLimit", job.ReasonResources: "Resources",
		job.ReasonInfeasible: "PartitionConfig", job.ReasonDependency: "Dependency", job.ReasonExit: "NonZeroExitCode",
		job.ReasonSignal: "RaisedSignal", job.ReasonTimeLimit: "TimeLimit", job.ReasonOutOfMemory: "OutOfMemory", job.ReasonLost: "NodeDown",
		job.ReasonStartFailed: "JobLaunchFailure", job.ReasonDirectory: "JobLaunchFailure", job.ReasonOutput: "JobLaunchFailure"}
)

func (r *row) state() state {
	switch r.State {
	case job.Running, job.Suspended:
		if r.Reason == job.ReasonCancelled || r.Reason == job.ReasonRequeued {
			return completing
		}
		return running
	case job.Succeeded:
		return completed
	case job.Cancelled:
		return cancelled
	case job.Failed:
		return cmp.Or(failures[r.Reason], failed)
	}
	return pending
}

func (r *row) reason() string {
	if r.Reason == job.ReasonDependency && r.State.Ended() {
		return "DependencyNeverSatisfied"
	}
	if r.Reason == job.ReasonLimit && r.Labels.Singleton != "" && r.atOnce == 0 {
		return reasons[job.ReasonDependency]
	}
	if lacksOutput(r.Reason, r.ExitStatus) {
		return reasons[job.ReasonOutput]
	}
	return cmp.Or(reasons[r.Reason], "None")
}

// failure says why the job or its last attempt has failed.
func (r *row) failure() string {
	if lacksOutput(r.Reason, r.ExitStatus) {
		return "the job could not open its files; meros logs " + r.ID + " says why"
	}
	return r.Error
}

// lacksOutput reports whether the agent could not open a job's files. The launcher does not know of them.
func lacksOutput(reason job.Reason, status *int) bool {
	return reason == job.ReasonExit && status != nil && *status == jobvars.ExitOutput
}

func (r *row) id() string {
	switch {
	case r.arrayNumber == 0:
		return r.number()
	case r.shared:
		return fmt.Sprintf("%d_[%s]", r.arrayNumber, r.index())
	}
	return fmt.Sprintf("%d_%s", r.arrayNumber, r.index())
}

func (r *row) index() string {
	if r.shared && r.atOnce > 0 {
		return joinRanges(texts(r.indexes)) + "%" + strconv.Itoa(r.atOnce)
	}
	return joinRanges(texts(r.indexes))
}

// rawID is sacct's JobIDRaw. As in Slurm, an array's last member has the array's number, which is the
// only one that sbatch has printed.
func (r *row) rawID() string {
	if slices.Contains(r.indexes, r.lastIndex) {
		return r.array()
	}
	return strconv.FormatUint(cmp.Or(r.memberNumber, r.Number), 10)
}

func (r *row) number() string    { return strconv.FormatUint(r.Number, 10) }
func (r *row) array() string     { return strconv.FormatUint(cmp.Or(r.arrayNumber, r.Number), 10) }
func (r *row) name() string      { return cmp.Or(r.Labels.Name, r.Name) }
func (r *row) user() string      { return cmp.Or(r.Labels.User, "unknown") }
func (r *row) partition() string { return cmp.Or(r.Labels.Partition, everySlave) }
func (r *row) directory() string { return r.inspect().Directory }
func (r *row) command() string   { return strings.TrimPrefix(r.inspect().Command, agentName+" ") }
func (r *row) priority() string  { return strconv.Itoa(r.Priority) }
func (r *row) restarts() string  { return strconv.Itoa(max(r.Attempts-1, 0)) }
func (r *row) tasks() string     { return r.size(1) }
func (r *row) cpus() string      { return r.size(2) }

func (r *row) nodes() string {
	if r.Labels.Size == "" && len(r.Hosts) > 0 {
		return strconv.Itoa(len(slices.Compact(slices.Sorted(slices.Values(r.Hosts)))))
	}
	return r.size(0)
}

func (r *row) memory() string { return r.ifSized(sizeText(atoi(r.size(3)))) }

// ifSized returns text that is derived from labelSize, or "" for a job without that label.
func (r *row) ifSized(text string) string {
	if r.Labels.Size == "" {
		return ""
	}
	return text
}

func (r *row) cpuTime() time.Duration { return r.elapsed() * time.Duration(atoi(r.cpus())) }

// size returns a part of labelSize, which a job that is not from sbatch lacks.
func (r *row) size(part int) string {
	if parts := strings.Fields(r.Labels.Size); part < len(parts) {
		return parts[part]
	}
	return ""
}

func (r *row) tres() string {
	gpus := ""
	if r.Labels.GPUs != "" {
		gpus = ",gres/gpu=" + r.Labels.GPUs
	}
	return r.ifSized(fmt.Sprintf("cpu=%s%s,mem=%s,node=%s", r.cpus(), gpus, sizeText(atoi(r.size(3))*atoi(r.nodes())), r.nodes()))
}

// start is zero for a job that waits, also if it has run before.
func (r *row) start() time.Time {
	if r.state() == pending || r.Attempts == 0 {
		return time.Time{}
	}
	return r.Started
}

// end is the expected one for a job that runs.
func (r *row) end() time.Time {
	if r.Ended.IsZero() && r.Timeout > 0 && !r.start().IsZero() {
		return r.Started.Add(time.Duration(r.Timeout))
	}
	return r.Ended
}

func (r *row) elapsed() time.Duration {
	if r.start().IsZero() {
		return 0
	}
	return max(cmp.Or(r.Ended, r.call.now).Sub(r.Started), 0).Truncate(time.Second)
}

// limit writes the time limit, less what is used of it.
func (r *row) limit(format func(time.Duration) string, used time.Duration) string {
	if r.Timeout == 0 {
		return "UNLIMITED"
	}
	return format(time.Duration(r.Timeout) - used)
}

func (r *row) nodeList() string { return compressHosts(r.Hosts) }

// exitCode is STATUS:SIGNAL.
func (r *row) exitCode() string {
	switch {
	case r.state() != failed && r.state() != outOfMemory:
		return "0:0"
	case r.ExitStatus == nil || *r.ExitStatus == 0 || r.Reason == job.ReasonDirectory || lacksOutput(r.Reason, r.ExitStatus):
		return "1:0"
	case *r.ExitStatus > 128 && r.Reason != job.ReasonExit:
		return fmt.Sprintf("0:%d", *r.ExitStatus-128)
	}
	return fmt.Sprintf("%d:0", *r.ExitStatus)
}

func (r *row) dependency() string {
	d := r.inspect()
	if r.Reason != job.ReasonDependency || r.call.own != nil {
		return "(null)"
	}
	var items []string
	for i, ids := range [][]string{d.After, d.AfterAny, d.AfterFailure} {
		for _, id := range ids {
			if other, err := r.call.jobs.Get(r.call.ctx, id); err == nil { // one that has expired was met
				status := map[bool]string{false: "(unfulfilled)"}[other.State.Ended()]
				items = append(items, fmt.Sprint([]string{"afterok:", "afterany:", "afternotok:"}[i], other.Number, status))
			}
		}
	}
	return cmp.Or(strings.Join(items, ","), "(null)")
}

func (r *row) stdout() string { return r.file(r.Labels.Output) }
func (r *row) stderr() string { return r.file(cmp.Or(r.Labels.Error, r.Labels.Output)) }

func (r *row) file(name string) string {
	v := variables{"SLURM_JOB_ID": r.number(), "SLURM_JOB_NAME": r.name(), "SLURM_JOB_USER": r.user(), "SLURMD_NODENAME": "%N"}
	if r.arrayNumber != 0 {
		v["SLURM_ARRAY_JOB_ID"] = r.array()
	}
	if len(r.indexes) == 1 {
		v["SLURM_ARRAY_TASK_ID"] = strconv.Itoa(r.indexes[0])
	}
	if len(r.Hosts) > 0 {
		v["SLURMD_NODENAME"] = r.Hosts[0]
	}
	if name = v.fileName(cmp.Or(name, v.defaultOutput())); filepath.IsAbs(name) || r.directory() == "" {
		return name
	}
	return cmdutil.PathIn(r.directory(), name)
}

func (v variables) defaultOutput() string {
	if v["SLURM_ARRAY_JOB_ID"] != "" {
		return "slurm-%A_%a.out"
	}
	return "slurm-%j.out"
}

// fileName expands the patterns of a name for the script or the task that has these variables. As in
// Slurm, a backslash turns them off.
func (v variables) fileName(name string) string {
	if strings.Contains(name, `\`) {
		return strings.ReplaceAll(name, `\`, "")
	}
	id := v["SLURM_JOB_ID"]
	host, _, _ := strings.Cut(v["SLURMD_NODENAME"], ".")
	name, _, _ = filepattern.Expand(name, map[byte]string{'j': id, 'J': strings.TrimSuffix(id+"."+v["SLURM_STEP_ID"], "."),
		's': cmp.Or(v["SLURM_STEP_ID"], "batch"), 'A': cmp.Or(v["SLURM_ARRAY_JOB_ID"], id), 'a': cmp.Or(v["SLURM_ARRAY_TASK_ID"], noIndex),
		'x': v["SLURM_JOB_NAME"], 'u': v["SLURM_JOB_USER"], 'N': host, 'n': cmp.Or(v["SLURM_NODEID"], "0"), 't': cmp.Or(v["SLURM_PROCID"], "0")}, "AaJjnt")
	return name
}
