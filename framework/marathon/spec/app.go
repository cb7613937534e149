package spec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// MaxPath is the longest ID of an app, a pod or a group, in bytes.
const MaxPath = 200

// The limit is a literal for go doc. This compiles only while it equals its source.
const _ = uint(MaxPath-appid.MaxPath) + uint(appid.MaxPath-MaxPath)

// An App is a long-running program and how many instances of it should run. It is never changed once it is made: every change makes another.
type App struct {
	ID                         string                    `json:"id"`
	Cmd                        string                    `json:"cmd,omitempty"`  // a line for the shell
	Args                       []string                  `json:"args,omitempty"` // instead of Cmd: a program and its arguments; with an image its arguments
	User                       string                    `json:"user,omitempty"`
	Env                        map[string]Value          `json:"env"`
	Instances                  int                       `json:"instances"`
	CPUs                       resource.Scalar           `json:"cpus"` // thousandths: resource.Units(2) is 2 cpus
	Mem                        resource.Scalar           `json:"mem"`  // thousandths of a MiB: resource.Units(256) is 256 MiB
	Disk                       resource.Scalar           `json:"disk"` // like Mem
	GPUs                       int                       `json:"gpus"`
	GPUShare                   bool                      `json:"gpuShare,omitempty"` // one share of a GPU, instead of GPUs
	Executor                   string                    `json:"executor"`
	Constraints                [][]string                `json:"constraints"`
	Fetch                      []Fetch                   `json:"fetch"`
	PortDefinitions            []Port                    `json:"portDefinitions,omitzero"` // nil with the network Bridged: load balancers would look there
	RequirePorts               bool                      `json:"requirePorts"`
	Networks                   []Network                 `json:"networks"`
	Access                     offer.ServiceAccess       `json:"access,omitzero"` // who can connect; see WithAccess
	BackoffSeconds             int                       `json:"backoffSeconds"`
	BackoffFactor              float64                   `json:"backoffFactor"`
	MaxLaunchDelaySeconds      int                       `json:"maxLaunchDelaySeconds"`
	Container                  *Container                `json:"container,omitempty"`
	HealthChecks               []HealthCheck             `json:"healthChecks"`
	Check                      *Check                    `json:"check,omitempty"`
	ReadinessChecks            []ReadinessCheck          `json:"readinessChecks"`
	Dependencies               []string                  `json:"dependencies"`
	UpgradeStrategy            UpgradeStrategy           `json:"upgradeStrategy"`
	Labels                     map[string]string         `json:"labels"`
	AcceptedResourceRoles      []string                  `json:"acceptedResourceRoles,omitempty"`
	Secrets                    map[string]Secret         `json:"secrets,omitempty"`
	TaskKillGracePeriodSeconds *int                      `json:"taskKillGracePeriodSeconds,omitempty"` // nil: the cluster's default
	StopSignal                 string                    `json:"stopSignal,omitempty"`                 // see offer.ParseSignal; empty: the image's, or SIGTERM
	UnreachableStrategy        Unreachable               `json:"unreachableStrategy"`
	LeaseSeconds               int                       `json:"leaseSeconds,omitempty"` // see offer.Task.Lease; 0: none
	Priority                   int                       `json:"priority,omitempty"`     // among the work of its role
	Preempt                    bool                      `json:"preempt,omitempty"`      // it may displace lower priorities
	DiskIO                     offer.DiskIO              `json:"diskIO,omitzero"`
	Preferences                [][]string                `json:"preferences,omitempty"` // written like constraints; see core.Task.Preferences
	Runner                     string                    `json:"runner,omitempty"`      // see offer.Task.Runner
	KillSelection              string                    `json:"killSelection"`
	Role                       string                    `json:"role,omitempty"`
	Principal                  string                    `json:"principal,omitempty"` // as which its tasks may call the masters
	ResourceLimits             map[string]ResourceAmount `json:"resourceLimits,omitempty"`
	Version                    Time                      `json:"version"`
	VersionInfo                VersionInfo               `json:"versionInfo"`

	Pod *Pod `json:"-"` // of which this is the part that apps have too; nil for an app

	// HostRoots are the access.Terms.HostRoots of whoever wrote this configuration. Marathon sets them.
	HostRoots []string `json:"-"`
	// Unpublished is set for a tenant's app that declares no port and was not asked for its Access. Its
	// default port has a number, but the slaves do not serve it as a service port. Marathon sets it.
	Unpublished bool `json:"-"`
	// Deliberate describes the zeros and small amounts that were read from JSON, so that ValidateLiterals
	// does not take them for omissions. Every way of decoding an app sets it.
	Deliberate []string `json:"-"`

	endpointPorts []int // of a pod's container: the service port of each endpoint
}

