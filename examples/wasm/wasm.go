// Package wasm is an example of a custom runtime: it runs WebAssembly modules inside the slave, with
// wazero. A module sees its sandbox as /, and has no network.
package wasm

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"
	wazerosys "github.com/tetratelabs/wazero/experimental/sys"
	"github.com/tetratelabs/wazero/experimental/sysfs"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"
	"github.com/tetratelabs/wazero/sys"

	"github.com/meros-project/meros/examples/runner"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
)

// New returns a runner for slave.Config.Runners. A task's program is the path of a WASI module in its
// sandbox. cache keeps compiled modules; with nil, each task compiles its own.
func New(cache wazero.CompilationCache) isolation.Runner { return runner.New(modules{cache}) }

type modules struct{ cache wazero.CompilationCache }

func (modules) Enforces() []isolation.Feature {
	return []isolation.Feature{isolation.FeatureFiles, isolation.FeatureNetwork}
}

// Owner is the slave's user, not the task's: the slave opens the files for a module.
func (modules) Owner(*isolation.Spec) (*isolation.User, error) { return nil, nil }

const pagesPerMiB, maxPages = 16, 1 << 16

func (m modules) Start(ctx context.Context, spec *isolation.Spec, stdout, stderr *os.File) (func() offer.Exit, error) {
	code, argv, err := readModule(spec)
	if err != nil {
		return nil, err
	}
	pages := uint32(min(spec.Resources.Mem().Float()*pagesPerMiB, maxPages))
	engine := wazero.NewRuntimeWithConfig(ctx, wazero.NewRuntimeConfig().
		WithCompilationCache(m.cache).WithMemoryLimitPages(pages).WithCloseOnContextDone(true))
	_, err = wasi_snapshot_preview1.Instantiate(ctx, engine)
	module, compileErr := engine.CompileModule(experimental.WithFunctionListenerFactory(ctx, killCheck{}), code)
	if err := cmp.Or(err, compileErr); err != nil {
		return nil, errors.Join(err, engine.Close(ctx))
	}

	files := wazero.NewFSConfig().(sysfs.FSConfig).WithSysFSMount(withoutLinks{sysfs.DirFS(spec.Sandbox)}, "/")
	config := wazero.NewModuleConfig().WithArgs(argv...).WithStdout(stdout).WithStderr(stderr).WithFSConfig(files).
		WithRandSource(rand.Reader).WithSysWalltime().WithSysNanotime().WithNanosleep(sleepUnlessKilled(ctx))
	for _, v := range slices.Concat(spec.Environment, []offer.Variable{{Name: "MESOS_SANDBOX", Value: "/"}}, spec.Command.Environment) {
		config = config.WithEnv(v.Name, v.Value)
	}
	return func() offer.Exit {
		defer engine.Close(ctx)
		_, err := engine.InstantiateModule(ctx, module, config)
		if exit, exited := errors.AsType[*sys.ExitError](err); exited && ctx.Err() == nil {
			return offer.Exit{Code: int(exit.ExitCode())}
		}
		switch {
		case err == nil:
			return offer.Exit{}
		case ctx.Err() != nil:
			return offer.Exit{Signal: 9}
		}
		fmt.Fprintln(stderr, err) // a trap
		return offer.Exit{Code: 1}
	}, nil
}

// readModule also makes sure that no link leads out of the sandbox, because wazero would follow it.
func readModule(spec *isolation.Spec) (code []byte, argv []string, err error) {
	program, argv := process.Arguments(spec.Command)
	if spec.Command.Shell || len(argv) == 0 {
		return nil, nil, errors.New("command: is a shell line (allowed: the path of a module in the sandbox, with arguments)")
	}
	root, err := os.OpenRoot(spec.Sandbox)
	if err != nil {
		return nil, nil, err
	}
	defer root.Close()
	err = fs.WalkDir(root.FS(), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type()&fs.ModeSymlink != 0 {
			return fmt.Errorf("input %q: is a symbolic link (allowed: files and directories)", path)
		}
		return err
	})
	if err == nil {
		code, err = root.ReadFile(cmp.Or(program, argv[0]))
	}
	return code, argv, err
}

// killCheck looks for a kill at each function call. wazero looks only in loops, and recursion needs none.
type killCheck struct{}

func (killCheck) NewFunctionListener(api.FunctionDefinition) experimental.FunctionListener {
	return experimental.FunctionListenerFunc(func(ctx context.Context, _ api.Module, _ api.FunctionDefinition, _ []uint64, _ experimental.StackIterator) {
		if ctx.Err() != nil {
			panic(sys.NewExitError(sys.ExitCodeContextCanceled)) // as WASI's exit ends a module
		}
	})
}

type withoutLinks struct{ wazerosys.FS }

func (withoutLinks) Symlink(string, string) wazerosys.Errno { return wazerosys.EPERM }

func sleepUnlessKilled(ctx context.Context) sys.Nanosleep {
	return func(ns int64) {
		select {
		case <-time.After(time.Duration(ns)):
		case <-ctx.Done():
		}
	}
}
