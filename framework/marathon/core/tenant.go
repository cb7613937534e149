package core

import (
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// A Tenant is a client as an access policy sees it. Its functions are required, and must not block.
type Tenant struct {
	// Role returns the role of an app that names none; empty for the default.
	Role func(id string) string
	// User returns the user of an app that names none; empty for the default.
	User func(id string) string
	// Roles may be named by apps, besides the configured ones and their top-level group.
	Roles []string
	// LowestPort is the lowest service port that an app may take while slaves serve names.
	LowestPort int
	// Access is given to new and changed apps with ports that set none.
	Access offer.ServiceAccess
	// NeedsAccess refuses an app that begins to serve clients, unless it or Access says who can connect.
	NeedsAccess bool
	// DiskIO has the disk limits of new and changed apps that set none.
	DiskIO offer.DiskIO
	// HostRoots are given to new and changed apps; see access.Terms.HostRoots.
	HostRoots []string
	// Owns reports whether an app counts against the tenant's shares.
	Owns func(id string) bool
	// Share returns how much of one of the limits the tenant may have, and how much all clients
	// together may have before the tenant is refused.
	Share func(of Limit, limit int) (own, all int)
}

// A Limit is something that all clients share.
type Limit uint8

// The limits.
const (
	LimitDeployments Limit = iota
	LimitApps
	LimitInstances
	LimitStoreMiB     // of the latest definitions
	LimitGroups       // that were defined, and so exist without apps
	LimitServicePorts // as many as Marathon may assign
	LimitServiceNames // of apps with instances; each takes a virtual IP on every slave
)

// A Claim is a right that a request needs.
type Claim struct {
	// ID is the app, pod or group that the request changes.
	ID string
	// Definition is what an app or a pod is to become, if more than its scale changes.
	Definition *spec.App
	// Grown is what it is to become if nothing changes but that it gets more instances.
	Grown *spec.App
	// Previous is the definition that Definition replaces, if any.
	Previous *spec.App
}
