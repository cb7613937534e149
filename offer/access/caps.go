package access

import (
	"fmt"
	"slices"
)

// A Cap bounds what each of its principals may hold of the things that all callers share. One entry
// applies to a caller, chosen as an Admission is. A field that is zero has its default: no cap for
// those who are allowed ManageSlaves, as operators are, and otherwise a quarter of the server's limit.
type Cap struct {
	// Principals are required, and as in a Rule.
	Principals []string `json:"principals"`
	// Streams are open event streams, live pages or sessions, of each kind at each server.
	Streams int `json:"streams,omitempty"`
	// Frameworks are those on record. The default for others than operators is 1,000.
	Frameworks int `json:"frameworks,omitempty"`
	// StoreMiB is the size of all its frameworks' stores, and of its definitions in Marathon or Chronos.
	StoreMiB int `json:"store_mib,omitempty"`
	// Deployments, Apps, Instances and Jobs count those that the principal may write.
	Deployments int `json:"deployments,omitempty"`
	Apps        int `json:"apps,omitempty"`
	Instances   int `json:"instances,omitempty"`
	Jobs        int `json:"jobs,omitempty"`
	// Connections are those to each master, slave, Marathon and Chronos. Slaves have no cap.
	Connections int `json:"connections,omitempty"`
	// ServiceNames are those of its frameworks' tasks, and separately those of the apps that it may
	// write. The default for others than operators is 1,000, within Terms.JointServiceNames.
	ServiceNames int `json:"service_names,omitempty"`
	// Objects are those that it owns, of each kind. Instances, StoreMiB and ServiceNames apply to each kind, too.
	Objects int `json:"objects,omitempty"`
	// FileMiB is the size of its files in the cluster's file store.
	FileMiB int `json:"file_mib,omitempty"`
}

func (c Cap) validate(where string) error {
	names := [...]string{"streams", "frameworks", "store_mib", "deployments", "apps", "instances", "jobs", "connections", "service_names", "objects", "file_mib"}
	for i, n := range [len(names)]int{c.Streams, c.Frameworks, c.StoreMiB, c.Deployments, c.Apps, c.Instances, c.Jobs, c.Connections, c.ServiceNames, c.Objects, c.FileMiB} {
		if n < 0 || n > 1e8 {
			return invalid(where+names[i], fmt.Sprint(n), "1 to 100000000, or 0 for the default")
		}
	}
	return nil
}

// Cap returns the caller's entry of the policy's caps, or the zero Cap.
func (t Terms) Cap() Cap {
	if t.enforced() {
		if n, ok := t.table.terms.caps.find(&t.principal); ok {
			own := t.table.policy.Caps[n]
			own.Principals = slices.Clone(own.Principals)
			return own
		}
	}
	return Cap{}
}

// Capped reports whether the default caps apply to the caller.
func (t Terms) Capped() bool { return t.enforced() && !t.Allows(ManageSlaves, Object{}) }

// A Share is what a caller may have of something that is limited.
type Share struct {
	// Own bounds what the caller holds.
	Own int
	// All is how much everybody together may hold before this caller is refused.
	All int
}

// Share returns the caller's share of a server's limit, given the field of its Cap. The last eighth
// is kept for operators.
func (t Terms) Share(limit, own int) Share {
	s := Share{limit, limit}
	if t.Capped() {
		s = Share{max(limit/4, 1), limit - limit/8}
	}
	if own > 0 {
		s.Own = own
	}
	return s
}
