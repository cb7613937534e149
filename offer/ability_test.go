package offer_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestSupport_Missing(t *testing.T) {
	bare := offer.Support{Lacks: ^offer.AbilityFrameworkUser, UID: 1000, User: "www"}
	as := func(user string) *offer.Command { return &offer.Command{User: user} }
	for i, c := range []struct {
		task offer.Task
		want offer.Abilities
	}{
		{offer.Task{Command: as("")}, 0},
		{offer.Task{Command: as("www")}, 0},
		{offer.Task{Command: as("~www")}, 0},
		{offer.Task{Command: as("1000")}, 0},
		{offer.Task{Command: as("mail")}, offer.AbilitySwitchUser},
		{offer.Task{Command: as("0")}, offer.AbilitySwitchUser | offer.AbilityRoot},
		{offer.Task{Command: as("root"), Image: &offer.Image{}}, offer.AbilityImage},
		{offer.Task{Command: as(""), Limits: []offer.Limit{{}}}, offer.AbilityLimits},
		{offer.Task{Function: "f", Limits: []offer.Limit{{}}}, offer.AbilityFunctions},
		{offer.Task{Executor: &offer.Executor{Function: "f", Network: offer.NetworkBridge}}, offer.AbilityNetwork | offer.AbilityBridge | offer.AbilityFunctions | offer.AbilityExecutors},
		{offer.Task{Volumes: []offer.Volume{{}}, Hostname: "h"}, offer.AbilityMounts | offer.AbilityHostname},
		{offer.Task{Files: &offer.Files{Outputs: []string{"a**"}}}, offer.AbilityFiles | offer.AbilitySandbox},
		{offer.Task{Files: &offer.Files{Outputs: []string{"a/**"}}}, offer.AbilityFiles | offer.AbilityDeepOutputs | offer.AbilitySandbox},
		{offer.Task{Command: &offer.Command{URIs: []offer.URI{{}}}, Lease: 1}, offer.AbilitySandbox | offer.AbilityLease},
		{offer.Task{Secrets: []offer.SecretRef{{}}, Resources: resource.Resources{{Volume: &resource.Volume{}}}}, offer.AbilitySecrets | offer.AbilityVolumes},
		{offer.Task{StopSignal: 2, WorkingDir: "/"}, offer.AbilityFiles | offer.AbilitySignals | offer.AbilityProcess},
		{offer.Task{Health: &offer.HealthCheck{Check: offer.Check{Command: as("")}}, Streams: &offer.Streams{OutputFiles: 2}}, offer.AbilityExec},
		{offer.Task{Command: as("mail"), Runner: "wasm"}, offer.AbilityRunner},
	} {
		assert.Equal(t, c.want, bare.Missing(c.task.Needs()), "case %d", i)
		assert.Zero(t, offer.Support{}.Missing(c.task.Needs()), "case %d", i)
	}
	assert.Equal(t, "a slave that may run tasks as the framework's user", offer.AbilityFrameworkUser.String())
}

func TestSupport_NamedRunners(t *testing.T) {
	s := offer.Support{Lacks: offer.AbilityNetwork | offer.AbilitySwitchUser, Runners: offer.Runners("").With("wasm", offer.AbilityImage).With("wasm-2", 0)}
	missing := func(runner string, a offer.Abilities) offer.Abilities {
		return s.Missing(offer.Needs{Runner: runner, Abilities: a, User: "mail"})
	}
	assert.Zero(t, missing("wasm", offer.AbilityNetwork), "what the slave's own runner lacks does not count")
	assert.Equal(t, offer.AbilityImage, missing("wasm", offer.AbilityImage))
	assert.Zero(t, missing("wasm-2", offer.AbilityImage))
	assert.Equal(t, offer.AbilityRunner, missing("was", 0))
}

// A slave sends the list, and so may have put anything into it.
func FuzzSupport_Runners(f *testing.F) {
	f.Add("a:1;b:zz;;:", "b")
	f.Fuzz(func(t *testing.T, list, name string) {
		missing := offer.Support{Runners: offer.Runners(list)}.Missing(offer.Needs{Runner: name, Abilities: offer.AbilityImage})
		assert.Contains(t, []offer.Abilities{0, offer.AbilityImage, offer.AbilityRunner}, missing)
	})
}
