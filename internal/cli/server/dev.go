package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/host/services"
	"github.com/meros-project/meros/master/batch"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/slave"
)

type devFlags struct {
	log         cmdutil.LogFlags
	audit       auditFlags
	listen      string
	slaveListen string
	marathon    string
	chronos     string
	console     string
	demo        bool
	workDir     string
	hostname    string
	resources   string
	isolation   isolationFlags
	discovery   discoveryFlags
	images      imageFlags
	gpus        gpuFlags
	idle        idleFlags
}

func newDev() *cobra.Command {
	f := &devFlags{isolation: isolationFlags{processes: 4096}}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a whole cluster in this terminal, to try things on",
		Long: `Run a whole cluster in this terminal: a master with its web console, a slave, Marathon and Chronos.
It listens on loopback only, except for --insecure-console. Marathon or Chronos is left out if its
default port is taken.
On Linux it answers only you, root, the user who ran sudo for it, and its own tasks.
Pools may use the provider local, which starts further slaves on this machine.

With --demo, the cluster gets four more slaves, quotas, sample services and jobs, and three tenants
that compete for it. The slaves claim more resources than the machine has; the tasks only print
and sleep.`,
		Example: `  meros dev
  meros dev --demo`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.listen, "listen", "127.0.0.1:5050", "`HOST:PORT` of the master")
	flags.StringVar(&f.slaveListen, "slave-listen", "127.0.0.1:5051", "`HOST:PORT` of the slave")
	flags.StringVar(&f.marathon, "marathon", "127.0.0.1:8080", "`HOST:PORT` of Marathon's REST API, or none")
	flags.StringVar(&f.chronos, "chronos", "127.0.0.1:4400", "`HOST:PORT` of Chronos' REST API, or none")
	flags.StringVar(&f.console, "insecure-console", "", "further `HOST:PORT` of the console, as for a container's published port; "+
		"whoever reaches it can run commands here; none by default")
	flags.BoolVar(&f.demo, "demo", false, "fill the cluster with sample services, jobs and competing tenants")
	flags.StringVar(&f.workDir, "work-dir", "", "`directory` to keep everything in; a temporary one by default, removed at the end")
	flags.StringVar(&f.hostname, "hostname", "", "host `name` of the slave, which a work directory keeps; the machine's by default")
	flags.StringVar(&f.resources, "resources", "", "`resources` to offer, as in cpus:4;mem:8192, or file://PATH; those omitted are detected by default")
	f.isolation.add(cmd)
	f.discovery.add(cmd, "auto", "127.0.0.1:0")
	f.images.add(cmd)
	f.gpus.add(cmd)
	f.idle.add(cmd, true)
	f.audit.add(cmd)
	f.log.Add(cmd)
	return cmd
}

// checkLoopback checks an address that meros dev listens on.
func checkLoopback(flag, address string) error {
	if err := cmdutil.CheckAddress(flag, address); err != nil {
		return err
	}
	if cmdutil.MayListen(flag, address, false) != nil {
		return cmdutil.BadFlag(flag, address, "must be a loopback address: meros dev talks plain text; "+
			"for a container's published port use --insecure-console, and for other machines start meros master and meros slave")
	}
	return nil
}

// devUsers returns the IDs of the user who runs meros dev, and of the user who ran sudo for it.
func devUsers() []int {
	users := []int{os.Geteuid()}
	if uid, err := strconv.Atoi(os.Getenv("SUDO_UID")); err == nil && uid != 0 { // root in the list would admit all tasks
		users = append(users, uid)
	}
	return users
}

// config returns the node's configuration, except for what depends on its directory.
func (f *devFlags) config() (cfg meros.Config, err error) {
	if err := checkLoopback("listen", f.listen); err != nil {
		return cfg, err
	}
	if err := checkLoopback("slave-listen", f.slaveListen); err != nil {
		return cfg, err
	}
	if f.demo && f.workDir != "" {
		return cfg, cmdutil.BadFlag("work-dir", f.workDir, "must not be set with --demo, whose tasks and data are removed at the end")
	}
	if f.demo && f.hostname != "" {
		return cfg, cmdutil.BadFlag("hostname", f.hostname, "must not be set with --demo, which names its slaves")
	}
	cfg = meros.Config{Listen: f.listen, Slave: slave.Config{Listen: f.slaveListen, Leave: f.workDir == "", Sessions: true, Version: cmdutil.Version()}}
	cfg.Master.Version, cfg.Master.Batch = cmdutil.Version(), batch.New()
	cfg.Master.LocalUsers, cfg.Slave.LocalUsers = devUsers(), devUsers()
	if cfg.Logger, err = f.log.Logger(); err != nil {
		return cfg, err
	}
	s := &cfg.Slave
	s.Hostname = f.hostname
	if f.demo && f.resources == "" {
		f.resources = demoResources(0)
	}
	if err := configureResources(s, f.resources); err != nil {
		return cfg, err
	}
	if err := f.isolation.config(s); err != nil {
		return cfg, err
	}
	if err := f.idle.configure(s); err != nil {
		return cfg, err
	}
	if s.Discovery, err = f.discovery.config(); err != nil {
		return cfg, err
	}
	s.Discovery.LoopbackOnly = true
	if s.Image, err = f.images.config(); err != nil {
		return cfg, err
	}
	s.Fetch.Proxy = s.Image.Store.Proxy
	s.GPU, err = f.gpus.config(s.Resources, cfg.Logger)
	return cfg, err
}

