package slurm

import (
	"cmp"
	"fmt"
	"math"
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

// softLimits are the submitter's limits, in bytes, to which those of a job rise. Neither lowers a limit,
// so a slave's larger default stays.
type softLimits struct{ Stack, Core uint64 }

// propagatedLimits returns the limits of this process that --propagate selects.
func (c *call) propagatedLimits() (chosen softLimits) {
	own := ownSoftLimits()
	for _, name := range splitList(cmp.Or(c.options.last("propagate"), "ALL")) {
		switch strings.ToUpper(name) {
		case "ALL":
			chosen = own
		case "STACK":
			chosen.Stack = own.Stack
		case "CORE":
			chosen.Core = own.Core
		case "NONE":
		default:
			c.warn("--propagate: %.40q is ignored on Meros (allowed: STACK, CORE, ALL and NONE)", name)
		}
	}
	return chosen
}

// raiseScript takes an option of ulimit and a value. The comparison fails for "unlimited".
const raiseScript = `{ [ $(ulimit -S %[1]s) = unlimited ] || [ $(ulimit -S %[1]s) -ge %[2]s ] ||
  ulimit -S %[1]s %[2]s || ulimit -S %[1]s $(ulimit -H %[1]s); } 2>/dev/null
`

// script is raise for a task that has a shell and no agent.
func (l softLimits) script() string {
	raise := func(option string, bytes, unit uint64) string {
		if bytes == math.MaxUint64 {
			return fmt.Sprintf(raiseScript, option, "unlimited")
		}
		return fmt.Sprintf(raiseScript, option, strconv.FormatUint(bytes/unit, 10))
	}
	return raise("-s", l.Stack, 1024) + raise("-c", l.Core, 512)
}

// limiterName is the argv[0] of a process that sets resource limits, and then becomes a task.
const limiterName = "meros-slurm-limits"

// childLimits returns the resource limits that a child of this process gets, each as "RESOURCE SOFT
// HARD". Only a child can tell, because Go raises its own limit of open files.
func childLimits() (limits []string) {
	const nameWidth = 26
	table, _ := exec.Command("/bin/cat", "/proc/self/limits").Output() // only Linux has it
	for i, line := range strings.Split(string(table), "\n")[1:] {
		if values := strings.Fields(line[min(nameWidth, len(line)):]); len(values) >= 2 {
			limits = append(limits, strconv.Itoa(i)+" "+values[0]+" "+values[1])
		}
	}
	return limits
}

// changedLimits returns those that the script has changed, as with ulimit. A task has the others from
// its own slave.
func (j *jobFile) changedLimits() []string {
	return slices.DeleteFunc(childLimits(), func(limit string) bool { return slices.Contains(j.Limits, limit) })
}

// setLimits makes a command start through the limiter, since os/exec cannot set limits.
func setLimits(cmd *exec.Cmd, limits []string) {
	if len(limits) > 0 {
		cmd.Args = slices.Concat([]string{limiterName, strings.Join(limits, ","), cmd.Path}, cmd.Args)
		cmd.Path = "/proc/self/exe"
	}
}
