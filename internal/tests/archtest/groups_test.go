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

// The direction holds even where a package's own row allows the import.
func TestGroups_ImportOnlyEarlierOnes(t *testing.T) {
	f, lenient := file{pkg: "internal/storage/history"}, room{ours: []string{"..."}}
	require.Empty(t, checkImport(f, lenient, module+"/internal/core/message"))
	require.Empty(t, checkImport(f, lenient, module+"/internal/storage/integrity"))
	require.Len(t, checkImport(f, lenient, module+"/internal/proto/wire"), 1)
}
