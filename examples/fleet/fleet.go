package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Release is one version of the service.
type Release struct {
	Version string `json:"version"`
	Command string `json:"command"`
}

// Spec asks for one instance for each PerInstance of load, from Min to Max.
type Spec struct {
	Release
	Min         int `json:"min"`
	Max         int `json:"max"`
	PerInstance int `json:"per_instance"`
}

// Status remembers the decisions, and counts the ready instances.
type Status struct {
	Stable   Release `json:"stable"`
	Aborted  Release `json:"aborted,omitzero"`
	Ignored  string  `json:"ignored,omitzero"` // the last event that named no canary
	Wanted   int     `json:"wanted"`
	Ready    int     `json:"ready"`    // of Stable
	Canaries int     `json:"canaries"` // of the spec's release, while that is on trial
	Outgoing int     `json:"outgoing"`
}

type (
	fleet  = controller.Object[Spec, Status]
	fleets = controller.Controller[Spec, Status]
)

// The events name a version, so that a late one cannot decide on the next release.
const (
	load    = controller.Value[int]("load")
	promote = controller.Event[string]("promote")
	abort   = controller.Event[string]("abort")
)

const pollEvery = 500 * time.Millisecond

// newKind returns a kind whose load is the number of files in the directory spool/NAME.
func newKind(spool string) controller.Kind[Spec, Status] {
	return controller.Kind[Spec, Status]{
		Name:      "fleet",
		Inputs:    []controller.Input{load, promote, abort},
		Validate:  validate,
		Reconcile: reconcile,
		Lead:      func(ctx context.Context, c *fleets) error { return pollLoads(ctx, c, spool) },
	}
}

// pollLoads has all the I/O. It runs on the leading instance, and is restarted after an error.
func pollLoads(ctx context.Context, c *fleets, spool string) error {
	for {
		all, err := c.List(ctx)
		if errors.Is(err, controller.ErrUnreadable) {
			err = nil // only the names are needed
		}
		for _, o := range all {
			err = errors.Join(err, measure(ctx, c, spool, o.Name))
		}
		if err != nil {
			return err
		}
		select {
		case <-time.After(pollEvery):
		case <-ctx.Done():
			return nil
		}
	}
}

func measure(ctx context.Context, c *fleets, spool, name string) error {
	waiting, err := os.ReadDir(filepath.Join(spool, name))
	if err == nil {
		err = load.Set(ctx, c, name, len(waiting))
	}
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, controller.ErrNotFound) {
		return nil // it has no queue yet, or was just deleted
	}
	return err
}

func validate(old, s *Spec) error {
	switch {
	case s.Version == "" || s.Command == "":
		return errors.New("version or command: is empty (allowed: a name, and a shell command)")
	case old != nil && old.Version == s.Version && old.Command != s.Command:
		return fmt.Errorf("version: %q has another command (allowed: a new version)", s.Version)
	case s.Min < 1 || s.Max < s.Min || s.Max > 500:
		return fmt.Errorf("min and max: are %d and %d (allowed: 1 <= min <= max <= 500)", s.Min, s.Max)
	case s.PerInstance < 1:
		return fmt.Errorf("per_instance: is %d (allowed: 1 or more)", s.PerInstance)
	}
	return nil
}

func reconcile(o *fleet, p *controller.Pass) error {
	s := &o.Status
	decideRelease(o, p)
	measured, _, _ := load.Get(p)
	needed := (measured + o.Spec.PerInstance - 1) / o.Spec.PerInstance
	s.Wanted = min(max(needed, o.Spec.Min), o.Spec.Max)

	// The canary was the release's trial, so the stable set needs none.
	stable := p.Replicas("", controller.Replicas{Task: instance(s.Stable), Revision: controller.Revision(s.Stable), Count: s.Wanted, Trial: -1})

	// Nothing depends on the canary, so a drain or the next release may stop it first.
	next := controller.Replicas{Task: instance(o.Spec.Release), Revision: controller.Revision(o.Spec.Release), MaxUnavailable: 1, MaxSurge: -1}
	if onTrial(o) {
		next.Count = 1
	}
	canary := p.Replicas("canary", next)

	s.Ready = stable.Updated
	s.Canaries = canary.Updated
	s.Outgoing = stable.Outgoing + canary.Outgoing
	return nil
}

// onTrial reports whether the spec's release waits for a decision.
func onTrial(o *fleet) bool {
	return o.Spec.Release != o.Status.Stable && o.Spec.Release != o.Status.Aborted
}

// decideRelease takes one event; another pass follows for the next. An abort goes first.
func decideRelease(o *fleet, p *controller.Pass) {
	s := &o.Status
	s.Stable = cmp.Or(s.Stable, o.Spec.Release) // the first release needs no trial
	decide := func(version string, verdict *Release) {
		if onTrial(o) && version == o.Spec.Version {
			*verdict = o.Spec.Release
		} else {
			s.Ignored = fmt.Sprintf("version %q is not on trial", version)
		}
	}
	if e, ok := abort.Take(p); ok {
		decide(e.Payload, &s.Aborted)
	} else if e, ok := promote.Take(p); ok {
		decide(e.Payload, &s.Stable)
	}
}

func instance(r Release) launcher.Task {
	return launcher.Task{Task: offer.Task{
		Command:   &offer.Command{Shell: true, Value: r.Command},
		Resources: resource.Must("cpus:0.1;mem:32"),
	}}
}
