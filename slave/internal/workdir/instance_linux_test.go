package workdir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInContainer_ReusedDeviceNumber(t *testing.T) {
	volume := filepath.Join(t.TempDir(), "data")
	dir := filepath.Join(volume, "slave")
	table := "2 1 0:50 / " + volume + " rw\n"
	require.NoError(t, os.MkdirAll(dir, 0o711))
	require.Equal(t, shortHash(dir), nameByMounts(dir, table, table), "on a host")
	first := nameByMounts(dir, table, "")

	require.NoError(t, os.Remove(dir))
	require.Equal(t, first, nameByMounts(dir, table, ""), "the same volume, emptied")

	require.NoError(t, os.Rename(volume, volume+".detached"))
	require.NoError(t, os.MkdirAll(dir, 0o711))
	require.NotEqual(t, first, nameByMounts(dir, table, ""), "another volume")
}

func FuzzStorageLocation(f *testing.F) {
	const table = "1 0 8:1 / / rw\n2 1 8:2 /volumes/a /my\\040data rw\n3 1 8:3 / /my rw\n"
	location, mountPoint := storageLocation(table, "/my data/slave")
	require.Equal(f, "8:2 /volumes/a/slave", location)
	require.Equal(f, "/my data", mountPoint)
	f.Add(table)
	f.Fuzz(func(t *testing.T, more string) {
		location, _ := storageLocation(table+more, "/my data/slave")
		require.NotEmpty(t, location)
	})
}
