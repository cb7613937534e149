package marathoncore

import "github.com/meros-project/meros/framework/marathon/core"

// These are defined in the public package.
type (
	Action        = core.Action
	App           = core.App
	Claim         = core.Claim
	Config        = core.Config
	CurrentAction = core.CurrentAction
	Deployment    = core.Deployment
	Difference    = core.Difference
	Failure       = core.Failure
	HealthResult  = core.HealthResult
	Hold          = core.Hold
	IPAddress     = core.IPAddress
	LifeTime      = core.LifeTime
	Limit         = core.Limit
	LocalVolume   = core.LocalVolume
	Probe         core.Probe  // an event or an effect, which needs a method
	Probed        core.Probed // an event or an effect, which needs a method
	Readied       = core.Readied
	ReadyMessage  = core.ReadyMessage
	Request       = core.Request
	Result        = core.Result
	Stats         = core.Stats
	Step          = core.Step
	Task          = core.Task
	TaskStats     = core.TaskStats
	Tenant        = core.Tenant
	Verb          = core.Verb
)

// These are defined in the public package.
const (
	Cancel            = core.Cancel
	ChangeVolumes     = core.ChangeVolumes
	Create            = core.Create
	CreateGroup       = core.CreateGroup
	CreatePod         = core.CreatePod
	Delete            = core.Delete
	DeleteGroup       = core.DeleteGroup
	DeletePod         = core.DeletePod
	Forgive           = core.Forgive
	KillInstances     = core.KillInstances
	LimitApps         = core.LimitApps
	LimitDeployments  = core.LimitDeployments
	LimitGroups       = core.LimitGroups
	LimitInstances    = core.LimitInstances
	LimitServiceNames = core.LimitServiceNames
	LimitServicePorts = core.LimitServicePorts
	LimitStoreMiB     = core.LimitStoreMiB
	Patch             = core.Patch
	PatchAll          = core.PatchAll
	PatchGroup        = core.PatchGroup
	Put               = core.Put
	PutAll            = core.PutAll
	PutGroup          = core.PutGroup
	PutPod            = core.PutPod
	Restart           = core.Restart
)
