package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/slave"
)

type devFlags struct {
	log         logFlags
	listen      string
	slaveListen string
	workDir     string
	resources   string
	isolation   isolationFlags
	images      imageFlags
	gpus        gpuFlags
}

func newDev() *cobra.Command {
	f := &devFlags{isolation: isolationFlags{processes: 4096}}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a master and a slave in this terminal, to try things on",
		Args:  noArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.listen, "listen", "127.0.0.1:5050", "`HOST:PORT` of the master")
	flags.StringVar(&f.slaveListen, "slave-listen", "127.0.0.1:5051", "`HOST:PORT` of the slave")
	flags.StringVar(&f.workDir, "work-dir", "", "`directory` to keep everything in; a temporary one by default, removed at the end")
	flags.StringVar(&f.resources, "resources", "", "`resources` to offer, as in cpus:4;mem:8192, or file://PATH; those omitted are detected by default")
	f.isolation.add(cmd)
	f.images.add(cmd)
	f.gpus.add(cmd)
	f.log.add(cmd)
	return cmd
}

// makeDevDir makes the temporary work directory. A task cannot have its own /tmp while its sandbox
// is in the host's, so a slave that can make namespaces avoids /tmp unless TMPDIR asks for it.
func makeDevDir() (string, error) {
	if runtime.GOOS == "linux" && os.Geteuid() == 0 && filepath.Clean(os.TempDir()) == "/tmp" {
		if dir, err := os.MkdirTemp("/var/cache", "meros-dev-"); err == nil {
			return dir, nil
		}
	}
	return os.MkdirTemp("", "meros-dev-")
}

func (f *devFlags) run(cmd *cobra.Command) (err error) {
	for _, a := range []struct{ flag, address string }{{"listen", f.listen}, {"slave-listen", f.slaveListen}} {
		if err := checkAddress(a.flag, a.address); err != nil {
			return err
		}
		if mayListen(a.flag, a.address, false) != nil {
			return badFlag(a.flag, a.address, "must be a loopback address: meros dev talks plain text; for other machines start meros master and meros slave")
		}
	}
	log, err := f.log.logger()
	if err != nil {
		return err
	}
	cfg := slave.Config{Masters: []string{f.listen}, Listen: f.slaveListen, Logger: log, Leave: f.workDir == "", Sessions: true}
	if err := configureResources(&cfg, f.resources); err != nil {
		return err
	}
	// Whoever reads the output may go, as tee does at the same Ctrl-C: that comes as an error, and what is to be removed is. Ignored, it would be so in tasks.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	dir := f.workDir
	if dir == "" {
		if dir, err = makeDevDir(); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	}
	m, err := master.New(master.Config{Election: election.Standalone(election.InDir(filepath.Join(dir, "master"))), Listen: f.listen, Logger: log})
	if err != nil {
		return &usageError{err}
	}
	cfg.WorkDir = filepath.Join(dir, "slave")
	if err := f.isolation.config(&cfg); err != nil {
		return err
	}
	if cfg.Image, err = f.images.config(); err != nil {
		return err
	}
	cfg.Fetch.Proxy = cfg.Image.Store.Proxy
	if cfg.GPU, err = f.gpus.config(cfg.Resources, log); err != nil {
		return err
	}
	s, err := slave.New(cfg)
	if err != nil {
		return &usageError{err}
	}
	ctx, stop := context.WithCancel(cmd.Context())
	defer stop()
	var wg sync.WaitGroup
	ended := make(chan error, 2)
	slaveCtx, stopSlave := context.WithCancel(ctx)
	defer stopSlave()
	masterCtx, stopMaster := context.WithCancel(context.WithoutCancel(ctx))
	defer stopMaster()
	wg.Go(func() { ended <- m.Run(masterCtx) })
	slaveEnded := make(chan struct{})
	wg.Go(func() {
		defer close(slaveEnded)
		ended <- s.Run(slaveCtx)
	})
	ready := s.Ready()
	for {
		select {
		case <-ready:
			ready = nil
			fmt.Fprintf(cmd.OutOrStdout(), "ready: master on %s, slave on %s, data in %s\ntry:   meros run --master %s --cpus 0.1 --mem 32 -- echo hello\n",
				f.listen, f.slaveListen, dir, f.listen)
			continue
		case err = <-ended:
		case <-ctx.Done():
		}
		break
	}
	stopSlave() // the slave first, so that it can still say good-bye
	<-slaveEnded
	stopMaster()
	wg.Wait()
	return err
}
