package unpack

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"github.com/ulikunitz/xz"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func helloTar(t testing.TB) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	require.NoError(t, w.WriteHeader(&tar.Header{Name: "dir/hello", Mode: 0o644, Size: 5}))
	_, err := w.Write([]byte("hello"))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return b.Bytes()
}

func helloXZ(t testing.TB) []byte {
	var b bytes.Buffer
	w, err := xz.WriterConfig{DictCap: 1 << 16}.NewWriter(&b)
	require.NoError(t, err)
	_, err = w.Write(helloTar(t))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return b.Bytes()
}

// unpackHello unpacks an archive of helloTar, and checks the result unless it returns an error.
func unpackHello(t *testing.T, name string, archive []byte) error {
	root, err := os.OpenRoot(t.TempDir())
	require.NoError(t, err)
	defer root.Close()
	require.NoError(t, root.WriteFile(name, archive, 0o600))
	f, err := root.Open(name)
	require.NoError(t, err)
	defer f.Close()
	if filepath.Ext(name) == ".zst" {
		err = TarZstd(t.Context(), root, f, Options{})
	} else {
		err = Archive(t.Context(), root, name, f, Options{})
	}
	if err == nil {
		got, err := root.ReadFile("dir/hello")
		require.NoError(t, err)
		require.Equal(t, "hello", string(got))
	}
	return err
}

func TestArchiveXZ(t *testing.T) {
	good := helloXZ(t)
	require.NoError(t, unpackHello(t, "a.tar.xz", good))
	require.NoError(t, unpackHello(t, "a.txz", good))
	require.Error(t, unpackHello(t, "a.txz", good[:len(good)-20]), "truncated after the last entry")
	require.EqualValues(t, 1<<16, xzDictionary(good))
	good[16] = 36
	require.EqualError(t, unpackHello(t, "a.txz", good), "xz: needs a dictionary of 1024 MiB (allowed: at most 128)")
}

func TestArchiveOfTheXZProgram(t *testing.T) {
	testenv.Programs(t, "xz")
	for _, args := range [][]string{{"-9"}, {"-0", "-T2", "--block-size=600", "--check=sha256"}} {
		cmd := exec.Command("xz", args...)
		cmd.Stdin = bytes.NewReader(helloTar(t))
		out, err := cmd.Output()
		require.NoError(t, err)
		require.NotZero(t, xzDictionary(out), args)
		require.NoError(t, unpackHello(t, "a.tar.xz", out), args)
	}
}

func TestTarZstd(t *testing.T) {
	w, err := zstd.NewWriter(nil, zstd.WithSingleSegment(false), zstd.WithEncoderConcurrency(1))
	require.NoError(t, err)
	good := w.EncodeAll(helloTar(t), nil)
	require.NoError(t, unpackHello(t, "a.zst", good))
	greedy := bytes.Clone(good)
	greedy[5] = 20 << 3 // a window of 1 GiB
	require.ErrorContains(t, unpackHello(t, "a.zst", greedy), "exceed")
	good[len(good)-1] ^= 1
	require.ErrorIs(t, unpackHello(t, "a.zst", good), zstd.ErrCRCMismatch)
}

func FuzzXZDictionary(f *testing.F) {
	f.Add(helloXZ(f))
	f.Fuzz(func(t *testing.T, head []byte) {
		size := xzDictionary(head)
		require.True(t, size == 0 || size >= 4<<10 && size <= 4<<30, size)
	})
}

// The decoder takes the end of its input for the end of the stream where a block or the index begins.
func TestArchiveXZ_Truncated(t *testing.T) {
	good := helloXZ(t)
	for size := range len(good) {
		root, err := os.OpenRoot(t.TempDir())
		require.NoError(t, err)
		require.NoError(t, root.WriteFile("a.txz", good[:size], 0o600))
		f, err := root.Open("a.txz")
		require.NoError(t, err)

		require.Error(t, Archive(t.Context(), root, "a.txz", f, Options{}), "%d of %d bytes", size, len(good))
		require.NoError(t, errors.Join(f.Close(), root.Close()))
	}
}

func TestArchiveXZ_PaddingAndSeveralStreams(t *testing.T) {
	good := helloXZ(t)
	for _, size := range []int{4, 4092, 4096, 10000} {
		padded := slices.Concat(good, make([]byte, size))
		require.NoError(t, unpackHello(t, "a.txz", padded), size)
		require.NoError(t, unpackHello(t, "a.txz", slices.Concat(padded, good)), size)
		require.Error(t, unpackHello(t, "a.txz", slices.Concat(padded, good[:12])), "only the second stream's header")
	}
}
