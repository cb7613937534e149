//go:build integration

package deploys

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A function's service and the list of schedules follow the binary through deploys and a rollback.
func TestDeploys_ServicesAndSchedulesFollowTheBinary(t *testing.T) {
	s := newSite(t)
	for _, build := range []string{"v1", "v2"} {
		s.run(moduleRoot, "go", "build", "-o", filepath.Join(s.Dir, build),
			fmt.Sprintf("-ldflags=-w -X main.build=%s -X main.ledger=%s", build, s.ledgerDir()), "./internal/tests/deploys/follower")
	}
	count := func(pattern string) int {
		names, err := filepath.Glob(filepath.Join(s.ledgerDir(), pattern))
		require.NoError(t, err)
		return len(names)
	}

	node := &s.replicas[0]
	for _, step := range []struct {
		build string
		warm  bool
	}{{"v1", false}, {"v2", false}, {"v1", true}, {"v2", true}} {
		cmd := exec.Command(filepath.Join(s.Dir, step.build), "-dir", node.dir, "-self", node.address, fmt.Sprint("-warm=", step.warm))
		cmd.Env = append(os.Environ(), testenv.ParentEnv())
		process := s.MustStart(t, "follower", harness.Local, cmd)

		testenv.Eventually(t, fmt.Sprint("only the copies of ", step, " run"), func() bool {
			return count("copy-"+step.build+"-*") == 2 && count("copy-*") == 2
		})
		own := "schedule-" + step.build + "-under-" + step.build
		testenv.Eventually(t, "its schedule is stored", func() bool { return count(own) == 1 })

		require.NoError(t, process.Signal(syscall.SIGTERM))
		require.NoError(t, process.AwaitExit(testenv.Timeout))
		require.Equal(t, 1, count("schedule-*"), "the other build's schedule is gone")
		require.NoError(t, os.Remove(filepath.Join(s.ledgerDir(), own)))
		require.Equal(t, 2, count("copy-*"), "the copies outlive their slave")
	}
}
