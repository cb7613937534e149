package marathon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/leader"
	"github.com/meros-project/meros/framework/launcher"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/internal/marathoncore"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/web"
	"github.com/meros-project/meros/internal/api/serviceapi"
	"github.com/meros-project/meros/internal/auth/callerslots"
	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/internal/host/unitcheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// Requests, results and views of the state.
type (
	// Request is a change that a client asks for.
	Request = marathontypes.Request
	// Result is the outcome of a Request.
	Result = marathontypes.Result
	// Probe is a health or readiness check of an instance.
	Probe = marathontypes.Probe
	// Probed is the outcome of a Probe. Instance, Check and Recheck are filled in.
	Probed = marathontypes.Probed
	// App is an app's definition and current state.
	App = marathontypes.App
	// Task is an instance.
	Task = marathontypes.Task
	// Deployment is a change in progress.
	Deployment = marathontypes.Deployment
	// Error is a failed request: an HTTP status, and the problem with each field.
	Error = spec.Error
)

// The verbs of a Request. Apps, groups and pods each have their own.
const (
	Create        = marathontypes.Create
	Put           = marathontypes.Put
	Patch         = marathontypes.Patch
	PutAll        = marathontypes.PutAll
	PatchAll      = marathontypes.PatchAll
	Delete        = marathontypes.Delete
	Restart       = marathontypes.Restart
	KillInstances = marathontypes.KillInstances
	Cancel        = marathontypes.Cancel
	Forgive       = marathontypes.Forgive
	CreateGroup   = marathontypes.CreateGroup
	PutGroup      = marathontypes.PutGroup
	PatchGroup    = marathontypes.PatchGroup
	DeleteGroup   = marathontypes.DeleteGroup
	CreatePod     = marathontypes.CreatePod
	PutPod        = marathontypes.PutPod
	DeletePod     = marathontypes.DeletePod
)

// A Marathon keeps apps running while it is the leader. It is a framework.Scheduler, but programs
// normally call Run. Its other methods are safe for concurrent use. In a simulated cluster, call
// them only from handlers and the test's own goroutine.
//
// Its requests and views are for the leading instance and for simulations. A [Client] works anywhere.
type Marathon struct {
	//lint:ignore U1000 hosted.IsBundled looks for its method.
	bundled

	cfg               Config
	log               *slog.Logger
	bus               *bus
	crew              crew
	prober            *prober
	handover          handover
	streams, requests callerslots.Counter
	relay             *web.Relay // to the instance that leads

	mu       sync.Mutex
	reign    *reign // nil while another instance leads
	endCause string // why the masters have ended Run, if they have
}

var _ interface {
	framework.Scheduler
	framework.Rescinder
	framework.Disconnecter
	framework.DrainReceiver
	framework.OperationReceiver
} = (*Marathon)(nil)

