package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

type verdict string

const (
	failed    verdict = "caught"
	timedOut  verdict = "timeout" // counts as caught
	missed    verdict = "MISSED"
	uncovered verdict = "UNCOVERED"
	invalid   verdict = "invalid" // does not compile, and does not count
)

// unoptimized compiles the mutated package sooner, and leaves its imports in the cache.
const unoptimized = "-gcflags=-N -l -dwarf=false"

// A baseline describes a package's tests without a mutant.
type baseline struct {
	took     time.Duration
	coverage string // the profile; empty if the package has no tests
}

// A runner builds and tests mutants in a temporary directory.
type runner struct {
	dir       string
	baselines map[*goPackage]baseline
}

func (r runner) path(name string) string { return filepath.Join(r.dir, name) }

func (r runner) try(ctx context.Context, m mutant) (verdict, error) {
	base, err := r.baseline(ctx, m.pkg)
	if err != nil {
		return "", err
	}
	overlay, err := r.writeOverlay(m)
	if err != nil {
		return "", err
	}

	if !base.reaches(m.start) {
		if _, err := output(ctx, "go", "build", unoptimized, overlay, "-o", os.DevNull, m.pkg.Dir); err != nil {
			return invalid, nil
		}
		return uncovered, nil
	}
	if err := r.buildTests(ctx, m.pkg, overlay); err != nil {
		return invalid, nil
	}

	ctx, cancel := context.WithTimeout(ctx, 4*base.took+10*time.Second)
	defer cancel()
	switch err := r.runTests(ctx, m.pkg); {
	case err == nil:
		return missed, nil
	case ctx.Err() != nil:
		return timedOut, nil
	default:
		return failed, nil
	}
}

func (r runner) baseline(ctx context.Context, pkg *goPackage) (baseline, error) {
	if base, ok := r.baselines[pkg]; ok {
		return base, nil
	}
	os.Remove(r.path("tests"))
	if err := r.buildTests(ctx, pkg, "-cover"); err != nil {
		return baseline{}, err
	}
	if _, err := os.Stat(r.path("tests")); err != nil {
		r.baselines[pkg] = baseline{}
		return baseline{}, nil
	}

	start := time.Now()
	if err := r.runTests(ctx, pkg, "-test.timeout=10m", "-test.coverprofile="+r.path("coverage")); err != nil {
		return baseline{}, fmt.Errorf("the tests of %s fail without a mutant: %w", pkg.ImportPath, err)
	}
	profile, err := os.ReadFile(r.path("coverage"))
	r.baselines[pkg] = baseline{time.Since(start), string(profile)}
	return r.baselines[pkg], err
}

// reaches reports whether the tests may run the code at p. Some code, such as the expression of a
// case, is in no block of the profile.
func (b baseline) reaches(p token.Position) bool {
	for line := range strings.Lines(b.coverage) {
		file, block, _ := strings.Cut(line, ":")
		if filepath.Base(file) != filepath.Base(p.Filename) {
			continue
		}
		var from, to token.Position
		var statements, runs int
		fmt.Sscanf(block, "%d.%d,%d.%d %d %d", &from.Line, &from.Column, &to.Line, &to.Column, &statements, &runs)
		if !before(p, from) && before(p, to) {
			return runs > 0
		}
	}
	return b.coverage != ""
}

func before(a, b token.Position) bool {
	return a.Line < b.Line || a.Line == b.Line && a.Column < b.Column
}

// writeOverlay returns the flag that makes the go command read the mutant instead of its file.
func (r runner) writeOverlay(m mutant) (string, error) {
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{m.start.Filename: r.path("mutant.go")}})
	return "-overlay=" + r.path("overlay.json"), errors.Join(err,
		os.WriteFile(r.path("mutant.go"), m.apply(), 0o600),
		os.WriteFile(r.path("overlay.json"), overlay, 0o600))
}

func (r runner) buildTests(ctx context.Context, pkg *goPackage, flag string) error {
	_, err := output(ctx, "go", "test", "-c", "-vet=off", unoptimized, flag, "-o", r.path("tests"), pkg.Dir)
	return err
}

// runTests runs the built tests in a sandbox, because a mutant may delete or signal the wrong
// thing. They have no privilege, no network but loopback and 4 GiB of memory, and can write only to
// their own /tmp and to r.dir. Their PID namespace ends with bwrap, so no process outlives them.
func (r runner) runTests(ctx context.Context, pkg *goPackage, flags ...string) error {
	args := []string{
		"--unshare-all", "--unshare-user", "--uid", "65534", "--gid", "65534", "--cap-drop", "ALL",
		"--die-with-parent", "--new-session",
		"--ro-bind", "/", "/", "--dev", "/dev", "--proc", "/proc", "--remount-ro", "/proc", "--tmpfs", "/run",
		"--size", fmt.Sprint(2 << 30), "--tmpfs", "/tmp", "--setenv", "TMPDIR", "/tmp",
		"--ro-bind", pkg.Module.Dir, pkg.Module.Dir, "--bind", r.dir, r.dir, "--chdir", pkg.Dir,
		"prlimit", fmt.Sprint("--data=", int64(4<<30)), "--core=0", r.path("tests"), "-test.failfast",
	}
	_, err := output(ctx, "bwrap", append(args, flags...)...)
	return err
}

// output runs a program and returns its standard output. An error quotes all that it printed.
func output(ctx context.Context, program string, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, program, args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return "", fmt.Errorf("%s: %w\n%s%s", program, err, out, exit.Stderr)
	}
	return string(out), err
}
