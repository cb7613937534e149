package filestore

import (
	"bytes"
	"io"
	"os"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestDir_PutIsWholeOrNothing(t *testing.T) {
	d, data := Dir(t.TempDir()), bytes.Repeat([]byte("0123456"), 2*syncEvery/7+1)
	broken := io.MultiReader(bytes.NewReader(data), iotest.ErrReader(io.ErrUnexpectedEOF))
	require.ErrorIs(t, d.Put(t.Context(), "f", int64(len(data))+1, broken), io.ErrUnexpectedEOF)
	left, err := os.ReadDir(string(d))
	require.NoError(t, err)
	require.Empty(t, left)

	require.NoError(t, d.Put(t.Context(), "f", int64(len(data)), bytes.NewReader(data)))
	stored, err := os.ReadFile(d.path("f"))
	require.NoError(t, err)
	require.True(t, bytes.Equal(data, stored))
}