// The ways to choose whom to kill.
const (
	YoungestFirst = "YOUNGEST_FIRST"
	OldestFirst   = "OLDEST_FIRST"
)

// VersionInfo says when what was changed.
type VersionInfo struct {
	LastScalingAt      Time `json:"lastScalingAt"`
	LastConfigChangeAt Time `json:"lastConfigChangeAt"`
}

// A Fetch is a file that is brought into the sandbox.
type Fetch struct {
	URI        string `json:"uri"`
	Extract    bool   `json:"extract"`
	Executable bool   `json:"executable"`
	Cache      bool   `json:"cache"`
	DestPath   string `json:"destPath,omitempty"`
	// NoExtract tells a Client that an archive's false Extract is meant, since the default in JSON is true.
	NoExtract bool `json:"-"`
}

// A Container is what an instance sees instead of its machine's files.
type Container struct {
	// Type is "DOCKER", the default, which requires an image, or "MESOS". For volumes without an
	// image, set "MESOS".
	Type    string   `json:"type"`
	Docker  *Docker  `json:"docker,omitempty"`
	Volumes []Volume `json:"volumes"`
	// PortMappings are for the network Bridged.
	PortMappings []Mapping `json:"portMappings,omitzero"`
}

// A Volume is a folder of the host, one that persists, or a secret.
type Volume struct {
	ContainerPath string `json:"containerPath"`
	HostPath      string `json:"hostPath,omitempty"`
	Mode          string `json:"mode,omitempty"`
	Secret        string `json:"secret,omitempty"`
	// Persistent is set for a folder that outlives its instance, which comes back to where it is.
	Persistent *Persistent `json:"persistent,omitempty"`

	shared   string // of a pod's volume without a host: its name
	borrowed string // of a pod's persistent volume that another mount holds: its ID after the instance's
}

// Persistent is what is said about a persistent volume.
type Persistent struct {
	Size int    `json:"size"` // MiB
	Type string `json:"type"`
	// OnLoss says what the instance does when an operator marks the volume's slave gone: "wait" for
	// the volume to be restored or deleted, which is the default, or "restart" on empty volumes.
	OnLoss string `json:"onLoss,omitempty"`
}

// withoutOnLoss returns a copy for comparing configurations, or nil for nil.
func (p *Persistent) withoutOnLoss() *Persistent {
	if p == nil {
		return nil
	}
	out := *p
	out.OnLoss = ""
	return &out
}

// OnLoss returns that setting of each persistent volume, as it is written. [App.SameConfig] ignores
// it, because no instance needs to restart for it.
func (a *App) OnLoss() (settings []string) {
	var volumes []*Persistent
	if a.Pod != nil {
		for _, v := range a.Pod.Volumes {
			volumes = append(volumes, v.Persistent)
		}
	} else if a.Container != nil {
		for _, v := range a.Container.Volumes {
			volumes = append(volumes, v.Persistent)
		}
	}

	for _, p := range volumes {
		if p != nil {
			settings = append(settings, p.OnLoss)
		}
	}
	return settings
}

// Resident reports whether the app has persistent volumes.
func (a *App) Resident() bool {
	if a.Pod != nil {
		return a.Pod.VolumeOwner() >= 0
	}
	return a.Container != nil && slices.ContainsFunc(a.Container.Volumes, func(v Volume) bool { return v.Persistent != nil })
}

// A Secret says where its content comes from.
type Secret struct {
	// Owner ("UID" or "UID:GID") and Mode (octal, such as "0440") apply where the secret is a file.
	Owner string `json:"owner,omitempty"`
	Mode  string `json:"mode,omitempty"`

	Source string `json:"source"`
	// OnChange is "restart" if a new value of a stored secret restarts the app. The default is "ignore".
	OnChange string `json:"onChange,omitempty"`
}

