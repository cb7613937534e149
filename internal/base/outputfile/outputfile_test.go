//go:build unix

package outputfile

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/jobvars"
)

// attempt writes text to a file as a repeated job does. The file stays open.
func attempt(t *testing.T, name, text string) *os.File {
	file, err := Open(name, jobvars.Replace)
	require.NoError(t, err)
	t.Cleanup(func() { _ = file.Close() })
	_, err = file.WriteString(text)
	require.NoError(t, err)
	return file
}

func filesIn(t *testing.T, dir string) map[string]string {
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	files := map[string]string{}
	for _, e := range entries {
		text, _ := os.ReadFile(dir + "/" + e.Name())
		files[e.Name()] = string(text)
	}
	return files
}

func TestOpen_KeepsEachEarlierAttempt(t *testing.T) {
	t.Chdir(t.TempDir())
	cutOff := attempt(t, "out", "")
	require.NoError(t, os.Chmod("out", 0o660))
	attempt(t, "out", "two")
	attempt(t, "out", "three")
	_, err := cutOff.WriteString("one")
	require.NoError(t, err)

	require.Equal(t, map[string]string{"out": "three", ".out.1": "one", ".out.2": "two"}, filesIn(t, "."))
	info, err := os.Stat("out")
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o660), info.Mode())
}

func TestOpen_RenamesNoLink(t *testing.T) {
	for name, link := range map[string]func(string, string) error{"Symbolic": os.Symlink, "Hard": os.Link} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			attempt(t, "target", "one")
			require.NoError(t, link("target", "out"))
			attempt(t, "out", "two")
			require.Equal(t, map[string]string{"target": "two", "out": "two", ".out.1": "one"}, filesIn(t, "."))
		})
	}
}

func TestOpen_TakesTheLongestName(t *testing.T) {
	t.Chdir(t.TempDir())
	name := strings.Repeat("n", 255)
	attempt(t, name, "one")
	attempt(t, name, "two")
	require.Equal(t, map[string]string{name: "two", "." + name[:maxStem] + ".1": "one"}, filesIn(t, "."))
}