func (f *devFlags) run(cmd *cobra.Command) (err error) {
	if f.demo && !cmd.Flags().Changed("log-level") {
		_ = cmd.Flags().Set("log-level", "warn") // the demo's activity would scroll the addresses away
	}
	cfg, err := f.config()
	if err != nil {
		return err
	}
	auditor, closeAudit, err := f.audit.open(cfg.Logger)
	if err != nil {
		return err
	}
	defer closeAudit()
	cfg.Auditor = auditor
	if cfg.Dir = f.workDir; cfg.Dir == "" {
		if cfg.Dir, err = makeDevDir("/tmp", "/var/tmp"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(cfg.Dir)) }()
	}
	cfg.Master.Election = election.Standalone(election.InDir(filepath.Join(cfg.Dir, "master")))
	machines, err := localProvider(filepath.Join(cfg.Dir, "pool"), cfg.Dir)
	if err != nil {
		return err
	}
	cfg.Master.Providers = map[string]pool.Provider{localName: machines}
	if f.workDir == "" {
		defer func() { err = errors.Join(err, machines.DeleteAll(context.WithoutCancel(cmd.Context()))) }()
	}
	if f.demo {
		describeDemoSlave(&cfg.Slave, 0)
	}
	var isolation isolationReport
	cfg.Slave.Logger = isolation.capture(cfg.Logger)
	n, err := meros.New(cfg)
	if err != nil {
		return &cmdutil.UsageError{Err: err}
	}
	discovery := cfg.Slave.Discovery.Enabled && services.Supported() == nil
	services, err := f.startServices(cmd, n, discovery, cfg.Logger)
	defer services.close()
	if err != nil {
		return err
	}

	// The node outlives the demo, whose slaves need a master in order to leave.
	nodeCtx, stopNode := context.WithCancel(context.WithoutCancel(cmd.Context()))
	ctx, stop := context.WithCancel(cmd.Context())
	var running sync.WaitGroup
	var failed error
	running.Go(func() {
		defer stop()
		failed = n.Run(nodeCtx)
	})
	select {
	case <-n.Ready():
		f.greet(cmd.OutOrStdout(), n.Addr(), n.Slave().DNS(), cfg.Dir, services, isolation)
		if f.demo {
			err = runDemo(ctx, n, cfg)
		} else {
			<-ctx.Done()
		}
	case <-ctx.Done():
	}
	stopNode()
	running.Wait()
	return errors.Join(failed, err)
}

// greet prints where everything is and what to try next, in one write.
func (f *devFlags) greet(w io.Writer, address, dns, dir string, services devServices, isolation isolationReport) {
	var b strings.Builder
	fmt.Fprintf(&b, "ready: master on %s, slave on %s, data in %s\n\n", address, f.slaveListen, dir)
	fmt.Fprintf(&b, "  console   http://%s/ui/\n", address)
	if inContainer() && f.console == "" {
		fmt.Fprintf(&b, "            %s\n", publishHint)
	}
	for _, s := range services {
		fmt.Fprintf(&b, "  %-9s %s\n", s.name, s.status)
	}
	if dns != "" {
		fmt.Fprintf(&b, "  names     tasks reach each other as NAME.meros; DNS on %s\n", dns)
	} else {
		b.WriteString("  names     off; --discovery needs Linux, root and nftables\n")
	}
	b.WriteString(isolation.banner())
	fmt.Fprintf(&b, "\ntry:   meros run --master %s --cpus 0.1 --mem 32 -- echo hello\n", address)
	fmt.Fprintf(&b, "       meros tasks --master %s\n", address)
	if f.demo {
		fmt.Fprintf(&b, "       meros queue --master %s\n", address)
	} else {
		b.WriteString("       meros dev --demo   (instead of this one: a cluster with sample work)\n")
	}
	_, _ = io.WriteString(w, b.String())
}
