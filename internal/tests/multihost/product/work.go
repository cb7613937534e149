package main

import (
	"context"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var small = task.Options{Warm: true, Resources: resource.Must("cpus:0.1;mem:64")}

// echo returns its input.
var echo = task.Func("echo", func(_ context.Context, text string) (string, error) {
	return text, nil
}).With(small)

var localEcho = echo.With(task.Options{Warm: true, Local: true, Resources: small.Resources})

// relay is a workflow that returns its input after a scheduled step, a local one and a durable sleep.
var relay = task.Workflow("relay", func(ctx context.Context, text string) (string, error) {
	text, err := echo.Start(ctx, "child", text).Wait()
	if err != nil {
		return "", err
	}
	if text, err = localEcho.Start(ctx, "local", text).Wait(); err != nil {
		return "", err
	}
	if err := task.Sleep(ctx, "pause", 20*time.Second); err != nil {
		return "", err
	}
	return text, nil
}).With(small)

// A Daemon is a command that runs for ever, with a persistent volume at "data". Without a command,
// the object is only a record.
type Daemon struct {
	Command string `json:"command,omitzero"`
}

// DaemonStatus says whether the command runs.
type DaemonStatus struct {
	Ready bool `json:"ready"`
}

var daemonKind = controller.Kind[Daemon, DaemonStatus]{Name: "daemon", Reconcile: reconcileDaemon}

func reconcileDaemon(o *controller.Object[Daemon, DaemonStatus], p *controller.Pass) error {
	revision := controller.Revision(o.Spec)
	t, exists := p.Task("main")
	if exists && t.Revision != revision {
		p.Stop("main")
	}
	o.Status.Ready = t.Ready && t.Revision == revision
	if o.Spec.Command == "" {
		return nil
	}
	p.Start("main", revision, launcher.Task{
		Volumes: []launcher.Volume{{Path: "data", Size: resource.Units(16)}},
		Task: offer.Task{
			Command:   &offer.Command{Shell: true, Value: o.Spec.Command},
			Resources: resource.Must("cpus:0.1;mem:32"),
			Endless:   true,
		},
	})
	return nil
}
