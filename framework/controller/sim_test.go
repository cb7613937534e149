package controller

import (
	"cmp"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/controller/internal/seam"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A script is the spec of the kind that most tests use: it lists the keys that should exist.
type script struct {
	Keys    []string      `json:"keys,omitempty"`
	Command string        `json:"command,omitempty"` // empty: a service
	Lease   time.Duration `json:"lease,omitempty"`
	Volume  bool          `json:"volume,omitempty"`
	Copies  bool          `json:"copies,omitempty"` // it needs no backup of its volume
	Gang    int           `json:"gang,omitempty"`
	Protect int           `json:"protect,omitempty"`
	Wipe    []string      `json:"wipe,omitempty"`
	Role    string        `json:"role,omitempty"`
	User    string        `json:"user,omitempty"`
	Service string        `json:"service,omitempty"`
	Secret  string        `json:"secret,omitempty"` // becomes $SECRET
	Health  uint16        `json:"health,omitempty"` // the port of an HTTP check
}

type tally struct{ Ready, Finished int }

type scripted = Object[script, tally]

func (s script) task() launcher.Task {
	t := launcher.Task{Role: s.Role, Retry: &launcher.Retry{Losses: launcher.Never, Factor: 2}, Task: offer.Task{Lease: s.Lease,
		Resources: resource.Must("cpus:0.1;mem:32"), Command: &offer.Command{Shell: true, Value: s.Command, User: s.User}}}
	if s.Command == "" {
		t.Task.Command.Value = "sleep 1000"
	}
	t.Task.Endless = s.Command == "" || s.Command == "crash"
	if s.Volume {
		t.Volumes = []launcher.Volume{{Path: "data", Size: resource.Units(10), RestartOnLoss: s.Copies}}
	}
	if s.Secret != "" {
		t.Task.Secrets = []offer.SecretRef{{Name: s.Secret, Variable: "SECRET"}}
	}
	if s.Health != 0 {
		t.Task.Health = &offer.HealthCheck{Grace: time.Hour, Check: offer.Check{Kind: offer.CheckHTTP, Port: s.Health,
			Delay: -1, Interval: 100 * time.Millisecond}}
	}
	if s.Service != "" {
		t.Task.Discovery = &offer.Discovery{Name: s.Service}
	}
	return t
}

func follow(o *scripted, p *Pass) error {
	o.Status = tally{}
	for _, t := range p.Tasks() {
		if !slices.Contains(o.Spec.Keys, t.Key) {
			p.Stop(t.Key)
		} else if t.Ready {
			o.Status.Ready++
		} else if t.Ended && t.Status.State == offer.Finished {
			o.Status.Finished++
		}
	}
	for _, key := range o.Spec.Keys {
		if t := o.Spec.task(); o.Spec.Gang == 0 {
			p.Start(key, "r", t)
		} else {
			t.Retry = nil
			p.StartGroup(key, "r", launcher.Group{Tasks: slices.Repeat([]launcher.Task{t}, o.Spec.Gang)})
		}
	}
	for _, key := range o.Spec.Wipe {
		p.Wipe(key)
	}
	p.Protect(o.Spec.Protect)
	return nil
}

func scriptKind() Kind[script, tally] {
	return Kind[script, tally]{Name: "script", Reconcile: follow, Validate: func(_, s *script) error {
		if s.Gang < 0 {
			return errors.New("gang: is negative")
		}
		return nil
	}}
}

func keys(n int) (all []string) {
	for i := range n {
		all = append(all, strconv.Itoa(i))
	}
	return all
}

// A simCluster is a simulated cluster with one instance of a kind.
type simCluster struct {
	*frameworktest.Cluster
	t     *testing.T
	kind  Kind[script, tally]
	f     *frameworktest.Framework
	in    seam.Instance
	store *faultyStore
	world *sim.World

	maxObjects int // from the next restart; defaults to 20
}

// A faultyStore refuses commits, or keeps quiet about them as if the process had died.
type faultyStore struct {
	store.Store
	refuse, mute func(changes []store.Change) bool
}

func (s *faultyStore) Commit(changes []store.Change, done func(uint64, error)) {
	switch {
	case s.refuse != nil && s.refuse(changes):
		s.List("none", func([]store.Entry, error) { done(0, store.ErrBusy) })
	case s.mute != nil && s.mute(changes):
		s.Store.Commit(changes, func(uint64, error) {})
	default:
		s.Store.Commit(changes, done)
	}
}

func writes(text string) func([]store.Change) bool {
	return func(changes []store.Change) bool {
		return slices.ContainsFunc(changes, func(c store.Change) bool { return strings.Contains(c.Key+string(c.Value), text) })
	}
}

func simulate(t *testing.T, seed uint64, kind Kind[script, tally]) *simCluster {
	seen := &inspected{TB: t}
	s := &simCluster{t: t, kind: kind, Cluster: frameworktest.New(seen, frameworktest.Config{Seed: seed, Keep: 3,
		Runs: func(_ *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
			switch task.Command.Value {
			case "true":
				return time.Second, offer.Exit{}
			case "crash":
				return time.Second, offer.Exit{Code: 3}
			}
			return 1000 * time.Hour, offer.Exit{}
		}})}
	s.world = seen.world
	s.restart()
	return s
}

// restart replaces the process with one that runs s.kind, and waits until it leads.
func (s *simCluster) restart() {
	c, err := New(s.kind, Config{MaxObjects: cmp.Or(s.maxObjects, 20)})
	require.NoError(s.t, err)
	s.store = &faultyStore{Store: store.InCluster()}
	s.in = seam.Of(c).Instance(s.store, seam.Hooks{})
	if cfg := s.in.Framework(framework.Config{StandBy: true}); s.f == nil {
		s.f = s.Start(cfg, s.in)
	} else {
		s.f.Restart(s.in)
	}
	store.Bind(s.store.Store, s.f.Session())
	s.Until(5*time.Minute, func() bool { return s.in.View(func(*controllercore.Core) {}) })
}

func (s *simCluster) do(q controllercore.Request) controllercore.Reply {
	s.t.Helper()
	var reply *controllercore.Reply
	require.True(s.t, s.in.Do(q, func(r controllercore.Reply) { reply = &r }))
	s.Until(5*time.Minute, func() bool { return reply != nil })
	return *reply
}

func (s *simCluster) apply(name string, spec script) {
	s.t.Helper()
	text, _ := json.Marshal(spec)
	require.Nil(s.t, s.do(controllercore.Request{Verb: controllercore.Apply, Name: name, Spec: text}).Err)
}

func (s *simCluster) get(name string) (in controllercore.Input) {
	s.in.View(func(c *controllercore.Core) { in, _ = c.Input(name) })
	return in
}

func (s *simCluster) stats() (stats controllercore.Stats) {
	s.in.View(func(c *controllercore.Core) { stats = c.Stats() })
	return stats
}

// await waits until an object has just these tasks, and returns them.
func (s *simCluster) await(name string, want tally) []controllercore.Task {
	s.t.Helper()
	defer func() {
		if s.t.Failed() {
			s.t.Logf("%s: %s %+v", name, s.get(name).Error, s.get(name).Tasks)
		}
	}()
	text, _ := json.Marshal(want)
	s.Until(20*time.Minute, func() bool {
		in := s.get(name)
		return in.Observed == in.Generation && string(in.Status) == string(text) && len(in.Tasks) == want.Ready+want.Finished
	})
	return s.get(name).Tasks
}

func (s *simCluster) remove(name string, options DeleteOptions) {
	s.t.Helper()
	require.Nil(s.t, s.do(controllercore.Request{Verb: controllercore.Delete, Name: name, Wipe: options.Wipe, Force: options.Force}).Err)
	s.Until(20*time.Minute, func() bool { return s.get(name).Generation == 0 })
}

// entries returns the store without its padding.
func (s *simCluster) entries() (all map[string]json.RawMessage) {
	s.store.List("", func(entries []store.Entry, _ error) {
		all = map[string]json.RawMessage{}
		for _, e := range entries {
			if !strings.HasPrefix(e.Key, "headroom/") {
				all[e.Key] = e.Value
			}
		}
	})
	s.Until(time.Minute, func() bool { return all != nil })
	return all
}

func (s *simCluster) put(key, value string) {
	done := false
	s.store.Commit([]store.Change{{Key: key, Value: []byte(value)}}, func(_ uint64, err error) { done = err == nil })
	s.Until(time.Minute, func() bool { return done })
}
