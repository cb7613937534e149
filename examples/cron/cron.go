package main

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Spec runs a shell command on a Schedule in crontab form, or at each multiple of Every.
type Spec struct {
	Command  string        `json:"command"`
	Schedule string        `json:"schedule,omitzero"`
	Zone     string        `json:"zone,omitzero"`
	Every    time.Duration `json:"every,omitzero"`
	// CatchUp is how long after its due time a run is still submitted. Defaults to 10 minutes.
	CatchUp time.Duration `json:"catch_up"`
}

// Status counts the ended runs.
type Status struct {
	// Last is the time up to which runs were started or skipped.
	Last      time.Time `json:"last,omitzero"`
	Succeeded int       `json:"succeeded"`
	Failed    int       `json:"failed"`
	// Missed is the first due time of the latest gap, and Noticed is when a pass found that gap.
	Missed  time.Time `json:"missed,omitzero"`
	Noticed time.Time `json:"noticed,omitzero"`
}

const maxRuns = 5 // of one object at a time

var kind = controller.Kind[Spec, Status]{Name: "cron", Validate: validate, Reconcile: reconcile}

func validate(old, s *Spec) error {
	s.CatchUp = cmp.Or(s.CatchUp, 10*time.Minute)
	switch {
	case s.Command == "":
		return errors.New("command: is empty (allowed: a shell command)")
	case s.CatchUp < time.Second:
		return fmt.Errorf("catch_up: is %v (allowed: 1s or more)", s.CatchUp)
	case s.Every != 0 && (s.Every < time.Second || s.Schedule != ""):
		return fmt.Errorf("every: is %v (allowed: 1s or more, without a schedule)", s.Every)
	case s.Every > 0:
		return nil
	}

	crontab, err := controller.ParseCrontab(s.Schedule, s.Zone)
	if err == nil && (old == nil || old.Schedule != s.Schedule) {
		err = crontab.Validate()
	}
	if err != nil {
		return fmt.Errorf("schedule: %w", err)
	}
	return nil
}

// schedule returns a function that gives the first due time after a moment, or zero.
func (s Spec) schedule() (func(time.Time) time.Time, error) {
	if s.Every > 0 {
		return func(t time.Time) time.Time { return t.Truncate(s.Every).Add(s.Every) }, nil
	}
	crontab, err := controller.ParseCrontab(s.Schedule, s.Zone)
	if err != nil {
		return nil, fmt.Errorf("schedule: %w", err)
	}
	return crontab.Next, nil
}

func reconcile(o *controller.Object[Spec, Status], p *controller.Pass) error {
	next, err := o.Spec.schedule()
	if err != nil {
		return err
	}
	// A count and its Stop are stored together, so each run is counted once.
	running := 0
	for _, t := range p.Tasks() {
		switch {
		case t.Stopping:
		case !t.Ended && t.Status.State == offer.Unreachable: // it may never end, so it takes no slot
		case !t.Ended:
			running++
		case t.Result().Err() == nil:
			o.Status.Succeeded++
			p.Stop(t.Key)
		default:
			o.Status.Failed++
			p.Stop(t.Key)
		}
	}

	// So are Last and its Start: no failover repeats a due time, or drops one.
	o.Status.Last = cmp.Or(o.Status.Last, o.Updated)
	skipOverdue(o, p, next(o.Status.Last))
	for due := next(o.Status.Last); !due.IsZero() && running < maxRuns; due = next(due) {
		if due.After(p.Now()) {
			p.Wake(due)
			break
		}
		p.Start(due.Format("20060102T150405Z"), "", run(o.Spec, due))
		o.Status.Last = due
		running++
	}

	if o.Status.Last.Before(o.Status.Noticed) { // until the next regular run
		p.Problem(offer.Problem{Code: "run-missed", Message: "has skipped its run of " + o.Status.Missed.Format(time.RFC3339),
			Advice: "If the cluster was restored from a backup, the run may have taken place. Otherwise run the command yourself."})
	}
	return nil
}

// skipOverdue skips the runs that are too late. After a restore it also skips those that were due
// before it: the backup does not say whether they took place.
func skipOverdue(o *controller.Object[Spec, Status], p *controller.Pass, due time.Time) {
	oldest := p.Now().Add(-o.Spec.CatchUp)
	if p.Restored().After(oldest) {
		oldest = p.Restored()
	}
	if !due.IsZero() && due.Before(oldest) {
		o.Status.Last = oldest
		o.Status.Missed = due
		o.Status.Noticed = p.Now()
	}
}

func run(s Spec, due time.Time) launcher.Task {
	return launcher.Task{
		Retry: &launcher.Retry{Losses: launcher.Never}, // a run that may have started is not repeated
		Task: offer.Task{
			Resources: resource.Must("cpus:0.1;mem:32"),
			Command: &offer.Command{Shell: true, Value: s.Command,
				Environment: []offer.Variable{{Name: "DUE", Value: due.Format(time.RFC3339)}}},
		},
	}
}
