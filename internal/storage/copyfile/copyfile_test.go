package copyfile

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func encoded(t testing.TB, size int64) (c Copy, content, file []byte) {
	c, err := New(3, 7, "space/a b", size)
	require.NoError(t, err)
	content = make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	var out bytes.Buffer
	require.NoError(t, Write(&out, c, 0, bytes.NewReader(content)))
	require.EqualValues(t, c.StoredSize(), out.Len())
	return c, content, out.Bytes()
}

func read(c Copy, file []byte, offset, end int64) ([]byte, error) {
	r := NewReader(c, bytes.NewReader(file[min(c.Position(offset), int64(len(file))):]), offset, end)
	defer r.Release()
	return io.ReadAll(r)
}

func TestReader_ReturnsEveryRange(t *testing.T) {
	edges := []int64{0, 1, BlockBytes - 1, BlockBytes, BlockBytes + 1, 16 * BlockBytes, 16*BlockBytes + 1, 33*BlockBytes + 5}
	for i, size := range edges {
		c, content, file := encoded(t, size)
		for j, offset := range edges[:i+1] {
			for _, end := range edges[j : i+1] {
				got, err := read(c, file, offset, end)
				require.NoError(t, err)
				require.True(t, bytes.Equal(content[offset:end], got), "%d to %d of %d", offset, end, size)
			}
		}
	}
}

func TestReader_StopsBeforeDamage(t *testing.T) {
	c, content, file := encoded(t, 3*BlockBytes+9)
	_, _, other := encoded(t, c.Size)
	flipped := bytes.Clone(file)
	flipped[2*storedBlock+5] ^= 1
	for name, tc := range map[string]struct {
		file   []byte
		intact int
		err    error
	}{
		"a flipped bit":        {flipped, 2 * BlockBytes, ErrDamaged},
		"a misplaced block":    {append(bytes.Clone(file[:storedBlock]), file...), BlockBytes, ErrDamaged},
		"another copy":         {other, 0, ErrDamaged},
		"cut within a block":   {file[:storedBlock+7], BlockBytes, io.ErrUnexpectedEOF},
		"cut after a block":    {file[:storedBlock], BlockBytes, io.ErrUnexpectedEOF},
		"cut to nothing":       {nil, 0, io.ErrUnexpectedEOF},
		"zeros, after a crash": {make([]byte, len(file)), 0, ErrDamaged},
	} {
		got, err := read(c, tc.file, 0, c.Size)
		require.ErrorIs(t, err, tc.err, name)
		require.True(t, bytes.Equal(content[:tc.intact], got), name)
	}
}

func TestWrite_RefusesOtherContent(t *testing.T) {
	c, late := Copy{Size: 4}, errors.New("wrong digest")
	require.ErrorIs(t, Write(io.Discard, c, 0, strings.NewReader("")), io.ErrUnexpectedEOF)
	require.ErrorIs(t, Write(io.Discard, c, 0, strings.NewReader("abc")), io.ErrUnexpectedEOF)
	require.ErrorContains(t, Write(io.Discard, c, 0, strings.NewReader("abcde")), "more than 4 bytes")
	require.ErrorIs(t, Write(io.Discard, c, 0, io.MultiReader(strings.NewReader("abcd"), iotest.ErrReader(late))), late)
}

// The fixture was written by the first release with copies, and must never change.
func TestStoredFormat(t *testing.T) {
	const name = "0000000000000002000000000000000a-c0ffee00-16390.0123456789abcdef%2Fpacks%2FA.pack"
	file, err := os.ReadFile("testdata/first.copy")
	require.NoError(t, err)
	c, ok := ParseFileName(name)
	require.True(t, ok)
	require.Equal(t, Copy{Key: "0123456789abcdef/packs/A.pack", Name: Order(2, 10) + "-c0ffee00-16390", Size: 16390}, c)

	content, err := read(c, file, 0, c.Size)
	require.NoError(t, err)
	require.Equal(t, strings.Repeat("0123456789", 1639), string(content))
}

func FuzzParseFileName(f *testing.F) {
	c, _, _ := encoded(f, 1)
	f.Add(c.FileName())
	f.Add(c.Name + "./../x")
	f.Fuzz(func(t *testing.T, file string) {
		if c, ok := ParseFileName(file); ok {
			require.Equal(t, file, c.FileName())
			require.NotContains(t, file, "/")
			require.NotContains(t, file, `\`)
			require.GreaterOrEqual(t, c.StoredSize(), c.Size)
		}
	})
}

func FuzzReader(f *testing.F) {
	c, content, file := encoded(f, BlockBytes+100)
	f.Add(uint16(0), uint16(5), []byte{1})
	f.Fuzz(func(t *testing.T, from, at uint16, damage []byte) {
		damaged, offset := bytes.Clone(file), int64(from)%c.Size
		copy(damaged[int(at)%len(file):], damage)
		got, _ := read(c, damaged, offset, c.Size)
		require.True(t, bytes.HasPrefix(content[offset:], got))
	})
}
