// Package damage tests that stored data survives damage unchanged or is refused, and keeps fixtures
// of data directories.
package damage

import (
	"archive/zip"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/storage/integrity"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

var (
	seed   = flag.Uint64("damage.seed", 1, "seed of the offsets at which files are damaged")
	update = flag.Bool("damage.write-fixtures", false, "write the fixtures that do not exist yet")
)

// Sweep flips single bits in, zeroes sectors of and truncates each file below dir, one change at a
// time and in a copy. After each change, load must return the state that it returns for the intact
// directory, or an error that wraps integrity.ErrDamaged and names the file or, below a
// subdirectory, that subdirectory. Each file must be refused at least once. LOCK is left out.
func Sweep(t *testing.T, dir string, load func(t *testing.T, dir string) (state string, err error)) {
	want, err := load(t, Copy(t, dir))
	require.NoError(t, err)
	require.NotEmpty(t, want)
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || name == "LOCK" {
			return err
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sweepFile(t, dir, name, want, load)
		})
		return nil
	}))
}

func sweepFile(t *testing.T, dir, name, want string, load func(*testing.T, string) (string, error)) {
	intact, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	named := name
	if sub := filepath.Dir(name); sub != "." {
		named = sub
	}
	refused := 0
	try := func(what string, content []byte) {
		damaged := Copy(t, dir)
		defer os.RemoveAll(damaged)
		require.NoError(t, os.WriteFile(filepath.Join(damaged, name), content, 0o600))
		got, err := load(t, damaged)
		switch {
		case err == nil:
			require.Equal(t, want, got, "%s: the state changed silently", what)
		case errors.Is(err, integrity.ErrDamaged) && strings.Contains(err.Error(), named):
			refused++
		default:
			t.Fatalf("%s: the error does not report %s as damaged: %v", what, name, err)
		}
	}
	r := rand.New(rand.NewPCG(*seed, uint64(len(name))))
	flips := 12
	if testenv.Thorough(t) {
		flips = 90
	}
	offsets := Used(intact)
	for i := range flips {
		at, bit := offsets[r.IntN(len(offsets))], r.IntN(8)
		content := bytes.Clone(intact)
		content[at] ^= 1 << bit
		try(fmt.Sprintf("bit %d flipped at offset %d", bit, at), content)
		if i%6 == 0 {
			try(fmt.Sprintf("cut at offset %d", at), intact[:at])
		}
		// The last sector in use is spared: losing it entirely looks like a write that never happened.
		if sector := at &^ 511; i%6 == 1 && sector+512 <= offsets[len(offsets)-1] {
			clear(content[sector : sector+512])
			try(fmt.Sprintf("sector zeroed at offset %d", sector), content)
		}
	}
	for _, size := range []int{0, len(intact) / 2, len(intact) - 1} {
		try(fmt.Sprintf("cut at offset %d", size), intact[:size])
	}
	require.Positive(t, refused, "no damage was detected")
}

// Used returns the offsets within 8 bytes of a byte that is not zero. Most of a preallocated file is
// zeros that nothing reads.
func Used(content []byte) (offsets []int) {
	next := 0
	for at, b := range content {
		if b != 0 {
			for next = max(next, at-8); next < min(len(content), at+9); next++ {
				offsets = append(offsets, next)
			}
		}
	}
	return slices.Clip(offsets)
}

// Copy returns a temporary copy of dir.
func Copy(t testing.TB, dir string) string {
	to := t.TempDir()
	require.NoError(t, os.CopyFS(to, os.DirFS(dir)))
	return to
}

// Fixture unpacks the zip file at path into a temporary directory. With -damage.write-fixtures, a
// missing file is first made from the directory that write returns. An existing one is never
// replaced: it stands for data that users have.
func Fixture(t *testing.T, path string, write func(t *testing.T) (dir string)) string {
	if _, err := os.Stat(path); *update && errors.Is(err, fs.ErrNotExist) {
		var b bytes.Buffer
		w := zip.NewWriter(&b)
		require.NoError(t, w.AddFS(os.DirFS(write(t))))
		require.NoError(t, w.Close())
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, b.Bytes(), 0o644))
	}
	r, err := zip.OpenReader(path)
	require.NoError(t, err)
	defer r.Close()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, r))
	return dir
}
