package marathon_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/marathon"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

// The new instances have fewer tasks than the disruption budget asks for.
func TestPod_UpgradesToAContainerThatFinishes(t *testing.T) {
	runs := func(r *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
		if task.Command.Value == "prepare" {
			return time.Millisecond, offer.Exit{}
		}
		return forever(r, task)
	}
	s := serve(t, frameworktest.Config{Seed: 1, Masters: 1, Slaves: 3, Faults: frameworktest.Calm, Runs: runs})
	deploy := func(side string, tasks int) {
		body := fmt.Sprintf(`{"id": "/web", "scaling": {"kind": "fixed", "instances": 2}, "containers": [
			{"name": "main", "resources": {"cpus": 0.1, "mem": 32}, "exec": {"command": {"shell": "serve"}}},
			{"name": "side", "resources": {"cpus": 0.1, "mem": 32}, "exec": {"command": {"shell": %q}}}]}`, side)
		_, err := s.ask(marathon.Request{Do: marathontypes.PutPod, ID: "/web", Body: []byte(body)})
		require.NoError(t, err)

		s.c.Run(time.Minute)
		require.Equal(t, tasks, s.c.Running(), s.m.Describe())
	}

	deploy("help", 4)
	deploy("prepare", 2)
	deploy("help again", 4)
}
