package controllertest_test

import (
	"testing"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/controller/controllertest"
)

// Test that a new release of a kind takes over the objects of the last one without a restart.
func ExampleDeploy() {
	var t *testing.T                            // the test's
	var last, next controller.Kind[string, int] // two releases of a kind that runs one service

	controllertest.Run(t, last, controllertest.Config{}, func(c *controllertest.Cluster[string, int]) {
		c.Apply("web", "serve")
		c.Eventually("it runs", func() bool { return len(c.Live("web")) == 1 })

		c = controllertest.Deploy(c, next)
		c.Always("it has started only once", func() bool { return len(c.Processes("web")) == 1 })
		c.Run(time.Hour)
	})
}
