package offer

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSupport_Missing(t *testing.T) {
	bare := Support{Lacks: ^AbilityFrameworkUser, UID: 1000, User: "www"}
	as := func(user string) *Command { return &Command{User: user} }
	for i, c := range []struct {
		task Task
		want Abilities
	}{
		{Task{Command: as("")}, 0},
		{Task{Command: as("www")}, 0},
		{Task{Command: as("~www")}, 0},
		{Task{Command: as("1000")}, 0},
		{Task{Command: as("mail")}, AbilitySwitchUser},
		{Task{Command: as("0")}, AbilitySwitchUser | AbilityRoot},
		{Task{Command: as("root"), Image: &Image{}}, AbilityImage},
		{Task{Command: as(""), Limits: []Limit{{}}}, AbilityLimits},
		{Task{Function: "f", Limits: []Limit{{}}}, 0},
		{Task{Executor: &Executor{Function: "f", Network: NetworkBridge}}, AbilityNetwork | AbilityBridge},
		{Task{Volumes: []Volume{{}}, Hostname: "h"}, AbilityMounts | AbilityHostname},
		{Task{Files: &Files{Outputs: []string{"a**"}}}, AbilityFiles},
		{Task{Files: &Files{Outputs: []string{"a/**"}}}, AbilityFiles | AbilityDeepOutputs},
	} {
		assert.Equal(t, c.want, bare.Missing(c.task.Needs()), "case %d", i)
		assert.Zero(t, Support{}.Missing(c.task.Needs()), "case %d", i)
	}
	assert.Equal(t, "a slave that may run tasks as the framework's user", AbilityFrameworkUser.String())
}
