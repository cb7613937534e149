package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Spec asks for Count instances of a shell command.
type Spec struct {
	Command string `json:"command"`
	Check   string `json:"check,omitzero"` // a command that succeeds once an instance can serve
	Count   int    `json:"count"`
	// MaxUnavailable is how many instances updates and drains may take away together.
	MaxUnavailable int `json:"max_unavailable"`
}

// Status counts the instances.
type Status struct {
	Ready    int `json:"ready"`    // of the present spec
	Outgoing int `json:"outgoing"` // outdated, draining or stopping
	Started  int `json:"started"`  // ever; it numbers the keys
}

var kind = controller.Kind[Spec, Status]{Name: "replicas", Validate: validate, Reconcile: reconcile}

func validate(_, s *Spec) error {
	switch {
	case s.Command == "":
		return errors.New("command: is empty (allowed: a shell command)")
	case s.Count < 0 || s.Count > 500:
		return fmt.Errorf("count: is %d (allowed: 0 to 500)", s.Count)
	case s.MaxUnavailable < 0:
		return fmt.Errorf("max_unavailable: is %d (allowed: 0 or more)", s.MaxUnavailable)
	}
	return nil
}

func reconcile(o *controller.Object[Spec, Status], p *controller.Pass) error {
	revision := controller.Revision(o.Spec.Command, o.Spec.Check)
	floor := max(o.Spec.Count-o.Spec.MaxUnavailable, 0)
	p.Protect(floor)

	// Ready tasks come first, so that scaling down keeps them.
	tasks := p.Tasks()
	slices.SortStableFunc(tasks, func(a, b controller.Task) int { return cmp.Compare(ready(b), ready(a)) })
	var outgoing []controller.Task
	kept := 0
	o.Status.Ready = 0
	for _, t := range tasks {
		if t.Revision != revision || t.Draining || t.Stopping || kept == o.Spec.Count {
			outgoing = append(outgoing, t)
			continue
		}
		kept++
		o.Status.Ready += ready(t)
	}
	o.Status.Outgoing = len(outgoing)

	// An outgoing task stays only while the budget needs it.
	serving := o.Status.Ready
	for _, t := range outgoing {
		if t.Ready && serving < floor {
			serving++
		} else {
			p.Stop(t.Key)
		}
	}

	// One task beyond Count lets an update proceed even if none may be unavailable.
	for range min(o.Spec.Count-kept, o.Spec.Count+1-len(tasks)) {
		o.Status.Started++
		p.Start(strconv.Itoa(o.Status.Started), revision, instance(o.Spec))
	}
	return nil
}

// ready is 1 for a ready task, and 0 for any other.
func ready(t controller.Task) int {
	if t.Ready {
		return 1
	}
	return 0
}

func instance(s Spec) launcher.Task {
	t := offer.Task{
		Command:   &offer.Command{Shell: true, Value: s.Command},
		Resources: resource.Must("cpus:0.1;mem:32"),
		Endless:   true,
	}
	if s.Check != "" {
		t.Health = &offer.HealthCheck{Check: offer.Check{
			Kind:     offer.CheckCommand,
			Command:  &offer.Command{Shell: true, Value: s.Check},
			Delay:    100 * time.Millisecond,
			Interval: 2 * time.Second,
		}}
	}
	return launcher.Task{Task: t, Policy: launcher.Spread}
}