// New creates a Marathon, which does nothing until it is run.
func New(cfg Config) (*Marathon, error) {
	cfg = plain.Clone(cfg)
	if cfg.Framework.FailoverTimeout == 0 {
		cfg.Framework.FailoverTimeout = leader.DefaultFailoverTimeout(cfg.Store)
	}
	if cfg.Framework.WebURL == "" && cfg.Address != "" {
		cfg.Framework.WebURL = "http://" + cfg.Address
	}
	if cfg.Framework.Hostname == "" {
		cfg.Framework.Hostname, _, _ = net.SplitHostPort(cfg.Address)
	}
	cfg.Framework.Capabilities = cmp.Or(cfg.Framework.Capabilities, offer.PartitionAware|offer.KillingState|offer.GPUResources)
	cfg.MaxListeners = cmp.Or(cfg.MaxListeners, 100)
	cfg.Framework.Labels = append(cfg.Framework.Labels, serviceapi.SchedulerLabel(frameworknames.Marathon))
	cfg.Framework.OptionalRoles = true // a policy that drops one tenant's role must not stop Marathon for all
	cfg.Core.Roles, cfg.Placement.Roles = slices.Clone(cfg.Framework.Roles), slices.Clone(cfg.Framework.Roles)
	if cfg.Core.HasSecrets = cfg.Secrets != nil; !cfg.Core.HasSecrets {
		cfg.Secrets = func(source string) ([]byte, error) { // of apps from a time when there was somebody
			return nil, fmt.Errorf("secret %.80q: no source of secrets is configured", source)
		}
	}
	cfg.Placement.JoinRoles = true
	cfg.Placement.KillStrangers = false // the core decides
	cfg.Placement.Silence = cmp.Or(cfg.Placement.Silence, 10*time.Second)
	cfg.Placement.ReviveEvery = cmp.Or(cfg.Placement.ReviveEvery, 250*time.Millisecond)
	if cfg.Core.Seed == 0 {
		cfg.Core.Seed = rand.Uint64()
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	unitcheck.Durations(cfg.Logger, "marathon.Config.Core", cfg.Core)
	m := &Marathon{cfg: cfg, log: cfg.Logger, requests: callerslots.Counter{Requests: true}}
	if m.log == nil {
		m.log = slog.New(slog.DiscardHandler)
	}
	m.relay = web.NewRelay(cfg.Framework, via, func(w http.ResponseWriter, _ *http.Request, status int, why string) {
		reply(w, status, marathoncore.Errorf(status, "%s", why))
	})
	m.bus = newBus(cfg.MaxListeners, m.log)
	m.bus.open = m.openCallback
	m.prober = newProber(&m.crew)
	if m.cfg.Probe == nil {
		m.cfg.Probe = m.prober.probe
	}
	return m, nil
}

// errAbdicated ends a session whose leader was asked to step down.
var errAbdicated = errors.New("marathon: leadership was abdicated")

// afterAbdication is how long an instance leaves the lead to others.
const afterAbdication = 5 * time.Second

// Run leads, or stands by if Config.Framework.StandBy is set, until ctx ends. It then returns nil,
// and the apps keep running. It returns an error if the store or the cluster refuses this process
// permanently. All its goroutines have ended when it returns. Run may be called once.
func (m *Marathon) Run(ctx context.Context) error {
	if !m.crew.begin(ctx) {
		return errors.New("marathon: Run was called twice")
	}
	defer m.crew.end()
	m.crew.do(m.watchSecrets)
	for ctx.Err() == nil {
		err := store.Serve(ctx, m.cfg.Store, m.cfg.Framework, m, m.retire)
		if !errors.Is(err, errAbdicated) {
			m.mu.Lock()
			m.endCause = hosted.Explain(err)
			m.mu.Unlock()
			return err
		}
		m.log.Info("stepped down as the leader")
		select {
		case <-ctx.Done():
		case <-time.After(afterAbdication):
		}
	}
	return nil
}

// retire ends the present reign, if there is one. Whoever waits for an answer gets one.
func (m *Marathon) retire() {
	m.mu.Lock()
	r := m.reign
	m.reign = nil
	m.mu.Unlock()
	if r != nil {
		r.end()
	}
}

// leading is the present reign; nil while another instance leads, or the state is being read.
func (m *Marathon) leading() *reign {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.reign == nil || !m.reign.ready.Load() {
		return nil
	}
	return m.reign
}

// current is the reign of the present session, also while its state is being read.
func (m *Marathon) current() *reign {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.reign
}

// Subscribed implements framework.Scheduler. Each new session starts from the stored state.
func (m *Marathon) Subscribed(ctx context.Context, s *framework.Session) error {
	r := m.current()
	switch {
	case r == nil || r.session != s:
		m.retire()
		var err error
		if r, err = newReign(m, s); err != nil {
			return err
		}
		m.mu.Lock()
		m.reign = r
		m.mu.Unlock()
	case r.ready.Load():
		r.step(marathoncore.Apart{Now: false})
		r.publish("scheduler_reregistered_event", map[string]any{"master": r.master()})
	}
	return r.launcher.Subscribed(ctx, s)
}

// forward calls the launcher. There is none once this instance has stepped down.
func (m *Marathon) forward(call func(*launcher.Launcher) error) error {
	if r := m.current(); r != nil {
		return call(r.launcher)
	}
	return errAbdicated
}

// Offers implements framework.Scheduler.
func (m *Marathon) Offers(ctx context.Context, s *framework.Session, offers []offer.Offer) error {
	return m.forward(func(l *launcher.Launcher) error { return l.Offers(ctx, s, offers) })
}

// Status implements framework.Scheduler.
func (m *Marathon) Status(ctx context.Context, s *framework.Session, st offer.Status) error {
	return m.forward(func(l *launcher.Launcher) error { return l.Status(ctx, s, st) })
}

// OperationStatus implements framework.OperationReceiver.
func (m *Marathon) OperationStatus(ctx context.Context, s *framework.Session, st offer.OperationStatus) error {
	return m.forward(func(l *launcher.Launcher) error { return l.OperationStatus(ctx, s, st) })
}

// Rescinded implements framework.Rescinder.
func (m *Marathon) Rescinded(ctx context.Context, s *framework.Session, offers []offer.OfferID) {
	if r := m.current(); r != nil {
		r.launcher.Rescinded(ctx, s, offers)
	}
}

// Disconnected implements framework.Disconnecter.
func (m *Marathon) Disconnected(ctx context.Context, s *framework.Session) {
	if r := m.leading(); r != nil {
		r.step(marathoncore.Apart{Now: true})
		r.publish("scheduler_disconnected_event", nil)
	}
	if r := m.current(); r != nil {
		r.launcher.Disconnected(ctx, s)
	}
}

// Draining implements framework.DrainReceiver.
func (m *Marathon) Draining(_ context.Context, _ *framework.Session, notice offer.DrainNotice) {
	if r := m.current(); r != nil {
		r.step(marathoncore.Draining(notice))
	}
}

// Do submits a request and calls done once: when all its changes are durable, or with an *Error if
// it was refused. Done may be called immediately or later, on any goroutine, and must not block.
// Request.Authorize must not call m.
func (m *Marathon) Do(r Request, done func(Result, error)) {
	if l := m.leading(); l != nil {
		r.Body = slices.Clone(r.Body)
		r.Instances = slices.Clone(r.Instances)
		r.Authorize = l.guardAuthorize(r.Authorize)
		l.ask(r, func(result Result, err error) {
			result.App = cloneSpec(result.App)
			done(plain.Clone(result), err)
		})
		return
	}
	done(Result{}, m.whyNotLeading())
}

func (m *Marathon) whyNotLeading() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.endCause != "" {
		return marathoncore.Errorf(503, "This instance has stopped: %s", m.endCause)
	}
	return errNobody
}

