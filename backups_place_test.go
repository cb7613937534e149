package meros

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/filestore"
)

func TestBackups_PlaceIsHiddenFromTasks(t *testing.T) {
	place := t.TempDir()
	c := Config{Dir: t.TempDir(), Backups: master.Backups{Place: filestore.Dir(place + "/")}}.withDefaults()
	require.Contains(t, c.slave(c.Dir, "127.0.0.1:5050").Namespace.Hidden, place)
}

func TestRestoreKeyFile_KeyIsNeverQuoted(t *testing.T) {
	key, err := backup.NewKey()
	require.NoError(t, err)
	_, unread := backup.ReadKey(string(key.Text()))
	for _, err := range []error{unread, Config{RestoreKeyFile: string(key.Text())}.Validate()} {
		require.ErrorContains(t, err, "the key itself")
		require.NotContains(t, err.Error(), "AGE-SECRET-KEY")
	}
}
