package controllertest

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/controller/internal/seam"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/internal/inlinecall"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/base/jsonvalue"
	"github.com/meros-project/meros/offer"
)

// tick is the time between two looks at the instances.
const tick = 250 * time.Millisecond

// Config describes a test. The zero value is one seed, with four slaves and the faults of
// [Cluster.Trouble].
type Config struct {
	// Cluster has the seeds, the slaves and the faults of the cluster. Without Runs, endless tasks
	// do not end, and others succeed after a second. Patience bounds each wait. Its Framework,
	// Trouble and SchedulerRestarts are not used. Defaults to the zero value.
	Cluster frameworktest.Config
	// Controller is passed to controller.New. Defaults to the zero value.
	Controller controller.Config
	// NoKills, NoJoins, NoLosses and NoDrains each leave out one of the faults that Trouble adds to
	// Cluster.Faults. They default to false.
	NoKills, NoJoins, NoLosses, NoDrains bool
	// AllowErrors lets passes fail, as in production. Defaults to false: that fails the test.
	AllowErrors bool
	// Functions stand in for those of package task, by name. By default a function itself runs, in the
	// test's process, when its task has run its time.
	Functions map[string]func(input json.RawMessage) (result any, err error)
	// Outputs returns what a command that declares outputs or stored logs leaves when it succeeds.
	// Defaults to references that other tasks accept as inputs, and that have no content. A command
	// that fails or is cancelled leaves such a reference to its log, if it has Files.Logs.
	Outputs func(*offer.Task) offer.StoredFiles
}

// A Cluster is a simulated cluster that runs a kind. Use it only from the test's goroutine.
type Cluster[Spec, Status any] struct {
	*frameworktest.Cluster
	*harness
	kind controller.Kind[Spec, Status]
}

// A harness is the part of a Cluster that all builds of the kind share.
type harness struct {
	*frameworktest.Cluster
	t   testing.TB
	cfg Config

	builds    [2]*seam.Parts // of the instances
	deploying bool
	instances [2]*instance
	leader    *instance // the latest to have led, even if it is dead; nil before the first
	loads     int

	requests []change // not answered yet, in order
	serial   int

	invariants []invariant
	troubled   bool
	ageDecided bool      // see maybeAge
	killAt     time.Time // from when a commit may kill the leader
	failed     bool
}

// A change is a request, or else a deploy.
type change struct {
	controllercore.Request
	deploy *seam.Parts
}

type invariant struct {
	what  string
	holds func() bool
}

// Run calls script with a new Cluster for each seed, once a controller leads.
func Run[Spec, Status any](t testing.TB, kind controller.Kind[Spec, Status], cfg Config, script func(*Cluster[Spec, Status])) {
	t.Helper()
	eachSeed(t, partsOf(t, kind, cfg.Controller), cfg, func(h *harness) {
		t.Helper()
		script(&Cluster[Spec, Status]{Cluster: h.Cluster, harness: h, kind: kind})
	})
}

func eachSeed(t testing.TB, parts *seam.Parts, cfg Config, script func(*harness)) {
	t.Helper()
	var c *harness
	var inline task.Inline
	defer inline.Close()
	if cfg.Cluster.Results == nil {
		inlinecall.Enable()
		ctx := inline.WithFiles(context.Background())
		cfg.Cluster.Results = func(t *offer.Task) ([]byte, bool) { return c.resultOf(ctx, t) }
	}
	runs := cfg.Cluster.Runs
	cfg.Cluster.Runs = func(random *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
		c.checkInvariants() // a process has just started
		switch {
		case runs != nil:
			return runs(random, task)
		case task.Endless:
			return 10 * 365 * 24 * time.Hour, offer.Exit{}
		}
		return time.Second, offer.Exit{}
	}
	frameworktest.EachSeed(t, cfg.Cluster, func(cluster *frameworktest.Cluster) {
		t.Helper()
		c = &harness{Cluster: cluster, t: t, cfg: cfg, builds: [2]*seam.Parts{parts, parts}}
		for i := range c.instances {
			c.startInstance(i)
		}
		c.supervise()
		c.Run(10 * time.Second) // the slaves register
		c.eventually("a controller leads", func() bool { return c.leader != nil })
		script(c)
		c.checkInvariants()
		c.Run(0) // reports a pending failure
	})
}

