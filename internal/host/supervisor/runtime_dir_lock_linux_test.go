package supervisor

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Nothing can hold a removal up, so it is repeated until a fork has come in the middle of one.
func TestRemoveUnlocked_UnlocksDespiteAForkedChild(t *testing.T) {
	const files = 1000
	testenv.Eventually(t, "a fork during the removal", func() bool {
		dir := t.TempDir()
		for i := range files {
			require.NoError(t, os.WriteFile(filepath.Join(dir, strconv.Itoa(i)), nil, 0o600))
		}
		next, err := osfile.OpenDirLock(dir)
		require.NoError(t, err)
		defer next.Close()
		info, err := next.Stat()
		require.NoError(t, err)

		removed := make(chan struct{})
		go func() {
			defer close(removed)
			removeUnlocked(dir)
		}()
		testenv.Eventually(t, "the removal has begun", func() bool {
			left, _ := os.ReadDir(dir)
			return len(left) < files
		})
		inherited := testenv.Inherit(t, info)
		<-removed

		require.NoError(t, osfile.TryLock(next))
		return len(inherited) > 1 // one is next's
	})
}
