package controller

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

type inspected struct {
	testing.TB
	world *sim.World
}

func (i *inspected) Inspect(w *sim.World) { i.world = w }

func TestReplace_KeepsATaskWhoseSuccessorCannotRun(t *testing.T) {
	stopOutdated := func(p *Pass, key, revision string) {
		if old, exists := p.Task(key); exists && old.Revision != revision {
			p.Stop(key)
		}
	}
	for name, replace := range map[string]func(p *Pass, key, revision string, task launcher.Task){
		"Replace": (*Pass).Replace,
		"StopAndStart": func(p *Pass, key, revision string, task launcher.Task) {
			stopOutdated(p, key, revision)
			p.Start(key, revision, task)
		},
		"StartAndStop": func(p *Pass, key, revision string, task launcher.Task) {
			p.Start(key, revision, task)
			stopOutdated(p, key, revision)
		},
	} {
		t.Run(name, func(t *testing.T) { playReplacement(t, replace) })
	}
}

func playReplacement(t *testing.T, replace func(p *Pass, key, revision string, task launcher.Task)) {
	kind := Kind[script, tally]{Name: "script", Reconcile: func(o *scripted, p *Pass) error {
		task := o.Spec.task()
		task.Task.Hostname = o.Spec.Service
		task.Task.Discovery = nil
		replace(p, "db", Revision(o.Spec), task)
		return nil
	}}
	seen := &inspected{TB: t}
	s := &simCluster{t: t, kind: kind, Cluster: frameworktest.New(seen, frameworktest.Config{Slaves: 1, Resources: resource.Must("cpus:0.1;mem:1"),
		Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return 1000 * time.Hour, offer.Exit{} }})}
	seen.world.AddSlave(sim.Machine{Resources: resource.Must("cpus:4;mem:4096;disk:100"), Support: offer.Support{Lacks: offer.AbilityHostname}})
	s.restart()
	s.apply("a", script{Volume: true})
	s.Until(time.Minute, func() bool { return s.Running() == 1 })
	s.Run(time.Second)

	s.apply("a", script{Volume: true, Service: "named"})
	s.Run(time.Minute)
	require.Contains(t, s.get("a").Error, `replace "db": the new task needs a slave with the namespace isolator (for its own host name)`)
	require.Equal(t, 1, s.Running())
	require.Len(t, s.f.Processes(), 1)

	s.apply("a", script{Volume: true, Protect: 1})
	s.Until(time.Minute, func() bool { return len(s.f.Processes()) == 2 })
	s.Run(time.Minute)
	require.Len(t, s.f.Processes(), 2)
	require.Empty(t, s.get("a").Error)
}
