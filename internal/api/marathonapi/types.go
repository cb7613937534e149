package marathonapi

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Time is a time as Marathon writes it, in a form that sorts. It is also the name of a version,
// so it is kept as text. It may be empty.
type Time string

// Time returns the zero time if t is empty or malformed.
func (t Time) Time() time.Time {
	parsed, _ := time.Parse(time.RFC3339, string(t))
	return parsed
}

// An App is a definition with the counts of its instances.
type App struct {
	ID, Cmd, Role   string
	Args            []string
	Instances       int
	CPUs, Mem       resource.Scalar
	Container       struct{ Docker struct{ Image string } }
	HealthChecks    []struct{}
	UpgradeStrategy Upgrade
	Version         Time

	TasksStaged, TasksRunning, TasksHealthy, TasksUnhealthy int
	TasksAvailable                                          int
	VersionAvailable                                        bool
	Deployments                                             []struct{}
	Tasks                                                   []Task
	LastTaskFailure                                         *Failure
}

// An Upgrade is the upgrade strategy of an app or a pod.
type Upgrade struct{ RollbackAfterSeconds int }

// A Task is an instance of an app.
type Task struct {
	ID, Host, State     string
	SlaveID             offer.SlaveID
	Ports               []int
	StartedAt, Version  Time
	HealthCheckResults  []HealthResult
	Outdated, Available bool
	OutdatedSecrets     []string
	TaskID              string // the masters' ID for it, if that is not ID
}

// A HealthResult is the state of one health check of a Task.
type HealthResult struct{ Alive bool }

// A Failure is the last unexpected end of an instance.
type Failure struct {
	TaskID    string `json:"taskId"`
	Message   string `json:"message"`
	Timestamp Time   `json:"timestamp"`
	Host      string `json:"host,omitempty"`
}

// A Pod is a pod's definition with its instances.
type Pod struct {
	ID   string
	Spec struct {
		Version    Time
		Role       string
		Scaling    struct{ Instances int }
		Scheduling struct{ Upgrade Upgrade }
		Containers []struct {
			Resources   struct{ CPUs, Mem resource.Scalar }
			HealthCheck *struct{}
		}
	}
	VersionAvailable   bool
	Instances          []PodInstance
	TerminationHistory []struct {
		InstanceID, Message string
		TaskID              string // empty if an earlier release has stored the failure
		TerminatedAt        Time
	}
}

// A PodInstance is one instance of a pod.
type PodInstance struct {
	Status, SpecReference string
	Outdated              bool
	OutdatedSecrets       []string
	AgentID               offer.SlaveID
	AgentHostname         string
	StatusSince           Time
	Containers            []PodContainer
}

// A PodContainer is one container of a PodInstance. Its ID is that of its task.
type PodContainer struct{ ContainerID, Status string }

// Stable reports whether all containers of the instance run and are healthy.
func (i PodInstance) Stable() bool { return i.Status == "STABLE" }

// A Deployment is a change in progress.
type Deployment struct {
	ID                         string
	Version                    Time
	AffectedApps, AffectedPods []string
	CurrentActions             []Action
	CurrentStep, TotalSteps    int
}

// An Action is what a deployment does about one app or pod at present. The ID of the other is empty.
type Action struct {
	Action, App, Pod string
	TrialSecondsLeft int // zero unless an upgrade is on trial
}

// DescribeTrial words a TrialSecondsLeft that is not zero.
func DescribeTrial(secondsLeft int) string {
	return fmt.Sprintf("on trial for about %d s more", secondsLeft)
}

// TrialReason says why an upgrade on trial waits.
const TrialReason = "the new instances serve, and the old ones stay in case the new version fails"

// Affected lists the apps and pods that the deployment changes.
func (d Deployment) Affected() []string { return slices.Concat(d.AffectedApps, d.AffectedPods) }

// A Queued is an app or a pod whose instances wait. The ID of the other is empty.
type Queued struct {
	App, Pod struct{ ID string }
	Why      []string
	Delay    struct{ TimeLeftSeconds int }
}
