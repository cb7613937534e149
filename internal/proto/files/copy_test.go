package files

import (
	"bytes"
	"crypto/rand"
	"io"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestCopy(t *testing.T) {
	data := make([]byte, 3<<20+1)
	_, _ = rand.Read(data)
	for want, r := range map[error]io.Reader{nil: iotest.DataErrReader(bytes.NewReader(data)),
		ErrDigest: io.MultiReader(bytes.NewReader(data), iotest.ErrReader(ErrDigest))} {
		var out bytes.Buffer
		n, err := Copy(&out, r)
		require.Equal(t, want, err)
		require.EqualValues(t, len(data), n)
		require.True(t, bytes.Equal(data, out.Bytes()))
	}
	closed, w := io.Pipe()
	require.NoError(t, closed.Close())
	_, err := Copy(w, rand.Reader)
	require.ErrorIs(t, err, io.ErrClosedPipe)
}
