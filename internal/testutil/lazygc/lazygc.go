//go:build !integration

package lazygc

import (
	"os"
	"runtime/debug"
	"slices"
	"strings"
)

func init() {
	startedByGoTest := hasFlag("-test.paniconexit0")
	if startedByGoTest && !hasFlag("-test.bench=") && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}

// hasFlag reads the command line itself, because flags are parsed only after init.
func hasFlag(prefix string) bool {
	return slices.ContainsFunc(os.Args, func(arg string) bool { return strings.HasPrefix(arg, prefix) })
}