// UpgradeStrategy bounds what a restart may do, in parts of Instances.
type UpgradeStrategy struct {
	MinimumHealthCapacity float64 `json:"minimumHealthCapacity"`
	MaximumOverCapacity   float64 `json:"maximumOverCapacity"`
	// RollbackAfterSeconds rolls an upgrade back when no further new instance has become available
	// for this long. Zero means never.
	RollbackAfterSeconds int `json:"rollbackAfterSeconds,omitempty"`
	// MinUptimeSeconds is how long an instance must have run before it counts as available. Nil
	// means the framework's default.
	MinUptimeSeconds *int `json:"minUptimeSeconds,omitempty"`
}

// Unreachable says what is done about an instance whose host does not answer.
type Unreachable struct {
	Disabled             bool // it is waited for for ever
	InactiveAfterSeconds int  // it is replaced
	ExpungeAfterSeconds  int  // it is forgotten, and killed if it comes back
}

// MarshalJSON writes "disabled" or an object.
func (u Unreachable) MarshalJSON() ([]byte, error) {
	if u.Disabled {
		return []byte(`"disabled"`), nil
	}
	return json.Marshal(struct {
		InactiveAfterSeconds int `json:"inactiveAfterSeconds"`
		ExpungeAfterSeconds  int `json:"expungeAfterSeconds"`
	}{u.InactiveAfterSeconds, u.ExpungeAfterSeconds})
}

// A ResourceAmount is an upper bound; Unlimited is none.
type ResourceAmount struct {
	Amount    resource.Scalar // thousandths of a cpu or a MiB; see resource.Units
	Unlimited bool
}

// MarshalJSON writes a number or "unlimited".
func (r ResourceAmount) MarshalJSON() ([]byte, error) {
	if r.Unlimited {
		return []byte(`"unlimited"`), nil
	}
	return r.Amount.MarshalJSON()
}

// UnmarshalJSON reads what MarshalJSON writes.
func (r *ResourceAmount) UnmarshalJSON(b []byte) error {
	if string(b) == `"unlimited"` {
		*r = ResourceAmount{Unlimited: true}
		return nil
	}
	return (*amount)(&r.Amount).UnmarshalJSON(b)
}

// NewApp is an app with all defaults, to which JSON is applied.
func NewApp(id string) *App {
	return &App{ID: id, Env: map[string]Value{}, Instances: 1, CPUs: resource.Units(1), Mem: resource.Units(128), Constraints: [][]string{}, Fetch: []Fetch{},
		PortDefinitions: []Port{{Protocol: "tcp", Name: "default"}}, Networks: []Network{{Mode: "host"}}, BackoffSeconds: 1, BackoffFactor: 1.15,
		MaxLaunchDelaySeconds: 300, HealthChecks: []HealthCheck{}, ReadinessChecks: []ReadinessCheck{}, Dependencies: []string{},
		UpgradeStrategy: UpgradeStrategy{MinimumHealthCapacity: 1, MaximumOverCapacity: 1}, Labels: map[string]string{}, KillSelection: YoungestFirst}
}

// SameConfig reports whether a and b differ in nothing but the number of instances and their versions.
func (a *App) SameConfig(b *App) bool {
	if (a.Pod == nil) != (b.Pod == nil) {
		return false
	}
	if a.Pod != nil {
		return bytes.Equal(a.Pod.config(), b.Pod.config())
	}
	return bytes.Equal(a.config(), b.config())
}

// config is everything whose change makes an upgrade.
func (a *App) config() []byte {
	c := *a
	c.Instances, c.Version, c.VersionInfo = 0, 0, VersionInfo{}
	if a.Resident() {
		c.Container = new(*a.Container)
		c.Container.Volumes = slices.Clone(a.Container.Volumes)
		for i, v := range c.Container.Volumes {
			c.Container.Volumes[i].Persistent = v.Persistent.withoutOnLoss()
		}
	}
	b, err := json.Marshal(&c)
	if err != nil {
		panic(err) // all of it was read from JSON
	}
	return b
}

// TaskIDs reads the ids of tasks as they are sent to be killed: {"ids": [...]}.
func (r *Reader) TaskIDs(body []byte) ([]string, *Error) {
	c := checker{reader: r}
	o, ok := c.open(body)
	if !ok {
		return nil, c.malformed()
	}
	var ids []string
	if !o.texts("ids", &ids) {
		o.add("/ids", "must be a list of the ids of tasks")
	}
	o.close()
	for _, id := range ids {
		if !strings.Contains(id, ".") {
			return nil, &Error{Status: 400, Message: fmt.Sprintf("Invalid task id '%.100s': must be that of a task.", id)}
		}
	}
	return ids, c.malformed()
}
