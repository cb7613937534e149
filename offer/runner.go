package offer

import (
	"fmt"
	"strconv"
	"strings"
)

// Limits of named runners.
const (
	// MaxRunners is how many named runners a slave may have.
	MaxRunners = 16
	// MaxRunnerName is the longest name of a runner, in bytes.
	MaxRunnerName = 32
)

// Runners lists a slave's named runners, each with the abilities that it lacks. It is a string so that
// Support is comparable. Build it with With, and ask Support.Missing.
type Runners string

// With returns the list with one more runner, whose name has lower-case letters, digits and dashes.
func (r Runners) With(name string, lacks Abilities) Runners {
	return r + Runners(fmt.Sprintf("%s:%x;", name, uint32(lacks)))
}

// missing returns the abilities that the runner of a task lacks for it.
func (r Runners) missing(n Needs) Abilities {
	for entry := range strings.SplitSeq(string(r), ";") {
		name, bits, _ := strings.Cut(entry, ":")
		if name != n.Runner {
			continue
		}
		if lacks, err := strconv.ParseUint(bits, 16, 32); err == nil {
			return Abilities(lacks) & n.Abilities
		}
	}
	return AbilityRunner
}

// runnerAbilities returns the abilities that the built-in runner always has, and a custom one may lack.
func (t *Task) runnerAbilities() (all Abilities) {
	need := func(a Abilities, needed bool) {
		if needed {
			all |= a
		}
	}
	command := t.Command
	if t.Executor != nil {
		command = t.Executor.Command
		need(AbilityFunctions, t.Executor.Function != "")
		need(AbilityExecutors, !t.Executor.Default)
	}
	need(AbilityRunner, t.Runner != "")
	need(AbilityFunctions, t.Function != "")
	need(AbilitySandbox, t.Files.Transfers() || command != nil && len(command.URIs) > 0)
	need(AbilitySecrets, len(t.Secrets) > 0)
	need(AbilityLease, t.Lease > 0)
	for i := range t.Resources {
		need(AbilityVolumes, t.Resources[i].Volume != nil)
	}
	if t.Executor != nil { // the rest applies to a process of the task's own
		return all
	}
	need(AbilitySignals, t.Warning != nil || t.StopSignal != 0)
	need(AbilityExec, t.Check != nil && t.Check.Command != nil)
	need(AbilityExec, t.Health != nil && t.Health.Command != nil)
	need(AbilityProcess, t.WorkingDir != "" || len(t.Rlimits) > 0 || t.ShmSize != 0)
	need(AbilityProcess, t.Streams != nil && (t.Streams.Stdin || t.Streams.Terminal != nil))
	return all
}
