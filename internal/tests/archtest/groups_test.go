package archtest

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGroups_AreTheDirectoriesOfInternal(t *testing.T) {
	entries, err := os.ReadDir("../..")
	require.NoError(t, err)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	require.ElementsMatch(t, groups, names)
}

func TestGroups_ImportOnlyEarlierOnes(t *testing.T) {
	const pkg = "internal/storage/history"
	require.Empty(t, checkImport(pkg, module+"/internal/core/message"))
	require.Empty(t, checkImport(pkg, module+"/internal/storage/integrity"))
	require.Len(t, checkImport(pkg, module+"/internal/proto/wire"), 1)
}
