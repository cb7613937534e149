//go:build integration

package careless

import (
	"bytes"
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/discovery"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/web"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

type carelessElector struct {
	election.Elector
	h *host
}

func (e carelessElector) Run(ctx context.Context, env election.Env) error {
	e.h.at("election.Elector.Run")
	return e.Elector.Run(ctx, env)
}

type carelessAllocator struct {
	*allocator.Hierarchical
	h *host
}

func (a carelessAllocator) Apply(now time.Time, ev allocator.Event) error {
	a.h.at("allocator.Allocator.Apply")
	return a.Hierarchical.Apply(now, ev)
}

func (a carelessAllocator) Deadline() time.Time {
	a.h.at("allocator.Allocator.Deadline")
	return a.Hierarchical.Deadline()
}

type provider struct{ h *host }

func (p provider) List(_ context.Context, scope pool.Scope) ([]pool.Machine, error) {
	return nil, p.h.done("pool.Provider.List", scope)
}

func (p provider) Create(_ context.Context, r pool.Request) (pool.Machine, error) {
	return pool.Machine{ID: "machine"}, p.h.done("pool.Provider.Create", r)
}

func (p provider) Delete(context.Context, pool.Scope, pool.Machine) error { return nil }

func newPool() pool.Pool {
	return pool.Pool{Name: "pool", Provider: "cloud", Min: 1, Max: 1, Settings: map[string]string{"region": "a"},
		Types: []pool.Type{{Name: "small", Resources: "cpus:1;mem:1024", Settings: map[string]string{"size": "s"}}}}
}

func newPolicy() *access.Policy {
	return &access.Policy{Rules: []access.Rule{{Principals: []string{"*"}, Grant: "admin"}}}
}

func playMaster(h *host) {
	cfg := h.masterConfig()
	cfg.Election = carelessElector{cfg.Election, h}
	cfg.Providers = map[string]pool.Provider{"cloud": provider{h}}
	cfg.SecretKeys = []offer.Secret{offer.Secret(strings.Repeat("k", 32))}
	cfg.Hooks = master.Hooks{
		Elected: func(uint64) { h.at("master.Hooks.Elected") },
		Deposed: func(uint64) { h.at("master.Hooks.Deposed") },
		Note:    func(n master.Note) { h.at("master.Hooks.Note", n) },
	}
	cfg.NewAllocator = func(c allocator.Config) allocator.Allocator {
		h.at("master.Config.NewAllocator")
		return carelessAllocator{allocator.New(c), h}
	}
	cfg.Authenticator = access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) {
		return access.Principal{Name: "host"}, h.done("access.Authenticator.Authenticate")
	})
	cfg.Authorizer = access.AuthorizerFunc(func(context.Context, access.Principal, access.Action, access.Object) error {
		return h.done("access.Authorizer.Authorize")
	})
	cfg.Auditor = access.AuditorFunc(func(access.Record) { h.at("access.Auditor.Audit") })
	m := h.call(master.New, cfg).(*master.Master)
	h.onReentry(func() { // a call that needs the loop waits for the callback, so it needs a deadline
		ctx, cancel := context.WithTimeout(h.ctx, time.Second)
		defer cancel()
		m.Leader()
		_ = m.SetWeight(ctx, "a", resource.Units(2))
	})
	h.run(m.Run)
	l := h.submit()
	h.until("a framework", func() bool { return l.Session() != nil })
	if h.ctx.Err() != nil {
		return
	}

	h.call(m.ForceQuota, "a", oneCPU(), oneCPU())
	h.call(m.SetQuota, "a", resource.Quantities{}, oneCPU())
	h.call(m.Explain, l.Session().ID())
	h.call(m.Hold)
	h.call(m.SetSecret, "secret", payload())
	h.call(m.Secrets)
	h.call(m.CreateToken, pki.TokenSpec{Principal: "host", Groups: []string{"staff"}})
	h.call(m.Tokens)
	h.call(m.PlanPool, newPool())
	h.call(m.SetPool, newPool())
	h.await("pool.Provider.Create")
	h.call(m.Pools)
	h.call(m.SetPolicy, newPolicy())
	h.call(m.Policy)
}

type runner struct {
	*isolationtest.Runner
	h *host
}

func (r runner) Start(spec *isolation.Spec, recovered bool) {
	r.h.at("isolation.Runner.Start")
	r.Runner.Start(spec, recovered)
}

func (r runner) Kill(container string, sure bool) {
	r.h.at("isolation.Runner.Kill")
	r.Runner.Kill(container, sure)
}

func (r runner) Forget(container string) {
	r.h.at("isolation.Runner.Forget")
	r.Runner.Forget(container)
}

func (r runner) Open(known []string, events func(isolation.Event)) error {
	r.h.at("isolation.Runner.Open")
	return r.Runner.Open(known, events)
}

