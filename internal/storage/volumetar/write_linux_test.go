package volumetar

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

const (
	sampleSize = 8 << 20
	sampleName = "d/é GNU_sparse.name"
)

var sampleAttributes = Attributes{"user.a=b%": "\x00\xff\nbinary!", "user.empty": ""}

// sample returns a sparse file with attributes, its content and its archive.
func sample(t *testing.T) (f *os.File, content []byte, archive *bytes.Buffer) {
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = f.Close() })
	content = make([]byte, sampleSize)
	for _, offset := range []int64{1 << 20, 2 << 20, 6 << 20} {
		content[offset] = 'x'
		_, err := f.WriteAt([]byte("x"), offset)
		require.NoError(t, err)
	}
	require.NoError(t, f.Truncate(sampleSize))
	err = sampleAttributes.Set(f)
	if errors.Is(err, errors.ErrUnsupported) {
		t.Skip("the temporary directory has no extended attributes")
	}
	require.NoError(t, err)
	h := &tar.Header{Name: sampleName, Size: sampleSize, Mode: 0o600}
	require.NoError(t, AddAttributes(h, f, new(Omitted).Add))
	archive = &bytes.Buffer{}
	w := NewWriter(archive)
	_, err = w.Add(h, f)
	require.NoError(t, errors.Join(err, w.Close()))
	return f, content, archive
}

func TestWriter_KeepsHolesAndAttributes(t *testing.T) {
	_, content, archive := sample(t)
	require.Less(t, archive.Len(), 1<<20)
	r := NewReader(archive)
	h, err := r.Next()
	require.NoError(t, err)
	require.Equal(t, sampleName, h.Name)
	require.True(t, Sparse(h, 1<<30))
	require.Equal(t, sampleAttributes, AttributesOf(h, nil))
	got, err := io.ReadAll(r)
	require.NoError(t, err)
	require.True(t, bytes.Equal(content, got))
}

func TestWriter_IsReadByGNUTar(t *testing.T) {
	testenv.Programs(t, "tar")
	_, content, archive := sample(t)
	dir := t.TempDir()
	extract := exec.CommandContext(t.Context(), "tar", "--xattrs", "-xf", "-", "-C", dir)
	extract.Stdin = archive
	out, err := extract.CombinedOutput()
	require.NoError(t, err, string(out))
	f, err := os.Open(filepath.Join(dir, sampleName))
	require.NoError(t, err)
	defer f.Close()
	got, err := io.ReadAll(f)
	require.NoError(t, err)
	require.True(t, bytes.Equal(content, got))
	h := &tar.Header{}
	require.NoError(t, AddAttributes(h, f, new(Omitted).Add))
	require.Equal(t, sampleAttributes, AttributesOf(h, nil))
}

func TestDataExtents_FillTheSmallestHoles(t *testing.T) {
	f, _, _ := sample(t)
	all := dataExtents(f, sampleSize, 3)
	require.Len(t, all, 3)
	require.Equal(t, []extent{{all[0].start, all[1].end}, all[2]}, dataExtents(f, sampleSize, 2))
}