// guardAuthorize keeps a request's Authorize from changing the core's definitions, and from exiting
// the goroutine that runs the core.
func (r *reign) guardAuthorize(authorize func(marathontypes.Claim) *spec.Error) func(marathontypes.Claim) *spec.Error {
	if authorize == nil {
		return nil
	}
	return func(c marathontypes.Claim) *spec.Error {
		c.Definition, c.Grown, c.Previous = cloneSpec(c.Definition), cloneSpec(c.Grown), cloneSpec(c.Previous)
		refusal, exit := goexit.Guard(r.term.Fail, func() (*spec.Error, error) { return authorize(c), nil })
		if exit != nil {
			return errNobody
		}
		return refusal
	}
}

var errNobody = marathoncore.Errorf(503, "This instance is not the leader. Try again in a moment; in Go, a marathon.Client finds the leader.")

func deposedInDoubt() *Error {
	return &Error{Status: 503, OutcomeUnknown: true,
		Message: fmt.Sprintf("This instance is no longer the leader. The request may have been %s.", doubt.CarriedOut)}
}

func timedOutInDoubt(cause error) *Error {
	return &Error{Status: 503, OutcomeUnknown: true,
		Message: fmt.Sprintf("The request timed out and may still be %s: %v", doubt.CarriedOut, cause)}
}

// Call submits a request and waits for the result. If ctx ends first, the outcome is unknown. Do not
// call it from a scheduler's handler. Unlike Do, it asks the cluster before it resizes an app with
// persistent volumes, and refuses a change after which an instance could not run on them.
func (m *Marathon) Call(ctx context.Context, r Request) (Result, error) {
	r.ReportResizes = true
	result, err := m.await(ctx, r)
	if len(result.Resizes) == 0 {
		return result, err
	}
	l := m.leading()
	if l == nil {
		return Result{}, errNobody
	}
	warnings, err := l.checkResizes(ctx, result.Resizes)
	if err != nil {
		return Result{}, err
	}
	if ctx.Err() != nil {
		return Result{}, marathoncore.Errorf(503, "Nothing was changed, since the request timed out: %v", context.Cause(ctx))
	}
	r.ReportResizes = false
	result, err = m.await(ctx, r)
	result.Warnings = append(result.Warnings, warnings...)
	return result, err
}

