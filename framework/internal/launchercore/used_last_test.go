package launchercore

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/poolnames"
	"github.com/meros-project/meros/offer"
)

// A usedLastWorld runs tasks one by one, in the scenarios' notation. Tasks are in role a unless they say otherwise.
type usedLastWorld struct {
	*world
	tasks int
}

var (
	declaredID   = regexp.MustCompile(`declare (\S+)`)
	unwantedHost = regexp.MustCompile(`host-(s-\d+)`)
)

func newUsedLastWorld(t *testing.T, args ...datadriven.CmdArg) *usedLastWorld {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	w := &usedLastWorld{world: &world{t: t, now: start, start: start}}
	args = append(args, datadriven.CmdArg{Key: "demands"}, datadriven.CmdArg{Key: "roles", Vals: []string{"a", "b"}})
	w.run(t, &datadriven.TestData{Cmd: "core", CmdArgs: args})
	return w
}

func (w *usedLastWorld) do(command, format string, args ...any) string {
	return w.run(w.t, &datadriven.TestData{Cmd: command, Input: fmt.Sprintf(format, args...)})
}

func (w *usedLastWorld) submit(task string) (id, output string) {
	w.tasks++
	id = fmt.Sprint("t", w.tasks)
	if !strings.Contains(task, "role=") {
		task += " role=a"
	}
	return id, w.do("submit", "%s %s", id, task)
}

// launch starts a task of role a, or of b, on a slave that has the given attributes.
func (w *usedLastWorld) launch(slave, role string, attributes ...string) (id string) {
	return w.launchTask("cpus:1", slave, role, attributes...)
}

func (w *usedLastWorld) launchTask(task, slave, role string, attributes ...string) (id string) {
	id, output := w.submit(task + " role=" + role)
	demand := declaredID.FindStringSubmatch(output)[1]
	require.Contains(w.t, w.do("offers", "o-%s %s cpus:1 role=%s for=%s:1 %s", id, slave, role, demand, strings.Join(attributes, " ")), "launching")
	return id
}

func (w *usedLastWorld) fail(times int, slave, role string, attributes ...string) {
	for range times {
		w.do("status", "%s FAILED", w.launch(slave, role, attributes...))
	}
}

func (w *usedLastWorld) succeed(slave, role string) {
	w.do("status", "%s FINISHED", w.launch(slave, role))
}

// usedLast returns the slaves that the demand of a new task would rather not have.
func (w *usedLastWorld) usedLast(task string) (slaves []string) {
	id, output := w.submit(task)
	if strings.Contains(task, "volume=") { // it first looks for its volumes
		output += w.do("pass", "1s")
	}
	require.Contains(w.t, output, "declare", task)
	require.NotContains(w.t, output, "avoid", "nothing waits, and nothing is blamed")
	w.do("kill", "%s", id)

	for _, match := range unwantedHost.FindAllStringSubmatch(output, -1) {
		slaves = append(slaves, match[1])
	}
	return slaves
}

func TestUsedLast_BeginsWithTheThirdFailure(t *testing.T) {
	w := newUsedLastWorld(t)
	w.fail(2, "s-1", "a")
	require.Empty(t, w.usedLast("cpus:1"))

	w.succeed("s-2", "a")
	w.fail(1, "s-1", "a")
	require.Equal(t, []string{"s-1"}, w.usedLast("cpus:1"))
	require.Empty(t, w.c.Avoided())
}

func TestUsedLast_EndsWithASuccessThere(t *testing.T) {
	w := newUsedLastWorld(t)
	earlier := w.launch("s-1", "a")
	w.do("pass", "1s")
	w.fail(3, "s-1", "a")
	w.do("status", "%s FINISHED", earlier)
	require.Equal(t, []string{"s-1"}, w.usedLast("cpus:1"), "that task started before the failures")

	w.succeed("s-1", "a")
	w.fail(2, "s-1", "a")
	require.Empty(t, w.usedLast("cpus:1"))
}

