// Package testenv checks the prerequisites of a test and waits for conditions.
//
// Plain `go test` runs the tests whose result depends neither on the user nor on the machine's load.
// The build tag `integration` adds those that a stall could fail, that take long, or that need root or
// other programs. There a missing prerequisite fails the test, so that CI cannot pass by skipping it.
//
// # Choosing a tier
//
// A test is plain if it has no clock or a virtual one, or if it runs real nodes under one master
// and only waits for conditions. It is an integration test if it:
//
//   - could fail if the machine stalls, through real elections, gossip, leases or short timeouts,
//     and cannot use virtual time;
//   - needs root, or a program other than Go and the base system's, which .ci/install then
//     installs;
//   - builds programs other than meros, tests a benchmark, or takes more than a few seconds;
//   - tests an example of a controller, other than the tutorial's;
//   - is one of a few in a suite that would link a whole node for them.
//
// Even so, the plain tier keeps samples of the main campaigns and of the simulator's planted bugs
// and regressions, the tests that the manual quotes, and a test of each guarantee, including a real
// cluster whose leader is killed. Root may lack the right to mount or unshare, so a plain test
// probes for what it needs; ".ci/container go test ./slave" runs tests with Docker's defaults.
//
// Begin an integration test with [Root], [Programs], [Require] or [Integration]. A test that tries
// more cases under the tag asks [Thorough]. A package that has only integration tests puts the tag
// on every test file, which saves linking it otherwise. .ci/run repeats no other test with the tag,
// except under the race detector.
//
// A single test file inside a package makes Go compile that package twice, so prefer package
// p_test.
//
// # Leaving nothing behind
//
// Give a slave outside the harness a work directory from [WorkDir]: with a long path it keeps its
// sockets in a directory in /tmp that outlives the test. Start the test binary as a child with
// [Child], and call [ExitWithParent] in the child.
package testenv

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/meros-project/meros/internal/testutil/buildtag"
	_ "github.com/meros-project/meros/internal/testutil/lazygc" // for every test that uses this package
)

// Timeout is how long a test waits for something that should happen promptly. It is generous
// because it only matters when the test fails or the machine is overloaded.
const Timeout = 90 * time.Second

const howToInstall = "Run .ci/install as root. It needs micromamba on PATH for the programs in /var/cache/meros."

// Integration skips the test unless it was built with the tag `integration`. It is for a test that
// has no prerequisite, but takes long or races a real timer. Try testing/synctest first.
func Integration(t testing.TB) {
	t.Helper()
	if !buildtag.Integration() {
		t.Skip("integration test: run with -tags integration")
	}
}

// Require marks an integration test and fails it if missing, the result of a prerequisite check,
// is not nil.
func Require(t testing.TB, missing error) {
	t.Helper()
	Integration(t)
	if missing != nil {
		t.Fatalf("missing prerequisite: %v\n%s", missing, howToInstall)
	}
}

// Root marks an integration test that must run as root.
func Root(t testing.TB) {
	t.Helper()
	Integration(t)
	if os.Geteuid() != 0 {
		t.Fatal("missing prerequisite: the test must run as root")
	}
}

// Programs marks an integration test that needs these programs on PATH.
func Programs(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		_, err := exec.LookPath(name)
		Require(t, err)
	}
}

// Eventually polls cond on the calling goroutine until it is true, and fails the test after
// Timeout. The interval grows from 1 ms to 50 ms, so quick conditions cost little time and
// slow ones little CPU.
func Eventually(t testing.TB, what string, cond func() bool) {
	t.Helper()
	deadline := time.Now().Add(Timeout)
	for pause := time.Millisecond; !cond(); pause = min(pause*3/2, 50*time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out after %v waiting for: %s", Timeout, what)
		}
		time.Sleep(pause)
	}
}

// Thorough reports whether a test that runs in both tiers should try more cases. It logs the line
// by which .ci/run selects the tests to repeat with the tag.
func Thorough(t testing.TB) bool {
	if !buildtag.Integration() {
		t.Log("more cases: run with -tags integration")
	}
	return buildtag.Integration()
}
