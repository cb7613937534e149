// Package demotest has what the tests of the controller examples share.
package demotest

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/meros-project/meros/framework/controller/controllertest"
	"github.com/meros-project/meros/framework/frameworktest"
)

var (
	seed  = flag.Uint64("seed", 1, "the first seed")
	seeds = flag.Int("seeds", 5, "how many seeds to try")
)

// Config has the seeds of the flags. .ci/soak tries 200.
func Config() controllertest.Config {
	return controllertest.Config{Cluster: frameworktest.Config{Seed: *seed, Seeds: *seeds}}
}

// MaxLines fails the test if a kind's file is longer than its page says.
func MaxLines(t testing.TB, file string, limit int) {
	text, err := os.ReadFile(file)
	if n := strings.Count(string(text), "\n"); err != nil || n > limit {
		t.Fatalf("%s: has %d lines (allowed: %d): %v", file, n, limit, err)
	}
}
