package job

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// A Submission is the body of POST /v1/jobs. All of its jobs are stored, or none.
type Submission struct {
	Jobs []Spec `json:"jobs,omitempty"`
	// Tasks and Groups are for clients in Go, and have every option of the launcher.
	Tasks  []core.Task  `json:"tasks,omitempty"`
	Groups []core.Group `json:"groups,omitempty"`
}

// A Spec describes a job in the HTTP API. It needs an ID, and either a Function or a Command.
type Spec struct {
	ID string `json:"id,omitempty"`
	// Function is the name of a Go function that slaves have registered, and Input its input. With
	// Warm the call runs in a long-lived worker process.
	Function string `json:"function,omitempty"`
	Input    Data   `json:"input,omitempty"`
	Warm     bool   `json:"warm,omitempty"`
	// Command is run by a shell, with Env and as User. Name is the name of such a job; empty means
	// "command".
	Command string            `json:"command,omitempty"`
	Name    string            `json:"name,omitempty"`
	Env     map[string]string `json:"env,omitempty"`
	User    string            `json:"user,omitempty"`
	// Inputs, Outputs and StoreLogs are as in [offer.Files]. The job of an input is added to After.
	Inputs    []offer.Input `json:"inputs,omitempty"`
	Outputs   []string      `json:"outputs,omitempty"`
	StoreLogs bool          `json:"store_logs,omitempty"`
	// OutputsOnFailure stores Outputs also if the job fails or is cancelled.
	OutputsOnFailure bool `json:"outputs_on_failure,omitempty"`
	// Directory, Stdout, Stderr and Append are for a command, as in core.Process.
	Directory string `json:"directory,omitempty"`
	Stdout    string `json:"stdout,omitempty"`
	Stderr    string `json:"stderr,omitempty"`
	Append    bool   `json:"append,omitempty"`

	// AfterAny, AfterFailure and Held are as in core.Task.
	AfterAny     []string `json:"after_any,omitempty"`
	AfterFailure []string `json:"after_failure,omitempty"`
	Held         bool     `json:"held,omitempty"`
	// Grace is the time between the stop signal and SIGKILL. Zero means 3 seconds.
	Grace   Duration `json:"grace,omitempty"`
	Warning *Warning `json:"warning,omitempty"`

	// Resources are written as in "cpus:1;mem:128", which is also what empty means.
	Resources string `json:"resources,omitempty"`
	Role      string `json:"role,omitempty"`
	Priority  int    `json:"priority,omitempty"`
	// Retries is how many failures are retried, or -1 for all. Nil means the launcher's policy.
	Retries   *int              `json:"retries,omitempty"`
	Timeout   Duration          `json:"timeout,omitempty"`
	Heartbeat Duration          `json:"heartbeat,omitempty"`
	Start     time.Time         `json:"start,omitzero"`
	After     []string          `json:"after,omitempty"`
	Labels    map[string]string `json:"labels,omitempty"`
	Headers   map[string]string `json:"headers,omitempty"`
	Limit     *Limit            `json:"limit,omitempty"`
	Array     *Array            `json:"array,omitempty"`
	// Deadline limits the whole job, while Timeout limits each attempt.
	Deadline Duration `json:"deadline,omitempty"`
	// MaxMemory, in MB, and MemoryFactor are as in core.Retry. With them, a nil Retries means none.
	MaxMemory    float64 `json:"max_memory,omitempty"`
	MemoryFactor float64 `json:"memory_factor,omitempty"`
}

// A Limit is a [core.Limit] in the HTTP API.
type Limit struct {
	Key     string   `json:"key"`
	Running int      `json:"running,omitempty"`
	Starts  int      `json:"starts,omitempty"`
	Per     Duration `json:"per,omitempty"`

	InProgress int `json:"in_progress,omitempty"`
}

// An Array is a [core.Array] in the HTTP API.
type Array struct {
	First    int    `json:"first"`
	Last     int    `json:"last"`
	Step     int    `json:"step,omitempty"`
	Parallel int    `json:"parallel,omitempty"`
	Indices  string `json:"indices,omitempty"`
}

// A PeriodicSpec is a [Periodic] in the HTTP API. A request sets Job or Task. An answer has neither,
// and has Name, JobName and Next instead.
type PeriodicSpec struct {
	Name    string     `json:"name,omitempty"`
	Every   Duration   `json:"every,omitempty"`
	Cron    string     `json:"cron,omitempty"`
	Zone    string     `json:"zone,omitempty"`
	Overlap Overlap    `json:"overlap,omitempty"`
	Job     *Spec      `json:"job,omitempty"`
	Task    *core.Task `json:"task,omitempty"`
	JobName string     `json:"job_name,omitempty"`
	Next    time.Time  `json:"next,omitzero"`
	// Role is set in an answer, to the role in which the jobs run.
	Role string `json:"role,omitempty"`
	// Secrets is set in an answer, to the names of the stored secrets that the jobs need.
	Secrets []string `json:"secrets,omitempty"`
	// Status is set in an answer.
	Status PeriodicStatus `json:"status,omitzero"`
}

// A Duration is written as text, such as "1m30s".
type Duration time.Duration

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) error {
	parsed, err := time.ParseDuration(string(text))
	if err != nil {
		return fmt.Errorf("duration %.40q: must be a number with a unit, such as 90s, 15m or 2h", text)
	}
	*d = Duration(parsed)
	return nil
}
