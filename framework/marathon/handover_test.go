package marathon_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/marathon"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/store"
)

// A leader that is cut off from the slaves kills nothing, and hands over only to a standby that is not.
func TestHandover_ToAStandbyThatReachesTheSlaves(t *testing.T) {
	cluster := frameworktest.New(t, frameworktest.Config{Slaves: 3, Runs: forever})
	var both [2]*service
	var cutOff [2]bool
	for i := range both {
		cfg := framework.Config{Name: "marathon", StandBy: true}
		m, err := marathon.New(marathon.Config{Framework: cfg, Store: store.InCluster(), Core: marathontypes.Config{Seed: uint64(i + 1)},
			Probe: func(_ marathon.Probe, done func(marathon.Probed)) {
				done(marathon.Probed{OK: !cutOff[i], Unreached: cutOff[i]})
			}})
		require.NoError(t, err)
		both[i] = &service{t: t, c: cluster, m: m, f: cluster.Start(cfg, m)}
		cluster.Until(time.Minute, both[0].leads)
	}
	leader, standby := both[0], both[1]
	leader.put(map[string]any{"id": "/web", "cmd": "serve", "instances": 3, "healthChecks": []any{map[string]any{"intervalSeconds": 5}}})
	cluster.Until(time.Minute, func() bool { return leader.serves("/web", 3) })

	cutOff = [2]bool{true, true}
	cluster.Run(5 * time.Minute)
	require.False(t, standby.leads())

	cutOff[1] = false
	cluster.Until(30*time.Second, func() bool { return standby.serves("/web", 3) })
	require.Len(t, leader.f.Processes(), 3)
	for _, p := range leader.f.Processes() {
		require.Zero(t, p.Ended)
	}
}
