package owed

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// An excuse is the sentence of docs/scheduling.md that makes an exception to a rule.
type excuse string

const (
	excuseGrace      excuse = "Owed work starts within a minute after its victims' graces and protections end."
	excusePlan       excuse = "It yields to a planned start or to one hold, never to holds in turn."
	excuseQuotaHold  excuse = "Its time starts anew whenever it gains room."
	excuseHeadroom   excuse = "A plan that also waits for room beside unlent guarantees shows no start, though time limits bound it."
	excuseTurn       excuse = "Time limits bound them, so other demands yield as to a planned start."
	excuseFragments  excuse = "Fragmentation, lost slaves and tasks older than the guarantee excuse a wait."
	excuseTruce      excuse = "If `web` has preempted `batch` in the last 5 minutes, `batch` does not preempt the tasks of `web` that are younger than 5 minutes."
	excuseProtection excuse = "The next attempt of a preempted task is safe from `--preempt=share`"
	excuseBudget     excuse = "Preemption breaks a budget only when the budget has kept a role from its guarantee for 10 minutes."
	excuseStrikeBack excuse = "Neither claim applies if the victim's role could then preempt the new task. Nor does a fair share, if the victim itself could within its guarantee of what the new task lacks. No further task is killed to prevent this."
	excuseBacklog    excuse = "Deep in a role's own backlog, only the first demand for each resource of its guarantee is owed."
	excusePlain      excuse = "Only demands preempt, so nothing is lent while a framework in `web` takes plain offers."

	excuseGlance        excuse = "A launcher takes them for a second when a demand becomes infeasible."
	excuseOwnPriorities excuse = "The last resort also waits while work of the same role could preempt the new task by priority."
	excuseAnswered      excuse = "If `batch` then takes room back from `web`, `web` does not push it below its guarantee again while the preempted tasks of `web` wait, for at most a day. Tasks that give way to them by priority count too."
	excuseFailover      excuse = "A new leader restarts holds, the protection of preempted tasks, the time towards being overdue or `guarantee-held`, and the 10 minutes for which a budget blocks a guarantee."
	excuseImminent      excuse = "Work that starts within 15 seconds counts against the guarantee."
	excuseDying         excuse = "A task that is being killed still counts for its set's constraints."
	excuseShortfall     excuse = "An unlent guarantee never causes a kill by itself, so a preemption may leave it as short as before."
	excuseNoRoom        excuse = "The time for which work has yielded to holds restarts whenever it would not fit without any plan."
)

var excuses = []excuse{excuseGrace, excusePlan, excuseQuotaHold, excuseHeadroom, excuseTurn, excuseFragments, excuseTruce, excuseProtection, excuseBudget, excuseStrikeBack,
	excuseBacklog, excusePlain, excuseGlance, excuseOwnPriorities, excuseAnswered, excuseFailover, excuseImminent, excuseDying, excuseShortfall, excuseNoRoom}

// A tally counts excuses, by the looks at which they applied to a work, and kills, by their ground.
type tally map[any]int

// A kill is the key under which a tally counts the victims of a ground.
type kill ground

// A listing is the key under which a tally counts the looks at which guarantee-held was due.
type listing struct{}

func (t tally) add(other tally) {
	for key, n := range other {
		t[key] += n
	}
}

func (t tally) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "victims: %d for guarantees, %d for fair shares, %d for priorities\n", t[kill(byGuarantee)], t[kill(byShare)], t[kill(byPriority)])
	fmt.Fprintf(&b, "guarantee-held was due at %d looks\n", t[listing{}])
	for _, e := range excuses {
		fmt.Fprintf(&b, "%8d  %s\n", t[e], e)
	}
	return b.String()
}

func TestExcuses_AreInTheManual(t *testing.T) {
	text, err := os.ReadFile("../../../docs/scheduling.md")
	require.NoError(t, err)
	manual := strings.Join(strings.Fields(string(text)), " ")
	for _, e := range excuses {
		assert.True(t, strings.Contains(manual, string(e)), "docs/scheduling.md does not say: %s", e)
	}
}
