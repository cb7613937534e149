package main

import (
	"errors"
	"slices"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Spec runs a shell command on each slave that has all of some attributes, such as "rack:a".
type Spec struct {
	Command    string   `json:"command"`
	Attributes []string `json:"attributes,omitzero"`
}

// Status counts the slaves that match, and those on which the present command runs.
type Status struct {
	Slaves int `json:"slaves"`
	Ready  int `json:"ready"`
}

const maxEdits = 1000 // of each sort in a pass; another pass follows

var kind = controller.Kind[Spec, Status]{Name: "everywhere", Validate: validate, Reconcile: reconcile}

func validate(_, s *Spec) error {
	if s.Command == "" {
		return errors.New("command: is empty (allowed: a shell command)")
	}
	return nil
}

func reconcile(o *controller.Object[Spec, Status], p *controller.Pass) error {
	revision := controller.Revision(o.Spec.Command)
	wanted, starts, stops := map[string]bool{}, 0, 0
	for _, s := range p.Slaves() {
		if s.Draining || !matches(s, o.Spec.Attributes) {
			continue
		}
		wanted[string(s.ID)] = true
		if _, exists := p.Task(string(s.ID)); !exists && starts < maxEdits {
			starts++
			p.Start(string(s.ID), revision, launcher.Task{
				Slave:       s.ID,
				Unreachable: &launcher.Unreachable{Replace: launcher.Wait}, // no other slave will do
				Task: offer.Task{Endless: true, Resources: resource.Must("cpus:0.1;mem:32"),
					Labels:  []resource.Label{{Key: pool.LabelEverySlave, Value: "true"}}, // it keeps no machine of a pool
					Command: &offer.Command{Shell: true, Value: o.Spec.Command}},
			})
		}
	}
	o.Status = Status{Slaves: len(wanted)}
	for _, t := range p.Tasks() {
		switch current := wanted[t.Key] && t.Revision == revision; {
		case current && t.Ready:
			o.Status.Ready++
		case !current && !t.Stopping && stops < maxEdits:
			stops++
			p.Stop(t.Key)
		}
	}
	return nil
}

func matches(s controller.Slave, attributes []string) bool {
	for _, want := range attributes {
		if !slices.ContainsFunc(s.Attributes, func(a offer.Attribute) bool { return a.String() == want }) {
			return false
		}
	}
	return true
}
