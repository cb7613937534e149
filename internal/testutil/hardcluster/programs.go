//go:build linux

package hardcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"

	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// lastRelease is the commit that one slave runs.
const lastRelease = "04bd9242"

// The names of the programs in DIR/bin.
const (
	current  = "current"
	released = "released"
	product  = "product"
)

func (c *Cluster) buildPrograms(ctx context.Context, cfg Config) error {
	if err := makeDir(c.path("bin")); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	var building sync.WaitGroup
	var errs [3]error
	provide := func(err *error, name, built string, build func(context.Context, string) error) {
		path := c.path("bin", name)
		building.Go(func() {
			if built != "" {
				*err = install(built, path)
			} else if *err = build(ctx, path); *err == nil {
				*err = os.Chmod(path, 0o755)
			}
		})
	}
	provide(&errs[0], current, cfg.Meros, testenv.BuildMeros)
	if !cfg.Embedded || cfg.Released != "" {
		provide(&errs[1], released, cfg.Released, buildRelease)
	}
	if cfg.Embedded {
		provide(&errs[2], product, cfg.Product, buildProduct)
	}
	building.Wait()
	return errors.Join(append(errs[:], install(self, c.path(clientName)))...)
}

// install copies a program to where tasks may run it. It does so in a child: a fork while this
// process had the copy open would make running it fail.
func install(from, to string) error { return netns.Tool("", "install", "-m", "755", "--", from, to) }

// buildRelease has the flags of internal/tests/command/upgrade_test.go, to share its build cache.
func buildRelease(ctx context.Context, path string) error {
	const script = `source=$1.source && mkdir "$source" &&
		git -C "$(git rev-parse --show-toplevel)" archive "$0" | tar -x -C "$source" &&
		go build -C "$source" -trimpath -gcflags=all=-dwarf=false -ldflags=-w -o "$1" ./cmd/meros && rm -r "$source"`
	return build(exec.CommandContext(ctx, "sh", "-c", script, lastRelease, path), "release "+lastRelease)
}

func buildProduct(ctx context.Context, path string) error {
	const source = "github.com/meros-project/meros/internal/tests/multihost/product"
	return build(exec.CommandContext(ctx, "go", "build", "-ldflags=-w", "-o", path, source), source)
}

func build(cmd *exec.Cmd, what string) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", what, err, out)
	}
	return nil
}
