package owed

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// An excuse is the sentence of sharing-rules.md that makes an exception to a rule.
type excuse string

const (
	excuseGrace      excuse = "Owed work starts within a minute after its victims' graces and protections end."
	excusePlan       excuse = "Owed work may wait for another demand's planned start, or for a single hold. It never waits for several holds in a row."
	excuseQuotaHold  excuse = "The time allowed for such a hold restarts whenever the demand gains room."
	excuseHeadroom   excuse = "A plan shows no start time if it also waits for room that unlent guarantees keep free. The time limits of running tasks still bound its wait."
	excuseTurn       excuse = "The time limits of running tasks still bound these later plans, so other demands yield to them as if they had a planned start."
	excuseFragments  excuse = "Such work may still wait if the free resources are fragmented, if slaves were lost, or if tasks that started before the guarantee was set are in the way."
	excuseTruce      excuse = "If `web` has preempted `batch` in the last 5 minutes, `batch` does not preempt the tasks of `web` that are younger than 5 minutes."
	excuseProtection excuse = "The next attempt of a preempted task is safe from `--preempt=share`"
	excuseBudget     excuse = "Preemption breaks a budget only when the budget has kept a role from its guarantee for 10 minutes."
	excuseStrikeBack excuse = "The master uses neither of these two rules if the victim's role could then preempt the new task. It also does not preempt for a fair share if the victim could preempt the new task in return, using its role's guarantee of the resource that the new task lacks. The master kills no additional task to prevent such a return."
	excuseBacklog    excuse = "Far back in a role's own queue, only one demand is owed for each guaranteed resource: the first demand that needs the resource."
	excusePlain      excuse = "Only demands preempt, so a role lends nothing while one of its frameworks takes plain offers."

	excuseGlance        excuse = "A launcher takes plain offers for a second when one of its demands becomes infeasible."
	excuseOwnPriorities excuse = "The last resort also waits while work of the same role could preempt the new task by priority."
	excuseAnswered      excuse = "If `batch` then preempts tasks of `web`, `web` may not push `batch` below its guarantee again while those tasks wait. This ban lasts at most a day. It also continues while other tasks of `web` wait because the preempted tasks displaced them by priority."
	excuseFailover      excuse = "A new leader restarts holds, the protection of preempted tasks, the time towards being overdue or `guarantee-held`, and the 10 minutes for which a budget blocks a guarantee."
	excuseImminent      excuse = "Work that starts within 15 seconds counts against the guarantee."
	excuseDying         excuse = "A task that is being killed still counts for its set's constraints."
	excuseShortfall     excuse = "The master never kills a task only to free an unlent guarantee. A guarantee that lacked free resources before a preemption may therefore lack as much afterwards."
	excuseNoRoom        excuse = "The master counts how long work has yielded to holds. The count restarts whenever the work would not fit even if there were no plans."

	excusePatientYields excuse = "Other work yields to a patient plan as if it had a planned start."
	excusePatientClosed excuse = "A patient plan lends nothing in the demand's first minute, or once its start is nearer than a [hold](#tasks-without-a-limit) may last."
)

var excuses = []excuse{excuseGrace, excusePlan, excuseQuotaHold, excuseHeadroom, excuseTurn, excuseFragments, excuseTruce, excuseProtection, excuseBudget, excuseStrikeBack,
	excuseBacklog, excusePlain, excuseGlance, excuseOwnPriorities, excuseAnswered, excuseFailover, excuseImminent, excuseDying, excuseShortfall, excuseNoRoom,
	excusePatientYields, excusePatientClosed}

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

func TestExcuses_AreDocumented(t *testing.T) {
	text, err := os.ReadFile("../../../docs/reference/sharing-rules.md")
	require.NoError(t, err)
	rules := strings.Join(strings.Fields(string(text)), " ")
	for _, e := range excuses {
		assert.True(t, strings.Contains(rules, string(e)), "sharing-rules.md does not say: %s", e)
	}
}
