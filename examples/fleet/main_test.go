//go:build integration

package main

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/examples/internal/demo"
	"github.com/meros-project/meros/examples/internal/demotest"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/controller/controllertest"
	"github.com/meros-project/meros/slave"
)

type cluster = controllertest.Cluster[Spec, Status]

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	os.Exit(m.Run())
}

func TestLength(t *testing.T) { demotest.MaxLines(t, "fleet.go", 170) }

func TestDemo(t *testing.T) {
	t.Parallel()
	spool := t.TempDir()
	require.NoError(t, demo.Run(t.Context(), t.Output(), newKind(spool), show(spool)))
}

// nextStatus is that of the program's next build, which also remembers the largest size.
type nextStatus struct {
	Status
	Peak int `json:"peak,omitzero"`
}

func nextBuild() controller.Kind[Spec, nextStatus] {
	return controller.Kind[Spec, nextStatus]{Name: "fleet", Inputs: newKind("").Inputs, Validate: validate,
		Reconcile: func(o *controller.Object[Spec, nextStatus], p *controller.Pass) error {
			same := &fleet{Spec: o.Spec, Status: o.Status.Status}
			err := reconcile(same, p)
			o.Status = nextStatus{same.Status, max(o.Status.Peak, same.Status.Wanted)}
			return err
		}}
}

// settle waits until the status agrees with what the machines run.
func settle(c *cluster, stable string, ready, canaries int) {
	c.Eventually(fmt.Sprint(ready, " of ", stable, " run"), func() bool {
		live := c.Live("web")
		total := len(live)
		others := slices.DeleteFunc(live, func(p controllertest.Process) bool { return p.Task.Command.Value == version(stable).Command })
		return runs(stable, ready, canaries)(c.Object("web").Status) && total == ready+canaries && len(others) == canaries
	})
}

func TestSimulated_ScalesAndReleasesThroughDeploys(t *testing.T) {
	kind := newKind("")
	controllertest.Run(t, kind, demotest.Config(), func(c *cluster) {
		c.Apply("web", version("v1"))
		settle(c, "v1", 2, 0)
		bad := controller.Revision(version("v2").Release)
		c.Always("v2 has one instance at most", func() bool {
			other := func(t controller.Task) bool { return t.Revision != bad || t.Stopping || t.Draining }
			return len(slices.DeleteFunc(c.Tasks("web"), other)) <= 1
		})
		var next *controllertest.Cluster[Spec, nextStatus]
		c.Trouble(2*time.Minute,
			func() { next = controllertest.Deploy(c, nextBuild()) },
			func() { c.Set("web", load, 35) },
			func() { c.Apply("web", version("v2")) })
		settle(c, "v1", 4, 1)

		c.Trouble(2*time.Minute,
			func() { controllertest.Deploy(next, kind) },
			func() { c.Send("web", abort, "", "v2") },
			func() { c.Set("web", load, 25) },
			func() { c.Send("web", promote, "", "v2") }) // too late
		settle(c, "v1", 3, 0)

		c.Trouble(time.Minute,
			func() { c.Apply("web", version("v3")) },
			func() { controllertest.Deploy(c, nextBuild()) },
			func() { c.Send("web", promote, "", "v3") })
		settle(c, "v3", 3, 0)
		require.Equal(t, 4, next.Object("web").Status.Peak, "the first build has kept it")
	})
}