func playSlave(h *host) {
	h.startMaster()
	cfg := h.slaveConfig()
	cfg.Runner = runner{cfg.Runner.(*isolationtest.Runner), h}
	cfg.Network = network{h, "slave"}
	cfg.Detector = detector{h}
	cfg.Observer = slave.Observer{
		Registered:   func(offer.SlaveID) { h.at("slave.Observer.Registered") },
		Disconnected: func(*offer.Refusal) { h.at("slave.Observer.Disconnected") },
		Started:      func(string, int) { h.at("slave.Observer.Started") },
		Ended:        func(ev isolation.Event) { h.at("slave.Observer.Ended", ev) },
		Noted:        func(string, offer.FrameworkID, offer.TaskID, offer.Reason, string) { h.at("slave.Observer.Noted") },
	}
	s := h.call(slave.New, cfg).(*slave.Slave)
	h.onReentry(func() { s.Stats() })
	h.run(s.Run)

	l := h.submit(newJob("long"))
	h.await("slave.Observer.Started")
	_ = l.Kill("long", nil)
	h.await("isolation.Runner.Forget")
	h.network.Reset("client", "master")
	h.await("slave.Observer.Disconnected")
}

type isolator struct{ h *host }

func (isolator) Name() string { return "careless" }

func (i isolator) Recover(context.Context, []isolation.Recovered) error {
	return i.h.done("isolation.Recoverer.Recover")
}

func (i isolator) Prepare(context.Context, *isolation.Spec, *isolation.Plan) error {
	return i.h.done("isolation.Isolator.Prepare")
}

func (i isolator) Provides(*isolation.Spec) bool {
	return i.h.done("isolation.Provider.Provides") == nil
}

func (i isolator) Provide(context.Context, *isolation.Spec, *isolation.Plan) error {
	return i.h.done("isolation.Provider.Provide")
}

func (i isolator) Attach(context.Context, string, int) error {
	return i.h.done("isolation.Isolator.Attach")
}
func (i isolator) Cleanup(context.Context, string) error {
	return i.h.done("isolation.Isolator.Cleanup")
}

func playIsolator(h *host) {
	h.startMaster()
	cfg := h.slaveConfig()
	cfg.Runner = nil
	cfg.Isolators = []string{"process"}
	cfg.ExtraIsolators = isolation.Chain{isolator{h}}
	cfg.SkipTrialLaunch = true
	cfg.TasksEndWithNode = true
	s := h.call(slave.New, cfg).(*slave.Slave)
	h.onReentry(func() { s.Stats() })
	h.run(s.Run)

	h.submit(newJob("a"))
	h.await("isolation.Isolator.Cleanup")
}

func playNode(h *host) {
	cfg := meros.Config{Listen: masterAddress, Masters: masters(), NoSlave: true, NoConsole: true, Insecure: true}
	cfg.Master = master.Config{Election: election.Standalone(), Network: network{h: h}}
	cfg.Framework = framework.Config{Network: network{h: h}, Labels: labels()}
	n := h.call(meros.New, cfg).(*meros.Node)
	h.onReentry(func() { _ = n.Register("inner", func(context.Context, service.Env) error { return nil }) })
	h.run(n.Run)

	h.call(n.Framework, "own")
	h.call(n.Register, "a", func(_ context.Context, env service.Env) error { return h.done("meros.Node.Register", env) })
	h.call(n.Register, "b", h.call(service.RestartOnPanic, func(_ context.Context, env service.Env) error { return h.done("service.RestartOnPanic", env) }))
	h.call(n.Register, "c", h.call(service.Scheduler, func(service.Env) (framework.Scheduler, error) { return framework.Funcs{}, h.done("service.Scheduler") }))
	own := func() framework.Config { return framework.Config{Roles: []string{"a"}} }
	h.call(n.Register, "marathon", h.call(marathon.Service, marathon.Config{Framework: own()}))
	h.call(n.Register, "chronos", h.call(chronos.Service, chronos.Config{Framework: own()}))
	h.pass(time.Second)
}

// None of these handles is run, so nothing is dialed.
func playConstructors(h *host) {
	local := func() []string { return []string{"127.0.0.1:1"} }
	key := func() []byte { return bytes.Repeat([]byte("k"), 32) }
	h.call(raft.New, raft.Config{Dir: h.TempDir(), Bootstrap: []election.Peer{{Address: local()[0]}}})
	h.call(discovery.New, discovery.Config{Name: "a", Bind: "127.0.0.1:0", Key: key(), Join: local(), Tags: map[string]string{"a": "b"}})
	h.call(client.New, client.Config{Masters: local()})
	h.call(web.NewRelay, h.frameworkConfig(), "Via")
	h.call(access.Compile, newPolicy())
}
