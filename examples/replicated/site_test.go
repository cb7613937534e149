//go:build integration

package main

import (
	"testing"

	"github.com/meros-project/meros/framework/controller/controllertest"
)

func TestSite_StaysUpWhileItsTextChanges(t *testing.T) {
	controllertest.Run(t, siteKind, controllertest.Config{}, func(c *controllertest.Cluster[Site, SiteStatus]) {
		publish := func(text string) {
			c.Apply("home", Site{Text: text, Count: 4})
			c.Eventually("all servers have "+text, func() bool {
				o := c.Object("home")
				return o.Observed == o.Generation && o.Status.Ready == 4
			})
		}
		publish("hello")
		c.Always("four servers run", func() bool { return len(c.Live("home")) >= 4 })
		publish("goodbye")
	})
}
