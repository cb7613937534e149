package scenario

import (
	"path/filepath"
	"strings"
	"testing"
)

// Each runs play in a subtest for each file testdata/NAME.txt, which is called NAME, and fails if there is none. Folders are left alone:
// rapid and the fuzzer keep their counterexamples in them, and those are no scenarios.
func Each(t *testing.T, play func(t *testing.T, path string)) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join("testdata", "*.txt"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no scenario in testdata/*.txt (error: %v)", err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) { play(t, path) })
	}
}
