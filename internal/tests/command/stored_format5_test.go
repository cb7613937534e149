package command

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"
)

const packedWords = "un deux trois quatre cinq six sept huit neuf dix"

// writeFormat5 adds a held job whose small inputs are uploaded together, and so share a pack.
// Replicas, a controller's values and clean-ups are in the fixture of the root package.
func (c *storedCluster) writeFormat5() {
	dir := filepath.Join(c.t.TempDir(), "words")
	require.NoError(c.t, os.Mkdir(dir, 0o755))
	for i, word := range strings.SplitAfter(packedWords, " ") {
		require.NoError(c.t, os.WriteFile(filepath.Join(dir, strconv.Itoa(i)), []byte(word), 0o644))
	}
	c.operate("submit", "--id", "packed", "--hold", "--cpus", "0.1", "--mem", "32", "--in", dir, "--", "sh", "-c", "cat words/*")
	c.requirePack()
}

func (c *storedCluster) checkFormat5() {
	c.requirePack()
	c.output("", "batch", "release", "packed")
	c.output(packedWords, "logs", "packed")
}

func (c *storedCluster) requirePack() {
	require.NotEmpty(c.t, shell(c.t, "find '"+c.dir+"' -name '*.pack'"))
}
