package main

import (
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

type Spec struct {
	Command string `json:"command"`
}

type Status struct {
	Done int `json:"done"` // slaves on which the command has succeeded
}

var kind = controller.Kind[Spec, Status]{Name: "prepare", Reconcile: reconcile, SplitPasses: true}

func reconcile(o *controller.Object[Spec, Status], p *controller.Pass) error {
	revision := controller.Revision(o.Spec)
	o.Status.Done = 0
	for _, slave := range p.Slaves() {
		switch t, exists := p.Task(string(slave.ID)); {
		case !exists:
			p.Start(string(slave.ID), revision, command(o.Spec, slave.ID))
		case t.Revision != revision:
			p.Stop(t.Key) // another pass follows when it is gone
		case t.Ended && t.Result().Err() == nil:
			o.Status.Done++
		}
	}
	return nil
}

func command(spec Spec, slave offer.SlaveID) launcher.Task {
	return launcher.Task{
		Slave: slave,
		Retry: &launcher.Retry{Failures: launcher.Forever},
		Task: offer.Task{
			Command:   &offer.Command{Shell: true, Value: spec.Command},
			Resources: resource.Must("cpus:0.1;mem:32"),
		},
	}
}
