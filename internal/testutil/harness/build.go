package harness

import (
	"context"
	"os"
	"os/exec"
	"strings"
)

// inModule begins a script that runs in the root module, also when the test is in another one.
const inModule = `cd "$(go list -m -f '{{.Dir}}' github.com/meros-project/meros)" && `

// Build builds a package, such as ./examples/shop, to an absolute path.
func Build(ctx context.Context, path, pkg string, ldflags ...string) error {
	return shell(ctx, inModule+`exec go build -ldflags="-w $3" -o "$1" "$2"`, path, pkg, strings.Join(ldflags, " "))
}

// BuildMeros puts the meros command at path. If $TEST_MEROS names a build of it, as in .ci/run,
// that is copied instead, which saves linking it for each suite.
func BuildMeros(ctx context.Context, path string) error {
	if built := os.Getenv("TEST_MEROS"); built != "" {
		return Install(built, path)
	}
	return Build(ctx, path, "./cmd/meros")
}

// LastRelease is the commit from which a rolling upgrade must work. .ci/run names it too.
const LastRelease = "096da2fe4"

// BuildRelease puts the meros command of a commit at path. Its flags are fixed, to share the build cache.
func BuildRelease(ctx context.Context, path, commit string) error {
	const script = `tree=$1.source && mkdir "$tree" && git archive "$2" | tar -x -C "$tree" &&
		GOFLAGS= go build -C "$tree" -trimpath -gcflags=all=-dwarf=false -ldflags=-w -o "$1" ./cmd/meros && rm -r "$tree"`
	return shell(ctx, inModule+script, path, commit)
}

// Install copies a program to where tasks may run it. It does so in a child: a fork while this
// process had the copy open would make running it fail.
func Install(from, to string) error {
	return shell(context.Background(), `install -m 755 -- "$1" "$2"`, from, to)
}

func shell(ctx context.Context, script string, args ...string) error {
	_, err := Output(Local, exec.CommandContext(ctx, "sh", append([]string{"-c", script, "sh"}, args...)...))
	return err
}
