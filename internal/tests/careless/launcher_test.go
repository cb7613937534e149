//go:build integration

package careless

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func newJob(id string) launcher.Task {
	return launcher.Task{Task: newTask(id), Retry: &launcher.Retry{Failures: 1}}
}

func hugeJob(id string) launcher.Task {
	j := newJob(id)
	j.Task.Resources = resource.Must("cpus:100;mem:32")
	return j
}

func (h *host) startLauncher(cfg launcher.Config) *launcher.Launcher {
	h.startCluster()
	cfg.Core.Roles = []string{"a"}
	l := h.call(launcher.New, cfg).(*launcher.Launcher)
	h.onReentry(func() {
		l.Waiting(1)
		if cfg.Store == nil {
			_ = l.Submit(newJob("inner"))
		} else {
			l.Send(launcher.Request{Tasks: []launcher.Task{newJob("inner")}}, func(launcher.Result, error) {})
		}
	})
	h.run(func(ctx context.Context) error { return l.Run(ctx, h.frameworkConfig()) })
	return l
}

func playLauncher(h *host) {
	var finished atomic.Int32
	l := h.startLauncher(launcher.Config{
		Load: func(l *launcher.Launcher, _ session, done func(error)) {
			h.callInside(l.Adopt, newJob("long-adopted"), launcher.Placed{Task: "long-adopted", Slave: "gone", Attempt: 1}, offer.Running)
			done(h.done("launcher.Config.Load"))
		},
		Prepare: func(_ *offer.Task, at launcher.Placed) error { return h.done("launcher.Config.Prepare", at) },
		OnOutcomes: func(_ *launcher.Launcher, outcomes []launcher.Outcome, done func(error)) {
			for _, o := range outcomes {
				if o.Kind == launcher.Ended && o.Status.State == offer.Finished {
					finished.Add(1)
				}
			}
			done(h.done("launcher.Config.OnOutcomes", outcomes))
		},
	})

	h.call(l.Submit, []launcher.Task{newJob("long-1"), newJob("long-2"), newJob("a"), hugeJob("huge")})
	h.call(l.SubmitGroup, launcher.Group{ID: "group", Tasks: []launcher.Task{{Task: newTask("b")}}})
	h.until("two tasks", func() bool { return finished.Load() >= 2 })
	h.call(l.Waiting, 10)
	h.call(l.Explain, "huge")
	h.call(l.Avoided)
	h.call(l.Kill, "long-1", &offer.KillPolicy{Grace: time.Second})
}

func playJobs(h *host) {
	l := h.startLauncher(launcher.Config{Store: store.InCluster(), OnOutcome: func(_ context.Context, _ *launcher.Launcher, o launcher.Outcome) error {
		return h.done("launcher.Config.OnOutcome", o)
	}})
	filter := func() job.Filter { return job.Filter{Labels: map[string]string{"team": "a"}} }

	h.call(l.Enqueue, []launcher.Task{newJob("long"), hugeJob("huge")})
	h.call(l.Do, newJob("a"))
	h.call(l.Call, launcher.Request{Tasks: []launcher.Task{newJob("b")}})
	h.call(l.Send, launcher.Request{Tasks: []launcher.Task{newJob("c")}, Wait: "c"}, func(r launcher.Result, _ error) { h.at("launcher.Launcher.Send", r) })
	h.await("launcher.Launcher.Send")
	h.call(l.Wait, "b")
	h.call(l.Lookup, "b")
	h.call(l.Inspect, "long")
	h.call(l.Update, "huge", job.Update{Priority: new(1)})
	h.call(l.List, job.Query{Filter: filter()})
	h.call(l.Count, filter())
	h.call(l.SetPeriodic, job.Periodic{Name: "hourly", Every: time.Hour, Task: newJob("run")})
	h.call(l.Periodics)

	type function = *task.Function[[]string, []string]
	f := task.Func("echo", func(_ context.Context, in []string) ([]string, error) { return in, nil })
	f = h.callAs("task.Function.With", f.With, task.Options{Resources: small(), Labels: labels(), Retry: &launcher.Retry{Failures: 1}}).(function)
	limited := h.callAs("task.Function.LimitBy", f.LimitBy, func(in []string) string { return in[0] }, launcher.Limit{Running: 1}).(function)
	h.callAs("task.Function.Periodic", limited.Periodic, l, task.Schedule{Every: time.Hour}, []string{"input"})
	h.callAs("task.Function.Schedule", limited.Schedule, task.Schedule{Every: time.Hour}, []string{"input"})
	f = h.callAs("task.Function.After", f.After, []string{"huge"}).(function)
	h.callAs("task.Function.Task", f.Task, "call", []string{"input"})
	h.callAs("task.Function.Submit", f.Submit, l, "call", []string{"input"})
	h.call(l.SendSignal, "call", job.Signal{Name: "go", Payload: payload()})
	h.call(l.History, "call")

	h.call(l.CancelAll, filter())
	h.call(l.RetryAll, filter())
	h.call(l.SkipField, "f", "Cents")
}

func playStore(h *host) {
	file, err := store.Open(filepath.Join(h.TempDir(), "store"))
	require.NoError(h, err)
	defer file.Close()
	h.watch(file)
	h.onReentry(func() { file.Commit(changes(), func(uint64, error) {}) })
	h.callAs("store.File.Watch", file.Watch, "", func(_ uint64, list []store.Change) { h.at("store.File.Watch", list) })
	h.callAs("store.File.Commit", file.Commit, changes(), func(uint64, error) { h.at("store.File.Commit") })
	h.callAs("store.File.List", file.List, "", func(list []store.Entry, _ error) { h.at("store.File.List", list) })

	h.startMaster()
	inCluster := store.InCluster()
	h.call(inCluster.Commit, changes(), func(uint64, error) {}) // it waits for Bind
	inCluster.Watch("", func(_ uint64, list []store.Change) { assert.Equal(h, changes(), list) })
	h.run(func(ctx context.Context) error {
		return framework.Run(ctx, h.frameworkConfig(), framework.Funcs{OnSubscribed: func(_ context.Context, s session) error {
			store.Bind(inCluster, s)
			return nil
		}})
	})

	for _, s := range []store.Store{file, store.Memory(), inCluster} {
		h.call(store.Put, s, "key", payload())
		h.call(store.Commit, s, changes())
		h.call(store.Get, s, "key")
		h.call(store.All, s, "")
		entry, err := store.Get(h.ctx, s, "key")
		assert.NoError(h, err)
		assert.Equal(h, payload(), entry.Value)
	}
}
