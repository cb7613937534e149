package store_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/damage"
)

func writeJobs(t *testing.T) string {
	dir := t.TempDir()
	s := open(t, filepath.Join(dir, "state.db"))
	for round := range 3 {
		var changes []store.Change
		for i := range 40 {
			changes = append(changes, store.Change{Key: fmt.Sprintf("jobs/%02d", i), Value: fmt.Appendf(nil, "echo %0200d", 100*round+i)})
		}
		_, err := store.Commit(t.Context(), s, changes...)
		require.NoError(t, err)
	}
	require.NoError(t, store.Delete(t.Context(), s, "jobs/07", store.Any))
	require.NoError(t, s.Close())
	return dir
}

// readJobs returns every entry, and the revision of a further commit.
func readJobs(t *testing.T, dir string) (string, error) {
	keys, verifyErr := store.Verify(filepath.Join(dir, "state.db"))
	s, err := store.Open(filepath.Join(dir, "state.db"))
	if err != nil {
		require.EqualError(t, verifyErr, err.Error())
		return "", err
	}
	require.NoError(t, verifyErr)
	require.Equal(t, 39, keys)
	defer s.Close()
	entries, err := store.All(t.Context(), s, "")
	require.NoError(t, err)
	var b strings.Builder
	for _, e := range entries {
		fmt.Fprintf(&b, "%s@%d=%s\n", e.Key, e.Revision, e.Value)
	}
	next, err := store.Put(t.Context(), s, "next", nil, store.Absent)
	return fmt.Sprint(b.String(), next), err
}

func TestFileSurvivesDamage(t *testing.T) {
	t.Parallel()
	damage.Sweep(t, writeJobs(t), readJobs)
}

func TestFileOpensFixture(t *testing.T) {
	t.Parallel()
	got, err := readJobs(t, damage.Fixture(t, "testdata/sealed.zip", writeJobs))
	require.NoError(t, err)
	want := ""
	for i := range 40 {
		if i != 7 {
			want += fmt.Sprintf("jobs/%02d@3=echo %0200d\n", i, 200+i)
		}
	}
	require.Equal(t, want+"5", got)
}