func (m *Marathon) await(ctx context.Context, r Request) (Result, error) {
	type answer struct {
		result Result
		err    error
	}
	answers := make(chan answer, 1)
	m.Do(r, func(result Result, err error) {
		if len(result.Destroyed) > 0 && !r.DryRun { // also if the caller has stopped waiting
			caller, _ := access.PrincipalFrom(ctx)
			m.log.Info("destroying volumes on request", "volumes", result.Destroyed, "request", r.URI, "caller", caller.String(), "remote", r.Client)
		}
		answers <- answer{result, err}
	})
	select {
	case a := <-answers:
		return a.result, a.err
	case <-ctx.Done():
		return Result{}, timedOutInDoubt(context.Cause(ctx))
	}
}

// Confirm checks that this instance is still the leader; one that was replaced during a partition or
// a pause may not know yet. After done gets nil, Apps and similar methods return state at least as
// new as the call. An *Error means that it is not the leader, or that this could not be confirmed.
func (m *Marathon) Confirm(done func(error)) {
	leader.Confirm(m.cfg.Store, func(err error) {
		switch {
		case err != nil:
			err = marathoncore.Errorf(503, "This instance cannot confirm that it is the leader: %v", err)
		case m.leading() == nil:
			err = errNobody
		}
		done(err)
	})
}

// Apps returns all apps and pods sorted by ID, with their instances if tasks is set. It returns none
// while another instance leads.
func (m *Marathon) Apps(tasks bool) (apps []App) {
	if r := m.leading(); r != nil {
		r.view(func(c *marathoncore.Core) { apps = plain.Clone(c.Apps("/", tasks)) })
	}
	for i := range apps {
		apps[i].App = cloneSpec(apps[i].App)
	}
	return apps
}

// App returns an app with its instances; false if there is none, or another instance leads.
func (m *Marathon) App(id string) (app App, ok bool) {
	if r := m.leading(); r != nil {
		r.view(func(c *marathoncore.Core) {
			app, ok = c.App(withSlash(id), true)
			app = plain.Clone(app)
		})
	}
	app.App = cloneSpec(app.App)
	return app, ok
}

// cloneSpec copies a definition, which plain.Clone would take for a handle.
func cloneSpec(a *spec.App) *spec.App {
	if a == nil {
		return nil
	}
	return new(plain.Clone(*a))
}

// Deployments returns the deployments in progress.
func (m *Marathon) Deployments() (all []Deployment) {
	if r := m.leading(); r != nil {
		r.view(func(c *marathoncore.Core) { all = plain.Clone(c.Deployments()) })
	}
	return all
}

// Describe prints the state as text, for debugging.
func (m *Marathon) Describe() string {
	text := "another instance leads\n"
	if r := m.leading(); r != nil {
		r.view(func(c *marathoncore.Core) { text = c.Describe() })
	}
	return text
}

// A crew is the goroutines that end with Run.
type crew struct {
	mu    sync.Mutex
	ctx   context.Context // nil before and after
	began bool
	wg    sync.WaitGroup
	stop  func()
}

func (c *crew) begin(ctx context.Context) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.began {
		return false
	}
	c.began = true
	c.ctx, c.stop = context.WithCancel(ctx)
	return true
}

// do has f done by a goroutine. It reports false when there is none to be had, outside of Run.
func (c *crew) do(f func(ctx context.Context)) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx == nil {
		return false
	}
	ctx := c.ctx
	c.wg.Go(func() { f(ctx) })
	return true
}

func (c *crew) end() {
	c.mu.Lock()
	c.ctx = nil
	c.mu.Unlock()
	c.stop()
	c.wg.Wait()
}

// bundled is embedded under this name, so that it exports nothing.
type bundled = hosted.Bundled
