//go:build integration

package storefaults

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// An instance is one framework under test. Its definitions start no task.
type instance struct {
	run    func(context.Context) error
	define func(ctx context.Context, name string) error // idempotent
	has    func(ctx context.Context, name string) bool
}

type constructor func(*testing.T, framework.Config, store.Store) instance

var frameworks = map[string]constructor{
	"marathon":   newMarathon,
	"chronos":    newChronos,
	"controller": newController,
	"launcher":   newLauncher,
}

func newMarathon(t *testing.T, cfg framework.Config, s store.Store) instance {
	m, err := marathon.New(marathon.Config{Framework: cfg, Store: s})
	require.NoError(t, err)
	return instance{
		run: m.Run,
		define: func(ctx context.Context, name string) error {
			app := []byte(`{"cmd": "true", "instances": 0}`)
			_, err := m.Call(ctx, marathon.Request{Do: marathon.Put, ID: "/" + name, Body: app, Force: true})
			return err
		},
		has: func(_ context.Context, name string) bool {
			_, known := m.App("/" + name)
			return known
		},
	}
}

func newChronos(t *testing.T, cfg framework.Config, s store.Store) instance {
	c, err := chronos.New(chronos.Config{Framework: cfg, Store: s})
	require.NoError(t, err)
	return instance{
		run: c.Run,
		define: func(ctx context.Context, name string) error {
			job := chronos.NewJob(name, "true")
			job.Schedule = "R/2100-01-01T00:00:00Z/PT24H"
			answer := make(chan error, 1)
			c.AddJob(job, func(err error) { answer <- err })
			select {
			case err := <-answer:
				return err
			case <-ctx.Done():
				return ctx.Err()
			}
		},
		has: func(_ context.Context, name string) bool {
			_, known := c.Job(name)
			return known
		},
	}
}

func newController(t *testing.T, cfg framework.Config, s store.Store) instance {
	type empty struct{}
	c, err := controller.New(controller.Kind[empty, empty]{
		Name:      cfg.Name,
		Reconcile: func(*controller.Object[empty, empty], *controller.Pass) error { return nil },
	}, controller.Config{})
	require.NoError(t, err)
	return instance{
		run: func(ctx context.Context) error { return c.Serve(ctx, service.Env{Framework: cfg, Store: s}) },
		define: func(ctx context.Context, name string) error {
			_, err := c.Apply(ctx, name, empty{})
			return err
		},
		has: func(ctx context.Context, name string) bool {
			_, err := c.Get(ctx, name)
			return err == nil
		},
	}
}

func newLauncher(t *testing.T, cfg framework.Config, s store.Store) instance {
	l, err := launcher.New(launcher.Config{Store: s, Paused: true})
	require.NoError(t, err)
	return instance{
		run: func(ctx context.Context) error { return l.Run(ctx, cfg) },
		define: func(ctx context.Context, name string) error {
			task := offer.Task{ID: offer.TaskID(name), Resources: resource.Must("cpus:0.1;mem:32"), Command: &offer.Command{Value: "true"}}
			return l.Enqueue(ctx, launcher.Task{Task: task})
		},
		has: func(ctx context.Context, name string) bool {
			_, err := l.Lookup(ctx, name)
			return err == nil
		},
	}
}
