package archtest

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A property test with a random seed can fail a change for a fault that the change did not cause.
func TestPropertyTestsHaveFixedSeeds(t *testing.T) {
	random, fixed := map[string]bool{}, map[string]bool{}
	require.NoError(t, filepath.WalkDir("../../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		dir := filepath.Dir(path)
		if strings.Contains(string(source), "\t\"pgregory.net/rapid\"\n") {
			random[dir] = true
		}
		fixed[dir] = fixed[dir] || strings.Contains(string(source), "/testutil/fixedseed\"\n")
		return err
	}))
	require.NotEmpty(t, random)
	for dir := range random {
		if !fixed[dir] {
			t.Errorf("%s has property tests and does not import internal/testutil/fixedseed", dir)
		}
	}
}
