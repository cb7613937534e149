package journal

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/damage"
)

// flushedJournal returns a work directory whose journal has three records from a rewrite and two
// appended ones, as a stopped slave leaves it.
func flushedJournal(t *testing.T) (dir, path string) {
	dir = t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "meta"), 0o700))
	path = filepath.Join(dir, "meta", "journal")
	j, _, err := Open(path)
	require.NoError(t, err)
	records := someRecords(5)
	require.NoError(t, j.rewrite(records[:3]))
	require.NoError(t, j.write(records[3:4]))
	require.NoError(t, j.write(records[4:]))
	j.trimPadding()
	require.NoError(t, j.Close())
	return dir, path
}

// damages calls check with the file flipped and truncated at every offset.
func damages(t *testing.T, path string, check func(what string, at int)) {
	right, err := os.ReadFile(path)
	require.NoError(t, err)
	for at := range right {
		flipped := bytes.Clone(right)
		flipped[at] ^= 1 << (at % 8)
		require.NoError(t, os.WriteFile(path, flipped, 0o600))
		check("flip", at)
		require.NoError(t, os.WriteFile(path, right[:at], 0o600))
		check("cut", at)
	}
	require.NoError(t, os.WriteFile(path, right, 0o600))
}

func TestJournalDamageIsRefusedAtEveryOffset(t *testing.T) {
	t.Parallel()
	_, path := flushedJournal(t)
	damages(t, path, func(what string, at int) {
		_, err := Load(path)
		require.ErrorContains(t, err, path+": offset ", "%s at %d", what, at)
		_, _, err = Open(path)
		require.ErrorContains(t, err, "tasks keep running", "%s at %d", what, at)
	})
	damages(t, path+endSuffix, func(what string, at int) {
		j, err := Load(path)
		require.NoError(t, err, "%s at %d", what, at)
		require.Equal(t, someRecords(5), j.Records, "%s at %d", what, at)
	})
}

func TestJournalTornTailIsNotDamage(t *testing.T) {
	t.Parallel()
	_, path := flushedJournal(t)
	flushed, err := os.ReadFile(path)
	require.NoError(t, err)
	longer, _, err := appendBlock(bytes.Clone(flushed), int64(len(flushed)), someRecords(1))
	require.NoError(t, err)
	for cut := len(flushed); cut < len(longer); cut++ {
		require.NoError(t, os.WriteFile(path, longer[:cut], 0o600))
		got, err := Load(path)
		require.NoError(t, err)
		require.Len(t, got.Records, 5)
		require.Equal(t, len(bytes.TrimRight(longer[len(flushed):cut], "\x00")), got.TornBytes)
		after, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, longer[:cut], after, "Load changes nothing")
	}
	_, err = Load(path + ".missing")
	require.ErrorIs(t, err, fs.ErrNotExist)
}

// The first release rewrites the journal without the empty block and leaves the end file alone.
func TestJournalEndFileIsIgnoredAfterADowngrade(t *testing.T) {
	t.Parallel()
	_, path := flushedJournal(t)
	shorter, _ := blocks(t, 1)
	require.NoError(t, os.WriteFile(path, shorter, 0o600))
	j, err := Load(path)
	require.NoError(t, err)
	require.Equal(t, someRecords(1), j.Records)
}

// The fixture is the directory of flushedJournal, from the commit that added the end file.
func TestJournalEndFileFixture(t *testing.T) {
	t.Parallel()
	dir := damage.Fixture(t, "testdata/journal-end.zip", func(t *testing.T) string {
		dir, _ := flushedJournal(t)
		return dir
	})
	path := filepath.Join(dir, "meta", "journal")
	j, err := Load(path)
	require.NoError(t, err)
	require.Equal(t, someRecords(5), j.Records)
	require.NoError(t, os.Truncate(path, int64(len(j.intact)-1)))
	_, err = Load(path)
	require.ErrorContains(t, err, "damaged or truncated")
}
