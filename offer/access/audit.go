package access

import (
	"time"

	"github.com/meros-project/meros/offer"
)

// A Record is one entry of the audit log. It holds no request body, query, header or environment.
type Record struct {
	Time time.Time `json:"time"`
	// Component is "master", "slave", "marathon" or "chronos".
	Component  string   `json:"component"`
	Principal  string   `json:"principal"`
	Groups     []string `json:"groups,omitempty"`
	Credential string   `json:"credential,omitempty"`
	// From is the caller's network address.
	From string `json:"from"`
	// Request is an HTTP method and path, or the name of a message.
	Request string `json:"request"`
	Action  Action `json:"action,omitempty"`
	Object  Object `json:"object,omitzero"`
	// Tasks are those that one message launches.
	Tasks  []offer.TaskID `json:"tasks,omitempty"`
	Result Result         `json:"result"`
	// Status is the HTTP status with which an allowed change was answered.
	Status int `json:"status,omitempty"`
	// Details are what Annotate has added, such as a new token's ID or a policy's version.
	Details map[string]string `json:"details,omitempty"`
	// Limited means that the principal has reached its limit for this action and result, so that further
	// such records are left out for now. Omitted is how many were left out before this one.
	Limited bool `json:"limited,omitempty"`
	Omitted int  `json:"omitted,omitempty"`
}

// A Result is how an access check ended.
type Result string

// The results.
const (
	Allowed         Result = "allowed"
	Denied          Result = "denied"
	WouldDeny       Result = "would-deny"      // allowed only because the policy is in audit mode
	Unauthenticated Result = "unauthenticated" // the credentials were not valid
)

// An Auditor receives each change, each access to a task and each denial, up to a limit for each
// principal; see Record.Limited. It must be safe for concurrent use.
// The request waits while Audit runs.
type Auditor interface {
	Audit(Record)
}

// AuditorFunc makes a function an Auditor.
type AuditorFunc func(Record)

// Audit calls f.
func (f AuditorFunc) Audit(r Record) { f(r) }
