package files_test

import (
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/files"
)

var samplePaths = []string{"0.txt", "res/0.txt", "res/a/1.txt", "res/a/a/2.txt", "res/a/a/3.bin"}

func sampleRoot(t testing.TB) *os.Root {
	root, err := os.OpenRoot(t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, root.Close()) })
	for _, name := range samplePaths {
		require.NoError(t, root.MkdirAll(path.Dir(name), 0o700))
		require.NoError(t, root.WriteFile(name, []byte(name), 0o600))
	}
	return root
}

func skipNone(string) bool { return false }

func TestGlob(t *testing.T) {
	root := sampleRoot(t)
	require.NoError(t, root.Symlink("..", "res/a/up"))
	require.NoError(t, root.Symlink(filepath.Join(root.Name(), "res/a"), "latest"))
	s := files.Selection{Aliases: []string{root.Name()}}
	for text, want := range map[string]string{
		"res/**/*.txt":   "res/0.txt res/a/1.txt res/a/a/2.txt",
		"**/a/**/*.bin":  "res/a/a/3.bin",
		"res/**":         "res/0.txt res/a",
		"**.txt":         "0.txt",
		"latest/**/2.*":  "latest/a/2.txt",
		"0.txt/**/*.txt": "",
	} {
		p, err := files.ParsePattern(text)
		require.NoError(t, err)
		found, err := s.Glob(root, ".", p, skipNone)
		require.NoError(t, err)
		require.ElementsMatch(t, strings.Fields(want), found, text)
	}
}

// FuzzPattern checks that searching and matching agree.
func FuzzPattern(f *testing.F) {
	for _, text := range []string{"**/*.txt", "res/**/**/a/*", "*/[0-9].t?t", "../*", "["} {
		f.Add(text)
	}
	root := sampleRoot(f)
	f.Fuzz(func(t *testing.T, text string) {
		p, err := files.ParsePattern(text)
		if err != nil {
			return
		}
		found, err := new(files.Selection).Glob(root, ".", p, skipNone)
		require.NoError(t, err)
		for _, name := range samplePaths {
			require.Equal(t, p.Match(name), slices.Contains(found, name), name)
		}
	})
}

func TestSelection_FollowsOnlyLinksThatStayInside(t *testing.T) {
	root, other := sampleRoot(t), sampleRoot(t)
	for target, inside := range map[string]bool{
		root.Name() + "/res/a/../0.txt": true,
		root.Name() + "/res":            true,
		root.Name() + "/link":           false,
		root.Name() + "res":             false,
		other.Name() + "/0.txt":         false,
		root.Name() + "/../" + filepath.Base(other.Name()) + "/0.txt": false,
	} {
		require.NoError(t, root.Symlink(target, "link"))
		s := files.Selection{Aliases: []string{root.Name()}}
		require.Equal(t, inside, s.Add(root, "link", "link") == nil, target)
		require.NoError(t, root.Remove("link"))
	}
}

// Two links to their own directory double the paths with each element of a pattern.
func TestSelection_EndsWithItsContext(t *testing.T) {
	root := sampleRoot(t)
	for _, name := range []string{"a", "b"} {
		if err := root.Symlink(".", name); err != nil {
			t.Skip("no symbolic links:", err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s, looked := files.Selection{Context: ctx}, 0
	_, err := s.Glob(root, ".", slices.Repeat(files.Pattern{"*"}, 30), func(string) bool {
		looked++
		if looked == 100 {
			cancel()
		}
		require.LessOrEqual(t, looked, 100)
		return false
	})
	require.ErrorIs(t, err, context.Canceled)
	require.ErrorIs(t, s.Add(root, "res", "res"), context.Canceled)
}

// The links are removed once the search has been through each, so it must not ask for them again.
func TestSelection_ReadsLoopingLinksOnce(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	require.NoError(t, err)
	defer root.Close()
	require.NoError(t, root.WriteFile("x", nil, 0o600))
	for _, name := range []string{"a", "b"} {
		if err := root.Symlink(".", name); err != nil {
			t.Skip("no symbolic links:", err)
		}
	}
	const depth = 10
	found, err := new(files.Selection).Glob(root, ".", append(slices.Repeat(files.Pattern{"*"}, depth), "x"), func(name string) bool {
		if name == "a/b" {
			require.NoError(t, errors.Join(root.Remove("a"), root.Remove("b")))
		}
		return name == "b"
	})
	require.NoError(t, err)
	require.Len(t, found, 1<<(depth-1), "all paths that begin with a")
}
