package top

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWarnings_GiveEachCauseOnce(t *testing.T) {
	missing := slices.Repeat([]Missing{{"s-1", "a", "is busy"}}, 7)
	r := Result{Missing: append(missing, Missing{"s-2", "b", "does not answer"})}
	require.Equal(t, []string{
		"not measured: slave s-1 (a) is busy; the same goes for s-1 (a), s-1 (a), s-1 (a), s-1 (a) and 2 more, which meros top --json names",
		"not measured: slave s-2 (b) does not answer",
	}, r.Warnings())
}
