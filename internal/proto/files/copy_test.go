package files_test

import (
	"bytes"
	"crypto/rand"
	"io"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/files"
)

func TestCopy(t *testing.T) {
	data := make([]byte, 3<<20+1)
	_, _ = rand.Read(data)
	for want, r := range map[error]io.Reader{nil: iotest.DataErrReader(bytes.NewReader(data)),
		files.ErrDigest: io.MultiReader(bytes.NewReader(data), iotest.ErrReader(files.ErrDigest))} {
		var out bytes.Buffer
		n, err := files.Copy(&out, r)
		require.Equal(t, want, err)
		require.EqualValues(t, len(data), n)
		require.True(t, bytes.Equal(data, out.Bytes()))
	}
	closed, w := io.Pipe()
	require.NoError(t, closed.Close())
	_, err := files.Copy(w, rand.Reader)
	require.ErrorIs(t, err, io.ErrClosedPipe)
}
