package journal

import (
	"context"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/slavecore"
)

func acknowledgement() []slavecore.Record {
	return []slavecore.Record{&slavecore.Acked{Framework: "f-1", Task: "t-0"}}
}

func TestJournal_AcknowledgementsShareTheNextFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, _ := runJournal(t, filepath.Join(t.TempDir(), "journal"))
		synctest.Wait()
		j.Enqueue(Item{Token: 1, Records: acknowledgement(), Lazy: true})
		synctest.Wait()
		j.Enqueue(Item{Token: 2, Records: someRecords(1)})
		require.NoError(t, j.answered(t, 2))
		require.EqualValues(t, 1, j.Flushes)

		j.Enqueue(Item{Token: 3, Records: acknowledgement(), Lazy: true})
		require.NoError(t, j.answered(t, 3), "no other write follows")

		j.Enqueue(Item{Token: 4, Records: acknowledgement(), Lazy: true})
		require.NoError(t, j.Stop())
		loaded, err := Load(j.path)
		require.NoError(t, err)
		require.Len(t, loaded.Records, 4)
	})
}

func TestJournal_CrashAtEveryOffsetOfAPaddedWrite(t *testing.T) {
	t.Parallel()
	j, _, err := Open(filepath.Join(t.TempDir(), "journal"))
	require.NoError(t, err)
	defer j.Close()
	read := func(path string) []byte {
		b, err := os.ReadFile(path)
		require.NoError(t, err)
		return b
	}
	require.NoError(t, j.write(someRecords(1)))
	flushed := j.size
	crashed := read(j.path)
	path := filepath.Join(t.TempDir(), "journal")
	require.NoError(t, os.WriteFile(path+endSuffix, read(j.path+endSuffix), 0o600))
	require.NoError(t, j.write(someRecords(2)[1:]))
	whole := read(j.path)
	require.Equal(t, len(crashed), len(whole), "the second write does not grow the file")

	for cut := flushed; string(crashed) != string(whole); cut++ {
		require.NoError(t, os.WriteFile(path, crashed, 0o600))
		loaded, err := Load(path)
		require.NoError(t, err, "cut at %d", cut)
		require.Equal(t, someRecords(1), loaded.Records, "cut at %d", cut)
		require.Equal(t, cut > flushed, loaded.TornBytes > 0, "cut at %d", cut)
		crashed[cut] = whole[cut]
	}
	clear(crashed[len(journalMagic)+blockHead:])
	require.NoError(t, os.WriteFile(path, crashed, 0o600))
	_, err = Load(path)
	require.ErrorContains(t, err, "damaged or truncated", "zeros in place of a flushed block are no padding")
}

// A tightFile has room for small blocks only.
type tightFile struct{ journalFile }

func (f tightFile) WriteAt(b []byte, offset int64) (int, error) {
	if offset+int64(len(b)) > 4096 {
		return 0, syscall.ENOSPC
	}
	return f.journalFile.WriteAt(b, offset)
}

func TestJournal_WritesWithoutRoomForPadding(t *testing.T) {
	t.Parallel()
	j, _, err := Open(filepath.Join(t.TempDir(), "journal"))
	require.NoError(t, err)
	defer j.Close()
	j.file = tightFile{j.file}
	j.cancel() // fail instead of waiting for room
	require.NoError(t, j.write(someRecords(1)))
}

func TestJournal_LargeBlocksGetNoPadding(t *testing.T) {
	t.Parallel()
	j, _, err := Open(filepath.Join(t.TempDir(), "journal"))
	require.NoError(t, err)
	defer j.Close()
	require.NoError(t, j.write(someRecords(2000)))
	info, err := os.Stat(j.path)
	require.NoError(t, err)
	require.Equal(t, j.size, info.Size())
}

func TestJournal_RepeatsAFlushThatFoundNoRoom(t *testing.T) {
	t.Parallel()
	j, _, err := Open(filepath.Join(t.TempDir(), "journal"))
	require.NoError(t, err)
	defer j.Close()
	file := j.file
	j.file = brokenFile{file, syscall.ENOSPC}
	j.OnFull = func(context.Context, int, error) { j.file = brokenFile{file, syscall.EIO} }

	require.ErrorIs(t, j.write(someRecords(1)), syscall.EIO, "the second flush decides")
}