func partsOf[S, T any](t testing.TB, kind controller.Kind[S, T], cfg controller.Config) *seam.Parts {
	t.Helper()
	c, err := controller.New(kind, cfg)
	if err != nil {
		t.Fatalf("controllertest: %v", err)
	}
	return seam.Of(c)
}

// Apply creates an object or replaces its spec, and lets time pass until that is stored. In a step
// of Trouble it returns at once; changes keep their order. A refusal fails the test.
func (c *Cluster[Spec, Status]) Apply(name string, spec Spec) {
	c.t.Helper()
	c.request(controllercore.Request{Verb: controllercore.Apply, Name: name, Spec: encode(c.t, &spec)})
}

// ApplyWith is Apply with labels or conditions.
func (c *Cluster[Spec, Status]) ApplyWith(name string, spec Spec, options controller.ApplyOptions) {
	c.t.Helper()
	c.request(controllercore.Request{Verb: controllercore.Apply, Name: name, Spec: encode(c.t, &spec),
		Labels: maps.Clone(options.Labels), Generation: options.Generation, UID: options.UID})
}

// Set gives an object a [controller.Value], and waits as Apply does. It takes the place of Kind.Lead,
// which does not run here.
func (c *Cluster[Spec, Status]) Set(name string, value controller.Input, to any) {
	c.t.Helper()
	c.request(controllercore.Request{Verb: controllercore.SetValue, Name: name, Input: value.Name(), Payload: encode(c.t, to)})
}

// Send gives an object a [controller.Event], and waits as Apply does. An empty ID stands for a new one.
func (c *Cluster[Spec, Status]) Send(name string, event controller.Input, id string, payload any) {
	c.t.Helper()
	id = cmp.Or(id, "event-"+strconv.Itoa(c.serial))
	c.request(controllercore.Request{Verb: controllercore.SendEvent, Name: name, Input: event.Name(), EventID: id, Payload: encode(c.t, payload)})
}

// Delete begins the deletion of an object, if it exists, and waits as Apply does.
func (c *Cluster[Spec, Status]) Delete(name string, options controller.DeleteOptions) {
	c.t.Helper()
	c.request(controllercore.Request{Verb: controllercore.Delete, Name: name, Wipe: options.Wipe, Force: options.Force})
}

func (c *harness) request(q controllercore.Request) {
	c.t.Helper()
	c.serial++
	q.ID = strconv.Itoa(c.serial)
	c.enqueue(change{Request: q})
}

func (c *harness) enqueue(next change) {
	c.t.Helper()
	c.requests = append(c.requests, next)
	if !c.troubled {
		c.awaitRequests()
	}
}

func (c *harness) awaitRequests() {
	c.t.Helper()
	c.eventually("all changes are stored", func() bool { return len(c.requests) == 0 && !c.deploying })
}

// Always adds an invariant. From now on it is checked after each step of a controller and each start
// of a process. It must not let time pass.
func (c *Cluster[Spec, Status]) Always(what string, holds func() bool) {
	c.invariants = append(c.invariants, invariant{what, holds})
	c.checkInvariants()
}

func (c *harness) checkInvariants() {
	for _, x := range c.invariants {
		if !x.holds() {
			c.fail("the invariant %q is broken", x.what)
		}
	}
}

// Eventually lets time pass until cond is true. It fails the test after Config.Cluster.Patience.
func (c *Cluster[Spec, Status]) Eventually(what string, cond func() bool) {
	c.t.Helper()
	c.eventually(what, cond)
}

func (c *harness) eventually(what string, cond func() bool) {
	c.t.Helper()
	limit := cmp.Or(c.cfg.Cluster.Patience, time.Hour)
	end := c.Now().Add(limit)
	c.Until(limit, func() bool {
		c.t.Helper()
		met := cond()
		if !met && !c.Now().Before(end) {
			c.Fatalf("%q is not true after %v%s", what, limit, c.describe())
		}
		return met
	})
}

// fail ends the test after the present handler, which may hold the controller's locks.
func (c *harness) fail(format string, args ...any) {
	if !c.failed {
		c.failed = true
		c.After(0, func() { c.Fatalf(format+"%s", append(args, c.describe())...) })
	}
}

func encode(t testing.TB, v any) json.RawMessage {
	t.Helper()
	text, err := jsonvalue.Marshal(v)
	if err != nil {
		t.Fatalf("controllertest: %v", err)
	}
	return text
}
