package controller

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/controller/internal/seam"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
)

func endless(command string) launcher.Task {
	return launcher.Task{Task: offer.Task{Endless: true, Command: offer.NewCommand(command), Resources: resource.Must("cpus:0.01;mem:4")}}
}

// passOver returns a pass that sees n copies of the revision "old", which have been ready for an hour.
func passOver(n int) *Pass {
	in := controllercore.Input{Now: time.Unix(1e9, 0)}
	in.Updated = in.Now
	for i := range n {
		in.Tasks = append(in.Tasks, controllercore.Task{Key: strconv.Itoa(i + 1), Revision: "old", Ready: true, At: launcher.Placed{Slave: "s"}})
		in.Histories = append(in.Histories, controllercore.History{Template: &controllercore.Template{Task: new(endless("old"))}, Age: time.Hour, Up: time.Hour})
	}
	return newPass(in)
}

// If this changes, the next release replaces every user's copies.
func TestReplicas_DefaultRevisionIsStable(t *testing.T) {
	task := script{Service: "web", Health: 80, Secret: "key"}.task()
	task.Ports = 1
	task.Constraints = []launcher.Constraint{{Field: launcher.FieldHostname, Op: launcher.Unique}}

	p := passOver(0)
	p.Replicas("", Replicas{Task: task, Count: 1})
	require.NoError(t, p.err)
	require.Equal(t, "0dcd8b64c6", p.result.Starts[0].Revision)
}

func TestReplicas_Refusals(t *testing.T) {
	declare := func(r Replicas) func(*Pass) {
		return func(p *Pass) { p.Replicas("", r) }
	}
	beside := func(other controllercore.Template) func(*Pass) {
		return func(p *Pass) {
			p.in.Histories[0].Template = &other
			p.Replicas("", Replicas{})
		}
	}
	invalid, resident := endless("x"), endless("x")
	invalid.Ports = -1
	resident.Volumes = []launcher.Volume{{Path: "data", Size: resource.Units(1)}}
	picky := launcher.Task{Preferences: make([]launcher.Constraint, offer.MaxPreferences)}

	for _, x := range []struct {
		want string
		call func(*Pass)
	}{
		{"Count -1 is out of range", declare(Replicas{Count: -1})},
		{"Count 5001 is out of range", declare(Replicas{Count: 5001})},
		{"MaxUnavailable -1", declare(Replicas{MaxUnavailable: -1})},
		{"negative MaxSurge only with", declare(Replicas{Count: 1, MaxSurge: -1})},
		{"Trial 25h0m0s is too long", declare(Replicas{Trial: 25 * time.Hour})},
		{"has Volumes", declare(Replicas{Task: resident})},
		{"with SpreadBy", declare(Replicas{Task: picky, SpreadBy: "zone"})},
		{"Ports", declare(Replicas{Task: invalid, Count: 1, MaxUnavailable: 1, MaxSurge: -1})}, // before the old copy is stopped
		{`key "1" has a task that is not endless`, beside(controllercore.Template{Task: &launcher.Task{}})},
		{`key "1" has a task`, beside(controllercore.Template{Task: &resident})},
		{`key "1" has a task`, beside(controllercore.Template{Group: &launcher.Group{}})},
		{"name is not valid", func(p *Pass) { p.Replicas("-", Replicas{}) }},
		{"declared this set before", func(p *Pass) { p.Replicas("a", Replicas{}); p.Replicas("a", Replicas{}) }},
		{"has called Protect", func(p *Pass) { p.Protect(1); p.Replicas("", Replicas{}) }},
		{"has replicas without a name", func(p *Pass) { p.Replicas("", Replicas{}); p.Protect(1) }},
		{"too many sets (allowed: 32)", func(p *Pass) {
			for _, name := range keys(33) {
				p.Replicas(name, Replicas{})
			}
		}},
	} {
		p := passOver(1)
		x.call(p)
		require.ErrorContains(t, p.err, x.want)
	}
}

func TestReplicas_StallIsListedBesideOwnProblems(t *testing.T) {
	p := passOver(1)
	p.in.Tasks = append(p.in.Tasks, controllercore.Task{Key: "2", Revision: "new", Why: "TASK_FAILED"})
	p.in.Histories = append(p.in.Histories, controllercore.History{Age: defaultTrial + stalledAfter})
	p = newPass(p.in)
	for range maxProblems + 1 {
		p.Problem(offer.Problem{Code: "own", Message: strings.Repeat("x", 1<<20)})
	}
	p.Replicas("", Replicas{Task: endless("new"), Revision: "new", Count: 1})

	require.Len(t, p.result.Problems, maxProblems+1)
	require.Len(t, p.result.Problems[0].Message, offer.MaxProblemText)
	stall := p.result.Problems[maxProblems]
	require.Equal(t, "object-update-stalled", stall.Code)
	require.Equal(t, "has a stalled update, with 0 of 1 new copies ready: TASK_FAILED", stall.Message)
}

func TestReplicas_OutageIsListedWithoutAMinimum(t *testing.T) {
	problemsAfter := func(down time.Duration) []offer.Problem {
		p := passOver(1)
		p.in.Tasks[0] = controllercore.Task{Key: "1", Revision: "old"}
		p.in.Histories[0] = controllercore.History{Down: down, Waiting: down}
		p.Replicas("", Replicas{Task: endless("old"), Revision: "old", Count: 1, MaxUnavailable: 1})
		return p.result.Problems
	}
	require.Empty(t, problemsAfter(59*time.Second))

	listed := problemsAfter(time.Minute)
	require.Len(t, listed, 1)
	require.Equal(t, "has no copy ready: a copy finds no place", listed[0].Message)
	require.Equal(t, offer.SeverityCritical, listed[0].Severity)
}

