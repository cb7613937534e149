package core

import (
	"encoding/json"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// Task is an instance as clients see it.
type Task struct {
	ID                 string             `json:"id"`
	AppID              string             `json:"appId"`
	Host               string             `json:"host"`
	Ports              []int              `json:"ports"`
	ServicePorts       []int              `json:"servicePorts"`
	SlaveID            offer.SlaveID      `json:"slaveId"`
	State              offer.State        `json:"state"`
	StagedAt           spec.Time          `json:"stagedAt"`
	StartedAt          spec.Time          `json:"startedAt"`
	Version            spec.Time          `json:"version"`
	IPAddresses        []IPAddress        `json:"ipAddresses"`
	HealthCheckResults []HealthResult     `json:"healthCheckResults,omitempty"`
	CheckResult        *offer.CheckResult `json:"checkResult,omitempty"`
	LocalVolumes       []LocalVolume      `json:"localVolumes"`
	Region             string             `json:"region,omitempty"`
	Zone               string             `json:"zone,omitempty"`
	Role               string             `json:"role,omitempty"`
	// Available is set while the instance is running, healthy, ready and up for its minimum time.
	Available bool `json:"available"`
	// Outdated is set if the instance has another configuration than the app's latest.
	Outdated bool `json:"outdated"`
	// OutdatedSecrets names the stored secrets that were set after the instance was launched.
	OutdatedSecrets []string `json:"outdatedSecrets,omitempty"`
	// TaskID is the ID under which the masters know the instance, if that is not ID. It changes
	// whenever an instance with volumes restarts.
	TaskID offer.TaskID `json:"taskId,omitempty"`
}

// IPAddress is one under which an instance is reached.
type IPAddress struct {
	IPAddress string `json:"ipAddress"`
	Protocol  string `json:"protocol"` // IPv4 or IPv6
}

// LocalVolume is a persistent volume of an instance.
type LocalVolume struct {
	RunSpecID     string `json:"runSpecId"`
	ContainerPath string `json:"containerPath"`
	PersistenceID string `json:"persistenceId"`
}

// HealthResult is what a health check says of a task.
type HealthResult struct {
	Alive               bool      `json:"alive"`
	ConsecutiveFailures int       `json:"consecutiveFailures"`
	FirstSuccess        spec.Time `json:"firstSuccess"`
	LastSuccess         spec.Time `json:"lastSuccess"`
	LastFailure         spec.Time `json:"lastFailure"`
	LastFailureCause    string    `json:"lastFailureCause,omitempty"`
	InstanceID          string    `json:"instanceId"`
	TaskID              string    `json:"taskId"`
}

// Failure describes an instance's unexpected end.
type Failure struct {
	AppID     string    `json:"appId"`
	Host      string    `json:"host"`
	Message   string    `json:"message"`
	State     string    `json:"state"`
	TaskID    string    `json:"taskId"`
	Timestamp spec.Time `json:"timestamp"`
	Version   spec.Time `json:"version"`
	SlaveID   string    `json:"slaveId"`
}

// App is an app with what is known of it.
type App struct {
	*spec.App
	// Ports and URIs repeat portDefinitions or portMappings, and fetch, for older clients.
	Ports                 []int      `json:"ports"`
	URIs                  []string   `json:"uris"`
	TasksStaged           int        `json:"tasksStaged"`
	TasksRunning          int        `json:"tasksRunning"`
	TasksHealthy          int        `json:"tasksHealthy"`
	TasksUnhealthy        int        `json:"tasksUnhealthy"`
	TasksAvailable        int        `json:"tasksAvailable"`
	VersionAvailable      bool       `json:"versionAvailable"` // all instances of this version were once available
	Deployments           []spec.Ref `json:"deployments"`
	Tasks                 []Task     `json:"tasks,omitzero"`
	ReadinessCheckResults []*Readied `json:"readinessCheckResults,omitempty"`
	LastTaskFailure       *Failure   `json:"lastTaskFailure,omitempty"`
	TaskStats             *TaskStats `json:"taskStats,omitempty"`
}

// UnmarshalJSON decodes the definition and what is known of it.
func (a *App) UnmarshalJSON(b []byte) error {
	type plain App
	all := struct {
		*plain
		UnmarshalJSON struct{} `json:"-"` // hides the method of spec.App, which knows only the definition
	}{plain: (*plain)(a)}
	if err := json.Unmarshal(b, &all); err != nil || a.App == nil {
		return err
	}
	return a.App.UnmarshalJSON(b) // it notes the deliberate values
}

// Action is what a deployment does about one app or pod.
type Action struct {
	Action string `json:"action"`
	App    string `json:"app,omitempty"`
	Pod    string `json:"pod,omitempty"`
}

// Step is a set of actions that run concurrently.
type Step struct {
	Actions []Action `json:"actions"`
}

// CurrentAction is an Action in progress.
type CurrentAction struct {
	Action
	ReadinessCheckResults []*Readied `json:"readinessCheckResults"`
	// TrialSecondsLeft is set while an upgrade keeps old instances beside a new one that is available.
	// It says about how much longer that lasts, if the new instance stays available.
	TrialSecondsLeft int `json:"trialSecondsLeft,omitempty"`
}

// Deployment is a deployment in progress.
type Deployment struct {
	ID             string          `json:"id"`
	Version        spec.Time       `json:"version"`
	AffectedApps   []string        `json:"affectedApps"`
	AffectedPods   []string        `json:"affectedPods"`
	Steps          []Step          `json:"steps"`
	CurrentActions []CurrentAction `json:"currentActions"`
	CurrentStep    int             `json:"currentStep"`
	TotalSteps     int             `json:"totalSteps"`
}

// A Hold is the state of a hold on an instance's volumes.
type Hold struct {
	// Stopped means that no instance runs on the volumes, and none will while the hold lasts.
	Stopped bool `json:"stopped"`
	// Target is the ID of the new volumes, and TargetSlave their slave once they have one.
	Target      string        `json:"target,omitempty"`
	TargetSlave offer.SlaveID `json:"targetSlaveId,omitempty"`
	// Why says why the target has no slave yet.
	Why string `json:"why,omitempty"`
}
