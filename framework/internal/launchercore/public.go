package launchercore

import "github.com/meros-project/meros/framework/launcher/core"

// These are defined in the public package.
type (
	Array       = core.Array
	Avoided     = core.Avoided
	Config      = core.Config
	Constraint  = core.Constraint
	Group       = core.Group
	Kind        = core.Kind
	Limit       = core.Limit
	Operator    = core.Operator
	Outcome     = core.Outcome
	Placed      = core.Placed
	Policy      = core.Policy
	Process     = core.Process
	Progress    = core.Progress
	Retry       = core.Retry
	Task        = core.Task
	Unreachable = core.Unreachable
	Volume      = core.Volume
	Waiting     = core.Waiting
)

// These are defined in the public package.
const (
	BestFit            = core.BestFit
	Changed            = core.Changed
	Cluster            = core.Cluster
	DefaultReplace     = core.DefaultReplace
	DefaultRetryFactor = core.DefaultRetryFactor
	DefaultRetryFirst  = core.DefaultRetryFirst
	DefaultRetryMax    = core.DefaultRetryMax
	Ended              = core.Ended
	FieldCPUs          = core.FieldCPUs
	FieldHostname      = core.FieldHostname
	FieldRegion        = core.FieldRegion
	FieldZone          = core.FieldZone
	Forever            = core.Forever
	GroupBy            = core.GroupBy
	HostsVariable      = core.HostsVariable
	Is                 = core.Is
	Kept               = core.Kept
	KeyVariable        = core.KeyVariable
	Launching          = core.Launching
	LeaderVariable     = core.LeaderVariable
	Like               = core.Like
	MaxAcceptedRoles   = core.MaxAcceptedRoles
	MaxArray           = core.MaxArray
	MaxConstraints     = core.MaxConstraints
	MaxEvictions       = core.MaxEvictions
	MaxLimitKey        = core.MaxLimitKey
	MaxLineage         = core.MaxLineage
	MaxPer             = core.MaxPer
	MaxPorts           = core.MaxPorts
	MaxPriority        = core.MaxPriority
	MaxTaskBytes       = core.MaxTaskBytes
	MaxTaskID          = core.MaxTaskID
	MaxVolumes         = core.MaxVolumes
	Never              = core.Never
	Pack               = core.Pack
	Replacing          = core.Replacing
	Retrying           = core.Retrying
	Returned           = core.Returned
	Spread             = core.Spread
	Stranger           = core.Stranger
	Unique             = core.Unique
	Unlike             = core.Unlike
	Wait               = core.Wait
	Wiped              = core.Wiped
)
