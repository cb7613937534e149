package controllertest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

type (
	spec    struct{ Version int }
	object  = controller.Object[spec, int] // the status is the version that is ready
	cluster = Cluster[spec, int]
)

// singleton runs one task, and replaces it in place. Only a lease keeps two from overlapping.
func singleton(lease time.Duration) controller.Kind[spec, int] {
	return controller.Kind[spec, int]{Name: "singleton", Reconcile: func(o *object, p *controller.Pass) error {
		if o.Spec.Version < 0 {
			return errors.New("no such version")
		}
		revision := strconv.Itoa(o.Spec.Version)
		if t, _ := p.Task("main"); t.Revision != revision {
			p.Stop("main")
		} else if t.Ready {
			o.Status = o.Spec.Version
		}
		p.Start("main", revision, launcher.Task{Task: offer.Task{Endless: true, Lease: lease,
			Resources: resource.Must("cpus:1;mem:32"), Command: &offer.Command{Value: "serve"}}})
		return nil
	}}
}

func upgrade(c *cluster) {
	c.Always("at most one runs", func() bool { return len(c.Live("a")) <= 1 })
	c.Apply("a", spec{1})
	c.Trouble(3*time.Minute, func() { c.Apply("a", spec{2}) }, func() { c.Apply("a", spec{3}) })
	c.Eventually("it is upgraded", func() bool { return c.Object("a").Status == 3 && len(c.Tasks("a")) == 1 })
	c.Delete("a", controller.DeleteOptions{})
	c.Eventually("it is gone", func() bool { return c.Object("a").Deleted && c.Running() == 0 })
}

type recorder struct {
	testing.TB
	text, log string
}

func (r *recorder) Log(args ...any) { r.log += fmt.Sprintln(args...) }

func (r *recorder) Fatalf(format string, args ...any) {
	r.text = fmt.Sprintf(format, args...)
	panic(r)
}

func failure(t *testing.T, kind controller.Kind[spec, int], cfg Config, script func(*cluster)) string {
	r := &recorder{TB: t}
	require.PanicsWithValue(t, r, func() { Run(r, kind, cfg, script) })
	require.Regexp(t, "-meros.seed=[0-9]+", r.text)
	return r.text
}

func TestRun_PassesAFencedKindAndRepeats(t *testing.T) {
	testenv.Integration(t)
	var hashes [2][]uint64
	for i := range hashes {
		Run(t, singleton(20*time.Second), Config{Cluster: frameworktest.Config{Seeds: 10}}, func(c *cluster) {
			upgrade(c)
			hashes[i] = append(hashes[i], c.Hash())
		})
	}
	require.Equal(t, hashes[0], hashes[1])
}

func TestRun_CatchesAMissingFence(t *testing.T) {
	testenv.Integration(t) // slow
	text := failure(t, singleton(0), Config{Cluster: frameworktest.Config{Seeds: 50}}, upgrade)
	require.Contains(t, text, `the invariant "at most one runs" is broken`)
	require.Contains(t, text, "process singleton~a~main~")
}

func TestRun_ReportsFailures(t *testing.T) {
	apply := func(name string, version int) func(*cluster) {
		return func(c *cluster) {
			c.Apply(name, spec{version})
			c.Eventually("it is ready", func() bool { return c.Object(name).Status == version })
		}
	}
	kind := singleton(0)
	require.Contains(t, failure(t, kind, Config{}, apply("A!", 1)), "apply was refused")
	require.Contains(t, failure(t, kind, Config{}, apply("a", -1)), "a pass failed")
	lenient := Config{AllowErrors: true, Cluster: frameworktest.Config{Patience: time.Minute}}
	require.Regexp(t, "is not true after 1m0s\n.*no such version", failure(t, kind, lenient, apply("a", -1)))
	calls := 0
	kind.Reconcile = func(o *object, _ *controller.Pass) error {
		calls++
		o.Status = calls
		return nil
	}
	require.Regexp(t, `(?s)not a pure function.*"Status":1.*"Status":2`, failure(t, kind, Config{}, apply("a", 1)))
}

// A task fails early, and the wait ends much later, while another task renews its lease.
func TestRun_ShowsTheTaskThatFailed(t *testing.T) {
	starts := 0
	runs := func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) {
		starts++
		if starts == 1 {
			return time.Second, offer.Exit{Code: 3}
		}
		return 24 * time.Hour, offer.Exit{}
	}
	r := &recorder{TB: t}
	require.PanicsWithValue(t, r, func() {
		Run(r, singleton(20*time.Second), Config{Cluster: frameworktest.Config{Runs: runs, Patience: 20 * time.Minute}}, func(c *cluster) {
			c.Apply("a", spec{1})
			c.Run(3 * time.Second)
			c.Apply("a", spec{2})
			c.Eventually("the impossible", func() bool { return false })
		})
	})
	require.Regexp(t, `process singleton~a~main~\S+ exited with status 3`, r.text)
	require.Contains(t, r.log, "TASK_FAILED")
	require.NotRegexp(t, `Renew|\[\d+ \d+ \d+`, r.log)
}

func TestTrouble_InjectsEachFault(t *testing.T) {
	type seen struct{ takeover, join, restart bool }
	for only, want := range map[string]seen{"none": {}, "kills": {takeover: true}, "joins": {join: true}, "losses": {restart: true}, "drains": {restart: true}} {
		cfg := Config{Cluster: frameworktest.Config{Slaves: 1, Faults: frameworktest.Calm},
			NoKills: only != "kills", NoJoins: only != "joins", NoLosses: only != "losses", NoDrains: only != "drains"}
		Run(t, singleton(0), cfg, func(c *cluster) {
			c.Apply("a", spec{1})
			c.Trouble(10 * time.Minute)
			require.Equal(t, want, seen{c.loads > 1, c.Slaves() > 1, len(c.Processes("a")) > 1}, only)
		})
	}
}

func TestPass(t *testing.T) {
	o := &object{Spec: spec{2}}
	edits, err := Pass(t, singleton(0), o, Input{})
	require.NoError(t, err)
	require.Equal(t, "serve", edits.Starts[0].Task.Task.Command.Value)

	old := Input{Tasks: []controller.Task{{Key: "main", Revision: "1", Ready: true}}}
	edits, _ = Pass(t, singleton(0), o, old)
	require.Equal(t, Edits{Stops: []string{"main"}}, edits)

	o.Spec.Version = 1
	edits, _ = Pass(t, singleton(0), o, old)
	require.Zero(t, edits)
	require.Equal(t, 1, o.Status)

	_, err = Pass(t, singleton(-1), o, Input{})
	require.ErrorContains(t, err, `Start "main"`)
}
