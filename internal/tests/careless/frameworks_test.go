//go:build integration

package careless

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

func playController(h *host) {
	type (
		words  = []string
		object = controller.Object[words, words]
		handle = *controller.Controller[words, words]
	)
	const value, event = controller.Value[words]("value"), controller.Event[words]("event")
	var ready atomic.Bool
	kind := controller.Kind[words, words]{Name: "careless", Inputs: []controller.Input{value, event},
		Validate: func(old, _ *words) error { return h.done("controller.Kind.Validate", old) },
		Lead:     func(context.Context, handle) error { return h.done("controller.Kind.Lead") },
		Finalize: func(o *object, _ *controller.Pass) (bool, error) {
			return true, h.done("controller.Kind.Finalize", o.Spec)
		},
		Reconcile: func(o *object, p *controller.Pass) error {
			h.callInside(p.Start, "a", "1", newJob(""))
			h.callInside(p.Replace, "b", "1", newJob(""))
			h.callInside(p.StartGroup, "c", "1", launcher.Group{Tasks: []launcher.Task{{Task: newTask("")}}})
			h.callInside(p.Replicas, "d", controller.Replicas{Task: newJob(""), Count: 1})
			h.callInside(p.Problem, offer.Problem{Code: "careless", Message: "is tested"})
			h.callInside(p.Tasks)
			ready.Store(h.callInside(p.Task, "a").(controller.Task).Ended)
			h.invoke("controller.Value.Get", reflect.ValueOf(value.Get), []any{p})
			h.invoke("controller.Event.Take", reflect.ValueOf(event.Take), []any{p})
			return h.done("controller.Kind.Reconcile", o.Spec, o.Labels)
		}}

	h.startCluster()
	c := h.callAs("controller.New", controller.New[words, words], kind, controller.Config{Framework: framework.Config{Roles: words{"a"}}}).(handle)
	h.onReentry(func() { // the request waits for the callback, so it needs a deadline
		ctx, cancel := context.WithTimeout(h.ctx, time.Second)
		defer cancel()
		_, _ = c.List(ctx)
	})
	h.run(func(ctx context.Context) error {
		cfg := h.frameworkConfig()
		cfg.StandBy = true
		return c.Serve(ctx, service.Env{Framework: cfg, Store: store.InCluster()})
	})
	h.until("an object", func() bool {
		_, err := c.Apply(h.ctx, "x", words{"first"})
		return err == nil
	})

	const of = "controller.Controller."
	team := func() map[string]string { return map[string]string{"team": "a"} }
	h.callAs(of+"ApplyIf", c.ApplyIf, "x", 1, words{"second"})
	h.callAs(of+"Apply", c.Apply, "x", words{"third"})
	h.callAs(of+"ApplyWith", c.ApplyWith, "x", words{"fourth"}, controller.ApplyOptions{Labels: team()})
	h.callAs("controller.Value.Set", value.Set, c, "x", words{"value"})
	h.callAs("controller.Event.Send", event.Send, c, "x", "1", words{"event"})
	h.until("its task", ready.Load)
	h.callAs(of+"Get", c.Get, "x")
	h.callAs(of+"List", c.List)
	h.callAs(of+"Select", c.Select, controller.Filter{Labels: team()})
	h.callAs(of+"SelectPage", c.SelectPage, controller.Filter{Labels: team()}, "", 1)
	h.callAs(of+"Tasks", c.Tasks, "x")
	h.until("the deletion", func() bool { return c.Delete(h.ctx, "x", controller.DeleteOptions{}) == nil })
	h.await("controller.Kind.Finalize")
}

