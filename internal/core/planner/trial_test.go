package planner

import (
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// An inner trial must give back the outer trial's assumptions, not the real state.
func TestTrial_Nests(t *testing.T) {
	before := plan{start: time.Minute, planSlack: planSlack{promise: time.Hour}}
	pl := new(before)

	start := inTrial(func(outer *trial) moment {
		outer.ignore(pl)
		outer.atPromises([]*plan{pl})
		inner := inTrial(func(inner *trial) moment {
			inner.ignore(pl)
			inner.notDue(pl)
			inner.notDue(pl)
			return pl.start
		})
		require.Equal(t, never, inner)
		require.True(t, pl.ignored)
		return pl.start
	})

	require.Equal(t, time.Hour, start)
	require.Equal(t, before, *pl)
}

// The next size class of Go's allocator would take sched/plan to the edge of its memory goal.
func TestDemand_KeepsItsSizeClass(t *testing.T) {
	require.LessOrEqual(t, int(reflect.TypeFor[demand]().Size()), 448)
}
