package console

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/problemlist"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
)

func TestTroublesOf_FullListIsNotCalledComplete(t *testing.T) {
	show := func(n int) troubles {
		list := make([]mastercore.Problem, n)
		for i := range list {
			list[i].Code = "object-unavailable"
			list[i].Framework = &offer.Framework{ID: "previews"}
		}
		shown := troublesOf(list, problemlist.CutOff(list, frameworkOfProblem))
		require.Len(t, shown, 2)
		return shown
	}

	full := show(offer.MaxProblems)
	require.Contains(t, full[0].Text, "; and at least 99 more")
	require.Contains(t, full[1].Text, "There may be more")

	complete := show(offer.MaxProblems - 1)
	require.Contains(t, complete[0].Text, "; and 98 more")
	require.NotContains(t, complete[1].Text, "There may be more")
}
