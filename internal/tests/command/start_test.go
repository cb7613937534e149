package command

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// Every command, supervisor and function call pays for the initialisation of all packages.
func TestStart_InitialisationAllocatesLittle(t *testing.T) {
	t.Parallel()
	cmd := exec.Command(binary, "version")
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := cmd.CombinedOutput()
	require.NoError(t, err)
	total := 0
	for _, m := range regexp.MustCompile(`(?m)^init \S+ .* (\d+) bytes,`).FindAllSubmatch(trace, -1) {
		bytes, err := strconv.Atoi(string(m[1]))
		require.NoError(t, err)
		total += bytes
	}
	require.Positive(t, total)
	require.Less(t, total, 2_100_000, "make the largest of these lazy:\n%s", trace)
}
