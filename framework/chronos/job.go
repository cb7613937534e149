package chronos

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
)

// A Job is the JSON of the interface. Make one with NewJob, which has its defaults; the zero value of a field that has another default asks for what
// it says: a Job literal is a program without a shell, for example.
type Job struct {
	Name        string `json:"name"` // letters, digits, '_', '-' and '.'
	Command     string `json:"command"`
	Description string `json:"description"`
	// Schedule is R[n]/[start]/period, or a crontab expression of five fields. Without Schedule and Parents it runs once, now.
	Schedule string `json:"schedule,omitempty"`
	// Parents are jobs after which it runs.
	Parents []string `json:"parents,omitempty"`
	// ScheduleTimeZone is the name of the zone in which Schedule is read; one in Schedule itself is not looked at then.
	ScheduleTimeZone string `json:"scheduleTimeZone"`
	Epsilon          string `json:"epsilon"`    // how late a target may start, such as PT60S
	CatchUp          string `json:"catchup"`    // what becomes of targets that could not start in time: none, last, all
	AtMostOnce       bool   `json:"atMostOnce"` // no second attempt of what may have started
	Lease            string `json:"lease"`      // of tasks that may not overlap, such as PT30S
	Async            bool   `json:"async"`      // the job reports its end itself
	Retries          int    `json:"retries"`
	Disabled         bool   `json:"disabled"`
	SoftError        bool   `json:"softError"`  // its dependents run also when it has failed
	Concurrent       bool   `json:"concurrent"` // runs may overlap
	HighPriority     bool   `json:"highPriority"`
	Owner            string `json:"owner"` // mail addresses with commas between
	OwnerName        string `json:"ownerName"`

	Shell          bool       `json:"shell"`
	Arguments      []string   `json:"arguments"`
	CPUs           float64    `json:"cpus"`
	Mem            float64    `json:"mem"`  // MiB
	Disk           float64    `json:"disk"` // MiB
	RunAsUser      string     `json:"runAsUser"`
	Environment    []Variable `json:"environmentVariables"`
	URIs           []string   `json:"uris"` // Fetch with its defaults
	Fetch          []Fetch    `json:"fetch"`
	Constraints    [][]string `json:"constraints"` // attribute, EQUALS LIKE or UNLIKE, value
	Container      *Container `json:"container,omitempty"`
	MaxCompletion  int64      `json:"maxCompletionTime"` // s; 0: no limit
	Executor       string     `json:"executor"`          // must be empty, like the two after it
	ExecutorFlags  string     `json:"executorFlags"`
	TaskInfoData   string     `json:"taskInfoData"`
	DataProcessing bool       `json:"dataProcessingJobType"` // its tasks say how many elements they have processed

	// What follows is told; it is not read.
	SuccessCount           uint32 `json:"successCount"`
	ErrorCount             uint32 `json:"errorCount"`
	ErrorsSinceLastSuccess uint32 `json:"errorsSinceLastSuccess"`
	MissedCount            uint64 `json:"missedCount"` // targets that have not started
	LastSuccess            string `json:"lastSuccess"`
	LastError              string `json:"lastError"`
	NextRun                string `json:"nextRun"` // empty: the clock does not start it again
}

// A Variable is one of a job's environment.
type Variable struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// A Fetch is a file that is brought into the sandbox.
type Fetch struct {
	URI        string `json:"uri"`
	Executable bool   `json:"executable"`
	Cache      bool   `json:"cache"`
	Extract    bool   `json:"extract"`
	OutputFile string `json:"output_file,omitempty"`
}

// UnmarshalJSON has Extract default to true.
func (f *Fetch) UnmarshalJSON(b []byte) error {
	type plain Fetch
	p := plain{Extract: true}
	if err := strict(b, &p); err != nil {
		return err
	}
	*f = Fetch(p)
	return nil
}

// A Container says what a job's root folder is.
type Container struct {
	Type           string            `json:"type"`
	Image          string            `json:"image"`
	Network        string            `json:"network"` // HOST, BRIDGE or NONE
	NetworkName    string            `json:"networkName,omitempty"`
	NetworkInfos   []json.RawMessage `json:"networkInfos,omitempty"`
	Volumes        []Volume          `json:"volumes"`
	Parameters     []json.RawMessage `json:"parameters,omitempty"` // options of `docker run`, each {"key": ..., "value": ...}
	ForcePullImage bool              `json:"forcePullImage"`       // fail the run if the registry cannot confirm the cached image
}

// A Volume is a folder of the slave's machine that the job sees.
type Volume struct {
	ContainerPath string          `json:"containerPath"`
	HostPath      string          `json:"hostPath"`
	Mode          string          `json:"mode"` // RO or RW
	External      json.RawMessage `json:"external,omitempty"`
}

// NewJob is a job with the defaults of the interface. What Config has defaults for is empty or zero.
func NewJob(name, command string) Job {
	return Job{Name: name, Command: command, Shell: true, Retries: 2, CatchUp: "none"}
}

// An Error says why a call was not done, or that it may have been.
type Error struct {
	Status  int    // of HTTP: 400, 404, 409, 413, 415, 422, 429, 503 (it was not done), 504 (it may have been, or still be)
	Field   string // that is wrong, as the JSON calls it; empty: none is
	Message string
}

// Error implements error.
func (e *Error) Error() string {
	if e.Field == "" {
		return "chronos: " + e.Message
	}
	return "chronos: " + e.Field + " " + e.Message
}

func wrong(field, value, allowed string) *Error {
	if len(value) > 80 {
		value = value[:80] + "..."
	}
	return &Error{http.StatusUnprocessableEntity, field, fmt.Sprintf("%q: %s", value, allowed)}
}

// strict reads JSON that may have no other fields than v.
func strict(b []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return d.Decode(v)
}
