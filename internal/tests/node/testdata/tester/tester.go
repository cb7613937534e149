// Package tester is a user's test of a scheduler in the simulated cluster.
package tester

import (
	"testing"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
)

func Check(t *testing.T, scheduler framework.Scheduler) int {
	c := frameworktest.New(t, frameworktest.Config{})
	f := c.Start(framework.Config{Name: "tester"}, scheduler)
	c.Trouble(time.Minute)
	f.Kill()
	return c.Running()
}
