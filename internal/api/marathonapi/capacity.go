package marathonapi

import (
	"context"
	"slices"

	"github.com/meros-project/meros/offer"
)

// A Capacity says how many instances of an app or a pod serve, and whether more are on their way.
type Capacity struct {
	Available        int
	Starting         int // placed, and not available yet
	TasksPerInstance int
	Resident         bool // it has persistent volumes

	LastFailure Failure       // zero if there is none
	FailedOn    offer.SlaveID // of LastFailure; empty for a pod
}

type volumeKind struct{ Persistent *struct{} }

func (v volumeKind) persistent() bool { return v.Persistent != nil }

// Capacity returns that of an app or a pod. It reports false if Marathon does not tell.
func (c Client) Capacity(ctx context.Context, id string) (Capacity, bool) {
	if k, known := c.appCapacity(ctx, id); known {
		return k, true
	}
	return c.podCapacity(ctx, id)
}

func (c Client) appCapacity(ctx context.Context, id string) (Capacity, bool) {
	type app struct {
		Container       struct{ Volumes []volumeKind }
		Tasks           []Task
		TasksAvailable  int
		LastTaskFailure struct {
			Failure
			SlaveID offer.SlaveID
		}
	}
	answer, err := get[struct{ App app }](ctx, c, AppRef(id).path())
	a := answer.App
	if err != nil {
		return Capacity{}, false
	}

	k := Capacity{
		Available:        a.TasksAvailable,
		TasksPerInstance: 1,
		Resident:         slices.ContainsFunc(a.Container.Volumes, volumeKind.persistent),
		LastFailure:      a.LastTaskFailure.Failure,
		FailedOn:         a.LastTaskFailure.SlaveID,
	}
	for _, t := range a.Tasks {
		alive := !unreachable(t.State) && t.State != offer.Killing.String()
		if t.SlaveID != "" && alive && !t.Available {
			k.Starting++
		}
	}
	return k, true
}

func (c Client) podCapacity(ctx context.Context, id string) (Capacity, bool) {
	type pod struct {
		Pod
		Spec struct {
			Containers []struct{}
			Volumes    []volumeKind
		}
	}
	p, err := get[pod](ctx, c, Ref{id, KindPod}.path()+"::status")
	if err != nil || len(p.Spec.Containers) == 0 {
		return Capacity{}, false
	}

	status := p.status()
	k := Capacity{
		Available:        status.Available,
		TasksPerInstance: len(p.Spec.Containers),
		Resident:         slices.ContainsFunc(p.Spec.Volumes, volumeKind.persistent),
	}
	if status.LastFailure != nil {
		k.LastFailure = *status.LastFailure
	}
	for _, i := range p.Instances {
		if i.Status == "STAGING" || i.Status == "DEGRADED" {
			k.Starting++
		}
	}
	k.Starting = max(k.Starting-status.Unreachable, 0) // these are STAGING too
	return k, true
}