func TestReplicas_NeedNoListOfSlaves(t *testing.T) {
	p := passOver(0)
	p.in.SlavesRefused = "denied"
	r := p.Replicas("", Replicas{Task: endless("x"), Count: 2, SpreadBy: "zone"})
	require.Len(t, p.result.Starts, 2)
	require.False(t, p.result.SawSlaves, "the core would fail the pass")
	require.Contains(t, r.Why, "not spread")
}

func TestReplicas_TenantAtItsCap(t *testing.T) {
	testenv.Integration(t) // copies settle in real time
	kind := Kind[script, tally]{Name: "script", Reconcile: func(o *scripted, p *Pass) error {
		r := p.Replicas("", Replicas{Task: o.Spec.task(), Count: 2, MaxUnavailable: 2 - o.Spec.Protect, Trial: -1})
		o.Status = tally{Ready: r.Updated}
		return nil
	}}
	l := startLive(t, kind, clustertest.Config{})
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["group:local"], "grant": "admin"},
		{"principals": ["alice"], "grant": "tenant", "roles": ["a"], "objects": ["script/a-*"]}],
		"caps": [{"principals": ["alice"], "instances": 2}]}`))
	require.NoError(t, err)
	require.NoError(t, l.Node(0).Master().SetPolicy(l.ctx, policy))
	alice, err := l.Node(0).Master().CreateToken(l.ctx, pki.TokenSpec{Principal: "alice"})
	require.NoError(t, err)
	apply := func(spec string) {
		require.Regexp(t, "^20", l.ask(0, alice.Token, "PUT v1/objects/a-1", `{"spec": `+spec+`}`))
	}
	updated := func(o scripted) bool { return o.Observed == o.Generation && o.Status.Ready == 2 }

	apply(`{"command": "sleep 1001", "protect": 2}`)
	l.await(0, "a-1", updated)

	apply(`{"command": "sleep 1002", "protect": 2}`)
	var listed string
	testenv.Eventually(t, "the tenant sees a problem", func() bool {
		listed = l.ask(0, alice.Token, "GET /problems", "")
		return strings.Contains(listed, "object-update-stalled")
	})
	require.Contains(t, listed, `its owner may have at most 2 tasks (the cap \"instances\")`)
	require.Contains(t, listed, "MaxUnavailable")

	apply(`{"command": "sleep 1002", "protect": 1}`)
	require.Empty(t, l.await(0, "a-1", updated).Error)
}

// BenchmarkReplicas_Update replaces all copies of a set in a simulated cluster. The time of a pass for
// each copy should not grow with the set. The longest gap between two steps of the controller bounds
// the wait of other objects; it also includes the work of the simulated master and slaves.
func BenchmarkReplicas_Update(b *testing.B) {
	for _, copies := range []int{500, 5000} {
		b.Run(fmt.Sprint(copies), func(b *testing.B) {
			for b.Loop() {
				benchmarkUpdate(b, copies)
			}
		})
	}
}

func benchmarkUpdate(b *testing.B, copies int) {
	var rollout Rollout
	kind := Kind[string, Rollout]{Name: "many", Reconcile: func(o *Object[string, Rollout], p *Pass) error {
		rollout = p.Replicas("", Replicas{Task: endless(o.Spec), Count: copies, SpreadBy: "rack"})
		o.Status = rollout
		return nil
	}}
	var passes int
	var inPasses, longestPass, longestGap time.Duration
	var lastStep time.Time
	endGap := func() {
		longestGap = max(longestGap, time.Since(lastStep))
		lastStep = time.Now()
	}
	timePass := func(in controllercore.Input, run func(controllercore.Input) controllercore.Result) controllercore.Result {
		began := time.Now()
		r := run(in)
		took := time.Since(began)
		passes++
		inPasses += took
		longestPass = max(longestPass, took)
		return r
	}

	cluster := frameworktest.New(b, frameworktest.Config{Masters: 1, Slaves: 50, Keep: -1, Faults: frameworktest.Calm,
		Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return 1000 * time.Hour, offer.Exit{} }})
	c, err := New(kind, Config{})
	require.NoError(b, err)
	kept := store.InCluster()
	in := seam.Of(c).Instance(kept, seam.Hooks{Pass: timePass, Stepped: endGap})
	store.Bind(kept, cluster.Start(in.Framework(framework.Config{}), in).Session())
	cluster.Until(time.Minute, func() bool { return in.View(func(*controllercore.Core) {}) })

	for _, spec := range []string{`"v1"`, `"v2"`} {
		passes, inPasses, longestPass, longestGap = 0, 0, 0, 0
		lastStep = time.Now()
		rollout = Rollout{}
		in.Do(controllercore.Request{Verb: controllercore.Apply, Name: "a", Spec: json.RawMessage(spec)}, func(r controllercore.Reply) { require.Nil(b, r.Err) })
		cluster.Until(time.Hour, func() bool {
			endGap()
			return rollout.Done
		})
	}

	b.ReportMetric(float64(passes), "passes")
	b.ReportMetric(float64(inPasses)/float64(passes*copies), "ns/pass/copy")
	b.ReportMetric(float64(longestPass.Milliseconds()), "ms/longest-pass")
	b.ReportMetric(float64(longestGap.Milliseconds()), "ms/longest-gap")
}
