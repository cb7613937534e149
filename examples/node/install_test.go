//go:build integration

package main

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

const (
	module  = "github.com/meros-project/meros"
	version = "v1.999.0"
)

// A user's module gets the library from a git URL, or as a zip from a proxy, and runs this example.
// Nothing reaches the network: git may use only files, and dependencies come from the module cache.
func TestInstallOutsideTheCheckout(t *testing.T) {
	t.Parallel()
	testenv.Programs(t, "git", "go")
	work := t.TempDir()
	repo, proxy, cache := filepath.Join(work, "repo"), filepath.Join(work, "proxy"), filepath.Join(work, "cache")
	env := append(os.Environ(), "GIT_ALLOW_PROTOCOL=file", "GIT_CONFIG_GLOBAL="+filepath.Join(work, "gitconfig"), "GIT_CONFIG_NOSYSTEM=1")
	run := func(t *testing.T, dir string, extra []string, args ...string) string {
		t.Helper()
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir, cmd.Env = dir, append(env[:len(env):len(env)], extra...)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%v: %s", args, out)
		return strings.TrimSpace(string(out))
	}
	write := func(path, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	}
	read := func(path string) string {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		return string(text)
	}

	write(filepath.Join(work, "gitconfig"), "[user]\nname = test\nemail = test@example.invalid\n[url \"file://"+repo+"\"]\ninsteadOf = https://"+module+"\n")
	const root = "../.."
	require.NoError(t, fs.WalkDir(os.DirFS(root), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		_, notModule := os.Stat(filepath.Join(root, path, "go.mod"))
		switch {
		case d.IsDir() && (d.Name() == ".git" || notModule == nil): // a module zip leaves out nested modules
			return fs.SkipDir
		case d.Type().IsRegular() && d.Name() != ".git":
			write(filepath.Join(repo, path), read(filepath.Join(root, path)))
		}
		return nil
	}))
	for _, args := range [][]string{{"init", "-q"}, {"add", "-A"}, {"commit", "-qm", "release"}, {"tag", version}} {
		run(t, repo, nil, append([]string{"git"}, args...)...)
	}
	release := filepath.Join(proxy, module, "@v", version)
	write(release+".mod", read(filepath.Join(repo, "go.mod")))
	write(release+".info", `{"Version": "`+version+`"}`)
	run(t, repo, nil, "git", "archive", "--format=zip", "--prefix="+module+"@"+version+"/", "-o", release+".zip", version)
	zip, err := os.Stat(release + ".zip")
	require.NoError(t, err)
	require.Less(t, zip.Size(), int64(16<<20), "every user downloads this; put a go.mod beside large files that only our checks need")

	dependencies := "file://" + filepath.Join(run(t, ".", nil, "go", "env", "GOMODCACHE"), "cache", "download")
	flags := run(t, ".", nil, "go", "env", "GOFLAGS") + " -mod=mod -modcacherw -buildvcs=false"
	for name, source := range map[string][]string{
		"git": {"GOPROXY=" + dependencies, "GONOPROXY=" + module},
		"zip": {"GOPROXY=file://" + proxy + "," + dependencies, "GONOPROXY=none"},
	} {
		t.Run(name, func(t *testing.T) {
			// Only the library is fetched again; the dependencies stay unpacked and compiled.
			for _, path := range []string{module + "@" + version, filepath.Join("cache", "download", module)} {
				require.NoError(t, os.RemoveAll(filepath.Join(cache, path)))
			}
			user := filepath.Join(work, name)
			for _, file := range []string{"main.go", "primes.go"} {
				write(filepath.Join(user, file), read(file))
			}
			source = append(source, "GOMODCACHE="+cache, "GOFLAGS="+flags, "GOSUMDB=off", "GOTOOLCHAIN=local", "GOWORK=off")
			run(t, user, source, "go", "mod", "init", "example.invalid/primes")
			run(t, user, source, "go", "get", module+"@"+version)
			run(t, user, source, "go", "build", "-o", "node")

			c := startCluster(t, filepath.Join(user, "node"))
			first := c.result(0, 0)
			require.Equal(t, 168, first.Primes)
			c.kill(0)
			require.Equal(t, first, c.result(1, 0))
		})
	}
}
