//go:build linux

package hardcluster

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// detachedVariable marks the process that -detach has started.
const detachedVariable = "MEROS_LAB_DETACHED"

// Main runs a cluster until a signal, "lab down" or the end of its lifetime. The arguments are the
// last ones of os.Args. The program must have called Child.
func Main(args []string) error {
	var cfg Config
	flags := flag.NewFlagSet("run -hard", flag.ExitOnError)
	flags.BoolVar(&cfg.Embedded, "embedded", false, "run three embedded replicas and a worker")
	flags.BoolVar(&cfg.SharedFiles, "shared-files", false, "give the masters a shared directory for files, instead of copies on each")
	flags.StringVar(&cfg.Meros, "meros", "", "`file` with the meros command; built from this tree by default")
	flags.StringVar(&cfg.Released, "released", "", "`file` with the last release's command; built from git history by default")
	flags.StringVar(&cfg.Product, "product", "", "with -embedded: `file` with the program; built from internal/tests/multihost/product by default")
	flags.DurationVar(&cfg.LoadEvery, "load", 5*time.Second, "time between two pieces of work; 0 for none")
	lifetime := flags.Duration("for", 8*time.Hour, "remove the cluster after this long")
	detach := flags.Bool("detach", false, "return when the cluster is ready, and leave it running")
	_ = flags.Parse(args) // it exits after an error
	if flags.NArg() > 0 {
		return fmt.Errorf("argument %q: only flags are allowed", flags.Arg(0))
	}
	detached := os.Getenv(detachedVariable) != ""
	if *detach && !detached {
		return startDetached()
	}

	ctx, stop := untilInterrupted()
	defer stop()
	c, err := Start(ctx, cfg, os.Stdout)
	if err != nil {
		return err
	}
	c.describe(os.Stdout)
	if detached {
		if err := redirectOutput(c.path("logs", "lab.log")); err != nil {
			return errors.Join(err, c.Close())
		}
	}
	select {
	case <-ctx.Done():
	case <-c.down:
	case <-time.After(*lifetime):
	}
	return c.Close()
}

// startDetached runs this program again in a session of its own, and relays its output until it
// closes that.
func startDetached() error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(program, os.Args[1:]...)
	cmd.Env = append(os.Environ(), detachedVariable+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}
	var printed bytes.Buffer
	if _, err := io.Copy(io.MultiWriter(os.Stdout, &printed), output); err != nil {
		return err
	}
	if !bytes.Contains(printed.Bytes(), []byte(readyLine)) {
		return errors.Join(errors.New("the cluster has not started"), cmd.Wait())
	}
	return nil
}

func redirectOutput(path string) error {
	log, err := os.Create(path)
	if err != nil {
		return err
	}
	defer log.Close()
	return errors.Join(unix.Dup3(int(log.Fd()), unix.Stdout, 0), unix.Dup3(int(log.Fd()), unix.Stderr, 0))
}

// untilInterrupted returns a context that ends when the lab is told to stop. It survives SIGPIPE,
// which also comes from answering a client that has left.
func untilInterrupted() (context.Context, context.CancelFunc) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // children would inherit signal.Ignore
	return signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
}
