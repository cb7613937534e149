//go:build integration

package slurm

import (
	"os"
	"testing"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestMain(m *testing.M) {
	testenv.SetParallel(16)
	os.Exit(m.Run())
}
