//go:build unix

package pki_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/offer/access/pki"
)

func TestOpen_TightensModes(t *testing.T) {
	dir := t.TempDir()
	_, err := pki.Init(pki.InitConfig{Dir: dir, Address: "127.0.0.1:1"})
	require.NoError(t, err)
	key := filepath.Join(dir, ca.IdentityFile)
	require.NoError(t, os.Chmod(key, 0o660))
	mode := func() fs.FileMode {
		info, err := os.Stat(key)
		require.NoError(t, err)
		return info.Mode()
	}

	_, err = ca.Open(dir, nil)
	require.NoError(t, err)
	require.EqualValues(t, 0o660, mode(), "a reader such as meros doctor changes nothing")

	_, err = pki.Open(t.Context(), pki.Config{Dir: dir})
	require.NoError(t, err)
	require.EqualValues(t, 0o600, mode())
}
