package supervisor

import (
	"encoding/json"
	"os"
	"slices"

	"github.com/meros-project/meros/offer"
)

// withoutSecrets returns an order as its file may hold it. A supervisor gets the whole plan through a pipe.
func (o order) withoutSecrets() *order {
	if o.Spec.ResolveSecrets == nil {
		return &o
	}
	spec, plan := *o.Spec, *o.Plan
	redacted := (&offer.Task{Command: spec.Command, Volumes: spec.Volumes}).Redacted()
	spec.Command, spec.Volumes = redacted.Command, redacted.Volumes
	plan.Environment, plan.Mounts = nil, slices.Clone(plan.Mounts)
	for i := range plan.Mounts {
		plan.Mounts[i].Secret = nil
	}
	o.Spec, o.Plan = &spec, &plan
	return &o
}

// assignTo gives a supervisor the container, with its plan if the order's file lacks part of it.
func (c *container) assignTo(p *supervisorProcess, a assignment, listener *os.File) error {
	if c.secretPlan == nil {
		return p.assign(a, listener)
	}
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer r.Close()
	plan := c.secretPlan
	go func() { // ends when the supervisor has read the plan, or has died
		_ = json.NewEncoder(w).Encode(plan) // the supervisor reports a plan that is cut short
		_ = w.Close()
	}()
	return p.assign(a, listener, r)
}
