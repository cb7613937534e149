package controllertest

import (
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
)

// deployGap is the least time for which two builds run side by side.
const deployGap = 10 * time.Second

// Deploy replaces the kind's code in a rolling deploy: it restarts one instance with the given kind,
// and the other 10 to 30 s later. Deploy the earlier kind to roll back. It waits as Apply does, and
// later calls of Apply wait for its end.
//
// The result is the same cluster, seen through the new kind's types. Invariants stay in force.
func Deploy[Spec, Status, OldSpec, OldStatus any](c *Cluster[OldSpec, OldStatus], kind controller.Kind[Spec, Status]) *Cluster[Spec, Status] {
	c.t.Helper()
	if kind.Name != c.kind.Name {
		c.t.Fatalf("controllertest: Deploy: the kind has the name %q (allowed: %q)", kind.Name, c.kind.Name)
	}
	c.enqueue(change{deploy: partsOf(c.t, kind, c.cfg.Controller)})
	return &Cluster[Spec, Status]{Cluster: c.Cluster, harness: c.harness, kind: kind}
}

// beginDeploy starts the deploy that is next among the changes, if one is.
func (c *harness) beginDeploy() {
	if c.deploying || len(c.requests) == 0 || c.requests[0].deploy == nil {
		return
	}
	parts := c.requests[0].deploy
	c.requests = c.requests[1:]
	c.deploying = true
	replace := func(i int) {
		c.builds[i] = parts
		c.startInstance(i)
	}
	first := c.Random().IntN(2)
	replace(first)
	c.After(deployGap+c.upTo(2*deployGap), func() {
		replace(1 - first)
		c.deploying = false
	})
}

// nextRequest returns the one to send now. A spec waits until its own build leads.
func (c *harness) nextRequest() (controllercore.Request, bool) {
	if len(c.requests) == 0 || c.requests[0].deploy != nil {
		return controllercore.Request{}, false
	}
	q := c.requests[0].Request
	return q, !c.deploying || q.Verb != controllercore.Apply
}
