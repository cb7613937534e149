package scenario

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestCounterexamplesAreNoScenarios(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.CopyFS("testdata", fstest.MapFS{"a.txt": {}, "b.txt": {}, "rapid/TestX/TestX-1.fail": {}, "fuzz/FuzzX/0a1b": {}}))
	var played []string
	Each(t, func(t *testing.T, path string) { played = append(played, t.Name()+" "+path) })
	require.Equal(t, []string{t.Name() + "/a testdata/a.txt", t.Name() + "/b testdata/b.txt"}, played)
}
