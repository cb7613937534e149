package testenv

import (
	"context"
	"fmt"
	"os"
	"os/exec"
)

// BuildMeros puts the meros command at path. If $TEST_MEROS names a build of it, as in .ci/run,
// that is copied instead, which saves linking it for each suite.
func BuildMeros(ctx context.Context, path string) error {
	cmd := exec.CommandContext(ctx, "go", "build", "-ldflags=-w", "-o", path, "github.com/meros-project/meros/cmd/meros")
	if built := os.Getenv("TEST_MEROS"); built != "" {
		// In a child: a fork while this process had the copy open would make running it fail.
		cmd = exec.CommandContext(ctx, "cp", built, path)
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return nil
}
