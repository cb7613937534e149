package launchercore

import (
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
)

// Go's one-pass matcher copies a character class for each repetition, which took 4 MB for this.
func TestRule_RepeatedClassesAreNotCopied(t *testing.T) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	r, err := compileConstraint(core.Constraint{Field: "rack", Op: core.Like, Value: `\pL{0,240}`})
	runtime.ReadMemStats(&after)

	require.NoError(t, err)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(1<<20))
	require.True(t, r.match(""))
	require.True(t, r.match(strings.Repeat("é", 240)))
	require.False(t, r.match(strings.Repeat("é", 241)))
}
