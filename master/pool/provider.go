package pool

import (
	"context"
	"errors"

	"github.com/meros-project/meros/offer"
)

// A Provider makes and ends machines. Only the leading master calls it, from several goroutines, and
// a call's context ends after 2 minutes or with the leadership. A call that fails is repeated with
// backoff, perhaps by another master.
type Provider interface {
	// List returns the machines that were made for the scope's cluster and pool. It may be late or
	// incomplete: a machine that is missing is not taken for dead. It should include machines that
	// have ended for as long as it can.
	List(ctx context.Context, scope Scope) ([]Machine, error)
	// Create makes one machine that starts a slave, and returns without waiting for it to boot. It is
	// idempotent: if the key has a machine, even one that has ended, Create returns that. A repeated
	// request is equal to the first, unless the pool was changed between them.
	//
	// An error that wraps ErrNoCapacity or ErrRejected promises that the key has no machine. After any
	// other error the outcome is unknown.
	Create(ctx context.Context, request Request) (Machine, error)
	// Delete ends a machine. It returns nil once that is certain to happen, or if there is no such
	// machine. The ID is empty if no call has reported one; the machine is then found by its key.
	Delete(ctx context.Context, scope Scope, machine Machine) error
}

// A Checker is a Provider that can check a pool's settings before the pool is stored.
type Checker interface {
	// Check returns an error that names the setting, its value and what is allowed. It makes nothing.
	Check(ctx context.Context, pool Pool) error
}

// The errors with which Provider.Create says that it has made nothing. The pool then tries another
// type, and avoids this one for 3 minutes.
var (
	// ErrNoCapacity means that the provider has no machine of the type at present.
	ErrNoCapacity = errors.New("no capacity")
	// ErrRejected means that the request is wrong or not permitted. It is also listed as a problem.
	ErrRejected = errors.New("request rejected")
)

// A Scope says whose machines a call is about. A provider tags each machine with the cluster, the
// pool and the key in the call that makes it.
type Scope struct {
	Cluster  offer.ClusterID   `json:"cluster"`
	Pool     string            `json:"pool"`
	Settings map[string]string `json:"settings,omitempty"` // Pool.Settings
}

// A Request asks for one machine.
type Request struct {
	Scope
	// Key names the machine for ever. It has at most 32 lower-case letters, digits and dashes, and
	// begins with a letter.
	Key  string `json:"key"`
	Type Type   `json:"type"`
	// Attributes must be given to the slave, as with meros slave --attributes. They are those of the
	// type, and those by which the master knows the machine.
	Attributes string `json:"attributes"`
	// Masters are the masters' addresses, each host:port.
	Masters []string `json:"masters"`
	// JoinToken admits one slave, and must be kept secret until then. It is empty unless the cluster
	// uses the built-in certificate authority.
	JoinToken string `json:"join_token,omitempty"`
}

// A Machine is what a provider knows of one machine.
type Machine struct {
	Key string `json:"key"` // Request.Key
	// ID is the provider's own name for it, of at most 255 bytes.
	ID string `json:"id,omitempty"`
	// Type is the name of Request.Type, if the provider knows it. A machine that is adopted without
	// one has the pool's highest price.
	Type string `json:"type,omitempty"`
	// Ended says that the machine runs nothing and never will again. Its slave is marked gone at once,
	// and Delete is still called.
	Ended bool `json:"ended,omitempty"`
}
