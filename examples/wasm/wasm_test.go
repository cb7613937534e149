//go:build integration

package wasm

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/tetratelabs/wazero"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	os.Exit(m.Run())
}

var cache = wazero.NewCompilationCache()

func build(t *testing.T, pkg string) []byte {
	module := filepath.Join(t.TempDir(), "module")
	cmd := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s", "-o", module, pkg)
	cmd.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	code, err := os.ReadFile(module)
	require.NoError(t, err)
	return code
}

func TestConformance(t *testing.T) {
	probe := build(t, "./testdata/probe")
	isolationtest.TestRunner(t, func(string) isolation.Runner { return New(cache) }, func(sandbox string) *offer.Command {
		require.NoError(t, os.WriteFile(filepath.Join(sandbox, "probe.wasm"), probe, 0o644))
		return &offer.Command{Value: "probe.wasm"}
	})
}

func TestModulesAreConfined(t *testing.T) {
	probe := build(t, "./testdata/probe")
	start := func(ctx context.Context, sandbox, attempt string) (func() offer.Exit, error) {
		require.NoError(t, os.WriteFile(filepath.Join(sandbox, "probe.wasm"), probe, 0o644))
		out, err := os.Create(filepath.Join(sandbox, "stdout"))
		require.NoError(t, err)
		t.Cleanup(func() { _ = out.Close() })
		command := &offer.Command{Arguments: []string{"probe.wasm", attempt}}
		return modules{cache}.Start(ctx, &isolation.Spec{Sandbox: sandbox, Command: command, Resources: resource.Must("mem:128")}, out, out)
	}
	for attempt, code := range map[string]int{"link": 1, "memory": 2} {
		wait, err := start(t.Context(), t.TempDir(), attempt)
		require.NoError(t, err)
		require.Equal(t, offer.Exit{Code: code}, wait(), attempt)
	}

	linked := t.TempDir()
	require.NoError(t, os.Symlink("..", filepath.Join(linked, "up")))
	_, err := start(t.Context(), linked, "")
	require.ErrorContains(t, err, "symbolic link")

	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	sandbox := t.TempDir()
	wait, err := start(ctx, sandbox, "sleep")
	require.NoError(t, err)
	ended := make(chan offer.Exit)
	go func() { ended <- wait() }()
	require.Eventually(t, func() bool {
		_, err := os.Stat(filepath.Join(sandbox, "alive"))
		return err == nil
	}, time.Minute, 10*time.Millisecond)
	kill()
	require.Equal(t, offer.Exit{Signal: 9}, <-ended, "a kill ends a sleep")
}

// A module turns an input into an output, which a process on the same slave then reads.
func TestBesideProcesses(t *testing.T) {
	upper := build(t, "./upper")
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	clustertest.Start(t, clustertest.Config{
		Configure: func(_ int, cfg *meros.Config) {
			cfg.Master.Files = filestore.Dir(t.TempDir())
			cfg.Slave.Runners = map[string]isolation.Runner{"wasm": New(cache)}
		},
		Setup: func(_ int, n *meros.Node) { require.NoError(t, n.Register("jobs", jobs.Serve)) },
	})
	ctx, cancel := context.WithTimeout(jobs.WithFiles(t.Context()), 2*time.Minute)
	defer cancel()
	input := func(path, content string) offer.Input {
		file, err := task.WriteFile(ctx, func(w io.Writer) error {
			_, err := io.Copy(w, strings.NewReader(content))
			return err
		})
		require.NoError(t, err)
		return offer.Input{Path: path, Ref: file.Ref}
	}
	resources := resource.Must("cpus:1;mem:128")
	require.NoError(t, jobs.Enqueue(ctx, launcher.Task{Task: offer.Task{
		ID: "module", Resources: resources, Runner: "wasm", Network: offer.NetworkNone,
		Command: &offer.Command{Arguments: []string{"upper.wasm", "small", "large"}, Value: "upper.wasm"},
		Files:   &offer.Files{Inputs: []offer.Input{input("upper.wasm", string(upper)), input("small", "hello\n")}, Outputs: []string{"large"}},
	}}))
	_, err = jobs.Wait(ctx, "module")
	require.NoError(t, err)
	_, err = jobs.Do(ctx, launcher.Task{After: []string{"module"}, Task: offer.Task{
		ID: "process", Resources: resources,
		Command: &offer.Command{Shell: true, Value: "grep -x HELLO large"},
		Files:   &offer.Files{Inputs: []offer.Input{{Job: "module"}}},
	}})
	require.NoError(t, err)
}

// recursion is a module without a loop that makes billions of calls.
const recursion = "\x00asm\x01\x00\x00\x00" +
	"\x01\x08\x02\x60\x00\x00\x60\x01\x7f\x00\x03\x03\x02\x00\x01" + // func _start(); func f(n int32)
	"\x07\x0a\x01\x06_start\x00\x00\x0a\x1e\x02" +
	"\x06\x00\x41\x1e\x10\x01\x0b" + // f(30)
	"\x15\x00\x20\x00\x04\x40\x20\x00\x41\x01\x6b\x10\x01\x20\x00\x41\x01\x6b\x10\x01\x0b\x0b" // if n != 0 { f(n-1); f(n-1) }

func TestKillEndsARecursion(t *testing.T) {
	sandbox := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(sandbox, "deep.wasm"), []byte(recursion), 0o644))
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	spec := &isolation.Spec{Sandbox: sandbox, Command: &offer.Command{Arguments: []string{"deep.wasm"}}, Resources: resource.Must("mem:128")}
	wait, err := modules{cache}.Start(ctx, spec, os.Stdout, os.Stderr)
	require.NoError(t, err)
	time.AfterFunc(100*time.Millisecond, kill) // the module cannot say that it has begun
	require.Equal(t, offer.Exit{Signal: 9}, wait())
}
