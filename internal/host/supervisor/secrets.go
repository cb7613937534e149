//go:build unix

package supervisor

import "github.com/meros-project/meros/offer"

// withoutSecrets returns the launch record as it may be stored.
func (o launchRecord) withoutSecrets() *launchRecord {
	if o.Spec.ResolveSecrets == nil {
		return &o
	}
	spec := *o.Spec
	redacted := (&offer.Task{Command: spec.Command, Volumes: spec.Volumes}).Redacted()
	spec.Command, spec.Volumes = redacted.Command, redacted.Volumes
	o.Spec = &spec
	return &o
}
