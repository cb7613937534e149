package main

import (
	"os"
	"testing"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/controller/controllertest"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	os.Exit(m.Run())
}

func TestPrepareSimulated(t *testing.T) {
	cfg := controllertest.Config{Cluster: frameworktest.Config{Seeds: 10}}
	controllertest.Run(t, kind, cfg, func(c *controllertest.Cluster[Spec, Status]) {
		c.Always("no slave counts before it ran the command", func() bool {
			return c.Object("base").Status.Done <= len(c.Processes("base"))
		})
		c.Apply("base", Spec{Command: "install v1"})
		c.Trouble(2*time.Minute, func() { c.Apply("base", Spec{Command: "install v2"}) })
		c.Eventually("every slave is prepared", func() bool {
			o := c.Object("base")
			return o.Observed == o.Generation && o.Status.Done == c.Slaves()
		})
	})
}

func TestPrepareStartsOnANewSlave(t *testing.T) {
	o := &controller.Object[Spec, Status]{Spec: Spec{Command: "true"}}
	in := controllertest.Input{Slaves: []controller.Slave{{ID: "s-1"}}}
	edits, err := controllertest.Pass(t, kind, o, in)
	if err != nil || len(edits.Starts) != 1 || edits.Starts[0].Task.Slave != "s-1" {
		t.Fatal(edits, err)
	}
}
