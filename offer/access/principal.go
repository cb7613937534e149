package access

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Principal is a caller whose identity has been established. The zero value is anonymous.
type Principal struct {
	// Name is a certificate's common name or a token's principal. It is empty for a caller without
	// credentials.
	Name string `json:"name,omitempty"`
	// Groups say what the credential was issued for. A policy refers to one as "group:NAME".
	Groups []string `json:"groups,omitempty"`
	// Credential identifies the credential in the audit log, as in "token 3f2a". It is never a secret.
	Credential string `json:"credential,omitempty"`
	// Expires is when the credential stops being valid. Zero means never.
	Expires time.Time `json:"expires,omitzero"`
	// User is the operating system user of a caller in GroupTask.
	User string `json:"user,omitempty"`
}

// The groups that the cluster itself assigns. A certificate is in group NAME if it has the DNS name
// NAME.DOMAIN, and a token is in the groups that it was made with.
const (
	GroupAdmin     = "admin"
	GroupOperator  = "operator"
	GroupViewer    = "viewer"
	GroupFramework = "framework"
	GroupSlave     = "slave"
	GroupMaster    = "master"
	// GroupTask holds callers on plain loopback that are processes of a task.
	GroupTask = "task"
	// GroupLocal holds all other callers of a node that does not ask for certificates.
	GroupLocal = "local"
	// GroupCertified holds every certificate in a cluster without a TLS domain.
	GroupCertified = "certified"
)

// In reports whether p is in a group.
func (p Principal) In(group string) bool { return slices.Contains(p.Groups, group) }

// Anonymous reports whether nothing is known about p.
func (p Principal) Anonymous() bool { return p.Name == "" && len(p.Groups) == 0 }

// String describes p for a message.
func (p Principal) String() string {
	switch {
	case p.Name != "":
		return strconv.Quote(p.Name)
	case p.Anonymous():
		return "an anonymous caller"
	}
	return "a caller in group " + strings.Join(p.Groups, ", ")
}

// An Authenticator finds out who sent a request. It must be safe for concurrent use.
type Authenticator interface {
	// Authenticate returns the zero Principal for a request without credentials, and an error for
	// credentials that are not valid. The error's text is sent to the caller with status 401, or 503
	// if it wraps ErrUnavailable. For the connection of a slave or framework, only the request's TLS
	// and RemoteAddr are set.
	Authenticate(r *http.Request) (Principal, error)
}

// AuthenticatorFunc makes a function an Authenticator.
type AuthenticatorFunc func(r *http.Request) (Principal, error)

// Authenticate calls f.
func (f AuthenticatorFunc) Authenticate(r *http.Request) (Principal, error) { return f(r) }

// ErrUnavailable means that access cannot be decided just now. The caller may try again.
var ErrUnavailable = errors.New("access cannot be checked just now")
