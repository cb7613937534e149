//go:build unix

package supervisor

import (
	"testing"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/isolation/process"
)

func TestRunner_Conformance(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	isolationtest.TestRunner(t, func(dir string) isolation.Runner { return New(Config{Dir: dir, Isolation: chainOf(process.Config{})}) }, nil)
}
