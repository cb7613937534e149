// Package lazygc makes the plain tests that import it collect garbage less often. Their heaps are
// small and short-lived, so that at Go's default collecting takes up to a third of their time.
// Packages testenv and fixedseed import it.
//
// It changes nothing if GOGC is set, nor in integration tests, benchmarks or a test's child processes,
// whose memory may be measured or limited.
package lazygc

import (
	"os"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/testutil/buildtag"
)

func init() {
	startedByGoTest := hasFlag("-test.paniconexit0")
	measured := hasFlag("-test.bench=") || buildtag.Integration()
	if startedByGoTest && !measured && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}

// hasFlag reads the command line itself, because flags are parsed only after init.
func hasFlag(prefix string) bool {
	return slices.ContainsFunc(os.Args, func(arg string) bool { return strings.HasPrefix(arg, prefix) })
}