func TestUsedLast_EndsTwoHoursAfterTheLastFailure(t *testing.T) {
	w := newUsedLastWorld(t)
	w.fail(2, "s-1", "a")
	w.do("pass", "119m")
	w.fail(1, "s-1", "a")
	w.do("pass", "119m")
	require.Equal(t, []string{"s-1"}, w.usedLast("cpus:1"))

	w.do("pass", "1m")
	require.Empty(t, w.usedLast("cpus:1"))
	w.fail(1, "s-1", "a")
	require.Empty(t, w.usedLast("cpus:1"), "the count begins again")

	w.do("pass", "4h")
	w.usedLast("cpus:1")
	require.Empty(t, w.c.failingSlaves, "a role's counts are freed")
}

func TestUsedLast_CountsByRole(t *testing.T) {
	w := newUsedLastWorld(t)
	w.fail(2, "s-1", "a")
	w.succeed("s-1", "b")
	w.fail(2, "s-1", "b")
	w.fail(1, "s-1", "a")

	require.Equal(t, []string{"s-1"}, w.usedLast("cpus:1 role=a"))
	require.Empty(t, w.usedLast("cpus:1 role=b"))
}

func TestUsedLast_IsBounded(t *testing.T) {
	w := newUsedLastWorld(t)
	for slave := 1; slave <= 20; slave++ {
		w.fail(3, fmt.Sprint("s-", slave), "a")
	}

	require.Equal(t, []string{"s-20", "s-19"}, w.usedLast("cpus:1"))
	require.Len(t, w.c.failingSlaves["a"], maxCounted)

	ownWishes := strings.Repeat(" prefer=rack:r", offer.MaxPreferences-1)
	require.Equal(t, []string{"s-20"}, w.usedLast("cpus:1"+ownWishes), "the task's own preferences come first")
}

func TestUsedLast_LeavesOutSomeWork(t *testing.T) {
	w := newUsedLastWorld(t)
	w.fail(3, "s-1", "a")
	for _, task := range []string{"cpus:1 endless=1", "cpus:1 slave=s-2", "cpus:1 warm=f", "cpus:1;gpus:1", "cpus:1 volume=data:1"} {
		require.Empty(t, w.usedLast(task), task)
	}

	gang := w.run(t, &datadriven.TestData{Cmd: "group", CmdArgs: []datadriven.CmdArg{{Key: "id", Vals: []string{"g"}}}, Input: "g1 cpus:1 role=a"})
	require.Contains(t, gang, "declare")
	require.NotContains(t, gang, "prefer")
}

func TestUsedLast_IgnoresSomeFailures(t *testing.T) {
	t.Run("PoolMachine", func(t *testing.T) {
		w := newUsedLastWorld(t)
		w.fail(3, "s-1", "a", poolnames.Machine+":m1")
		require.Empty(t, w.usedLast("cpus:1"))
	})

	t.Run("RetryLeft", func(t *testing.T) {
		w := newUsedLastWorld(t, datadriven.CmdArg{Key: "failures", Vals: []string{"1"}})
		w.fail(3, "s-1", "a")
		require.Empty(t, w.usedLast("cpus:1"))
	})

	t.Run("TaskThatIsLeftOut", func(t *testing.T) {
		w := newUsedLastWorld(t)
		for range usedLastAfter {
			w.do("status", "%s FAILED", w.launchTask("cpus:1 slave=s-1", "s-1", "a"))
		}
		require.Empty(t, w.usedLast("cpus:1"))
	})

	t.Run("UnknownHost", func(t *testing.T) {
		w := newUsedLastWorld(t)
		adopted := Adopted{Task: w.task([]string{"old", "cpus:1", "role=a"}), At: core.Placed{Task: "old", Attempt: 1, Slave: "s-1"}, State: offer.Running}
		w.step(&strings.Builder{}, adopted)
		w.do("status", "old FAILED")
		w.fail(3, "s-1", "a")
		require.Equal(t, []string{"s-1"}, w.usedLast("cpus:1"))
	})
}
