package framework_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/offer"
)

// A list of two pages is delivered whole, and only when it has changed. A failover changes nothing.
func TestWatchSlaves(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Slaves: 260})
	f := c.Start(framework.Config{Name: "watcher", Suppressed: []string{"*"}}, framework.Funcs{})
	c.Run(10 * time.Second)
	var seen []string
	f.Session().WatchSlaves(func(slaves []offer.ListedSlave, err error) {
		text := fmt.Sprint(len(slaves), err)
		for _, s := range slaves {
			if s.Draining {
				text += " " + s.Hostname
			}
		}
		seen = append(seen, text)
	})
	c.Run(time.Second)
	c.KillLeader(time.Second)
	c.Run(15 * time.Second)
	c.DrainSlave(7, time.Hour)
	c.Run(10 * time.Second)
	require.Equal(t, []string{"260 <nil>", "260 <nil> s8"}, seen)
}