// playMigration has a second build take over the first one's object.
func playMigration(h *host) {
	h.startMaster()
	serve := func(ctx context.Context, kind controller.Kind[int, int]) *controller.Controller[int, int] {
		kind.Name = "careless"
		kind.Reconcile = func(*controller.Object[int, int], *controller.Pass) error { return nil }
		c, err := controller.New(kind, controller.Config{})
		require.NoError(h, err)
		h.watch(c)
		h.run(func(context.Context) error {
			cfg := h.frameworkConfig()
			cfg.StandBy = true
			return c.Serve(ctx, service.Env{Framework: cfg, Store: store.InCluster()})
		})
		return c
	}

	ctx, stopOld := context.WithCancel(h.ctx)
	_, err := serve(ctx, controller.Kind[int, int]{}).Apply(ctx, "x", 1)
	stopOld()
	require.NoError(h, err)

	serve(h.ctx, controller.Kind[int, int]{Version: 1, Migrate: func(_ int, spec, status json.RawMessage) (int, int, error) {
		return 2, 0, h.done("controller.Kind.Migrate", spec, status)
	}})
	h.await("controller.Kind.Migrate")
	h.pass(5 * time.Second)
}

type notifier struct{ h *host }

func (n notifier) Notify(_ context.Context, notice chronos.Notice) error {
	return n.h.done("chronos.Notifier.Notify", notice)
}

func playChronos(h *host) {
	h.startCluster()
	c := h.call(chronos.New, chronos.Config{Store: store.InCluster(), Framework: h.frameworkConfig(), Notify: []chronos.Notifier{notifier{h}},
		OnRow: func(_ string, r chronos.Row) { h.at("chronos.Config.OnRow", r) }}).(*chronos.Chronos)
	h.onReentry(func() { c.Jobs() })
	h.run(c.Run)
	h.until("the leader", c.Leading)

	const of = "chronos.Chronos."
	step := func(name string, function any, args ...any) {
		h.call(function, append(args, func(error) { h.at(of + name) })...)
		h.await(of + name)
	}
	j := chronos.NewJob("job", "true")
	j.Schedule = "R/2100-01-01T00:00:00Z/PT1H"
	j.Owner = "owner@example.com"
	j.Environment = []chronos.Variable{{Name: "A", Value: "b"}}
	step("AddJob", c.AddJob, j)
	step("RunNow", c.RunNow, "job", "")
	h.await("chronos.Config.OnRow")
	h.call(c.Job, "job")
	h.call(c.Jobs)
	h.call(c.Summaries)
	h.call(c.History, "job", func(rows []chronos.Row, _ error) { h.at(of+"History", rows) })
	step("Confirm", c.Confirm)
	step("MarkSuccess", c.MarkSuccess, "job")
	step("DeleteJob", c.DeleteJob, "job")
	h.await("chronos.Notifier.Notify")
}

func playMarathon(h *host) {
	h.startCluster()
	m := h.call(marathon.New, marathon.Config{Store: store.InCluster(), Framework: h.frameworkConfig(),
		Probe: func(marathon.Probe, func(marathon.Probed)) { h.at("marathon.Config.Probe") }}).(*marathon.Marathon)
	h.onReentry(func() { m.Apps(true) })
	h.run(m.Run)
	h.pass(5 * time.Second)

	create := func(id string) marathon.Request {
		return marathon.Request{Do: marathon.Create, Body: fmt.Appendf(nil, `{"id":%q,"cmd":"true","healthChecks":[{"protocol":"TCP"}]}`, id)}
	}
	h.call(m.Call, create("/long-1"))
	h.call(m.Do, create("/long-2"), func(r marathon.Result, _ error) { h.at("marathon.Marathon.Do", r) })
	m.Confirm(func(error) { h.at("marathon.Marathon.Confirm") })
	h.await("marathon.Config.Probe")
	h.call(m.App, "/long-1")
	h.call(m.Apps, true)
	h.call(m.Deployments)
}

// Authorize runs inside Marathon's loop, so it cannot call back in.
func playAuthorize(h *host) {
	h.startMaster()
	m := h.call(marathon.New, marathon.Config{Store: store.InCluster(), Framework: h.frameworkConfig()}).(*marathon.Marathon)
	h.run(m.Run)
	h.pass(5 * time.Second)
	h.call(m.Call, marathon.Request{Do: marathon.Create, Body: []byte(`{"id":"/a","cmd":"true"}`), Authorize: func(c marathontypes.Claim) *spec.Error {
		h.at("marathon.Request.Authorize", c)
		return nil
	}})
	h.pass(time.Second)
}
