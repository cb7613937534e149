// Command meros runs the parts of a cluster: masters, slaves, and tasks on them.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/meros-project/meros/internal/cli"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/cli/server"
	"github.com/meros-project/meros/internal/cli/slurm"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/isolation/image/registry"
	"github.com/meros-project/meros/slave"
)

func main() {
	os.Args = slurm.Main(os.Args) // does not return under the name of one of Slurm's commands, or in a job of sbatch
	image.UseRegistry(registry.Open)
	slave.Supervise(server.DemoFunctions(os.Args)) // does not return in the processes that watch over tasks
	root := cli.RootFor(os.Args[1:])
	cmd, _, _ := root.Find(os.Args[1:])
	if cmdutil.IsServer(cmd) {
		// A server outlives the reader of its log. Tasks would inherit signal.Ignore.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	}
	err := root.ExecuteContext(untilSignal(cmdutil.IsServer(cmd) && cmd.Name() != "dev"))
	var code cmdutil.ExitCode
	switch {
	case err == nil:
	case errors.As(err, &code):
		os.Exit(int(code))
	case errors.As(err, new(*cmdutil.UsageError)):
		fmt.Fprintln(os.Stderr, "meros:", cmdutil.OneLine(err))
		os.Exit(2)
	default:
		fmt.Fprintln(os.Stderr, "meros:", cmdutil.OneLine(err))
		os.Exit(1)
	}
}

// untilSignal returns a context that ends with the first SIGINT or SIGTERM; a second one ends the
// program at once. The SIGHUP of a closed terminal ends it too, except under nohup and in a daemon.
func untilSignal(daemon bool) context.Context {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals, closed := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(closed, syscall.SIGHUP) // not signal.Ignore, which tasks would inherit
	}
	if daemon {
		closed = nil
	}
	go func() {
		var first os.Signal
		select {
		case first = <-signals:
		case first = <-closed:
		}
		signal.Stop(signals)
		number, _ := first.(syscall.Signal)
		cancel(&cmdutil.Interruption{Signal: number, Resume: func() context.Context { return untilSignal(true) }})
	}()
	return ctx
}
