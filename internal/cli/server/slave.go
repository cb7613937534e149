package server

import (
	"cmp"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/internal/base/nodedir"
	"github.com/meros-project/meros/internal/base/shareddir"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/host/privilege"
	"github.com/meros-project/meros/isolation/fetch"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/slave"
)

type slaveFlags struct {
	log            cmdutil.LogFlags
	tls            cmdutil.TLSFlags
	creds          credentialFlags
	audit          auditFlags
	gossip         gossipFlags
	masters        []string
	zk             cmdutil.ZKTLS
	listen         string
	advertise      string
	executorListen string
	tunnels        bool
	workDir        string
	hostname       string
	resources      string
	attributes     string
	domain         offer.Domain
	taskUser       string
	allowRoot      bool
	grants         []string
	calls          []string
	isolation      isolationFlags
	discovery      discoveryFlags
	serviceAddrs   string
	ready          int
	images         imageFlags
	gpus           gpuFlags
	idle           idleFlags
	sandboxAge     time.Duration
	maxSandboxes   int
	headroom       float64
	minFreeDisk    int64
	keepDeleted    time.Duration
	fetchFiles     []string
	fetchAllow     []string
	fetchCache     int64
	fetchTimeout   time.Duration
	sessions       bool
	mesosCompat    bool
	outputSize     int64
	outputKeep     int
	leave          bool
	ephemeral      bool
	tasksEnd       bool
	stopTimeout    time.Duration
	reclaimNotice  string
}

func newSlave() *cobra.Command {
	f := &slaveFlags{}
	cmd := &cobra.Command{
		Use:   "slave",
		Short: "Run a slave: offer this machine's resources and run tasks on it",
		Long: `Run a slave (a Mesos agent). It offers this machine's resources to the cluster and runs tasks.

The slave finds the leading master through --master (master addresses or a ZooKeeper path) or
through gossip (--join).

Tasks keep running when the slave stops. Start it again with the same --work-dir and --hostname,
and it takes them over. In a container they cannot: see --tasks-end-with-node.

--resources and --attributes take entries separated by semicolons or newlines, a JSON array in
Mesos' form, or file://PATH of a file with either. Any of cpus, mem, disk and ports that
--resources omits is detected: all processors, the memory less 1 GiB, the disk of --work-dir less
5 GiB (on a small machine, half of each), and ports 31000 to 32000. To offer none of a resource,
set it to zero, as in disk:0 or ports:[]. In a container, a new slave is sized by the container's
limits, with at least one cpu.`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&f.masters, "master", nil, "`HOST:PORT` of one or more masters, comma-separated, or zk://HOST,.../PATH; required without --join or --join-token")
	flags.StringVar(&f.listen, "listen", "127.0.0.1:5051", "`HOST:PORT` of the slave's HTTP API")
	flags.StringVar(&f.advertise, "advertise", "", "`HOST:PORT` at which other machines reach --listen; by default --listen or, if that is a wildcard\nsuch as 0.0.0.0:5051, the local address of the connection to the master")
	flags.BoolVar(&f.tunnels, "tunnels", true, "let clients that cannot dial --listen reach it through the leading master, with the same access checks")
	flags.StringVar(&f.executorListen, "executor-listen", "", "loopback `HOST:PORT` that serves Mesos' executor API in plain HTTP, for a slave with TLS; by default\nexecutors use --listen")
	flags.StringVar(&f.workDir, "work-dir", "", "`directory` for the journal, sandboxes and volumes; required")
	flags.StringVar(&f.hostname, "hostname", "", "host `name` in offers, fixed at the first registration; the machine's by default")
	flags.StringVar(&f.resources, "resources", "", "`resources` to offer, as in cpus:4;mem:8192;ports:[31000-32000], or file://PATH; detected by default")
	flags.StringVar(&f.attributes, "attributes", "", "`attributes` for placement constraints, as in rack:r1;zone:a, or file://PATH; none by default")
	flags.StringVar(&f.domain.Region, "region", "", "`name` of the region in this slave's fault domain; none by default")
	flags.StringVar(&f.domain.Zone, "zone", "", "`name` of the zone within --region; none by default")
	flags.StringVar(&f.taskUser, "task-user", "nobody", "operating system `user` for tasks that name none, if the slave runs as root")
	flags.BoolVar(&f.allowRoot, "allow-root-tasks", false, "let tasks run as root when they ask for it")
	flags.StringSliceVar(&f.grants, "task-capabilities", nil, "comma-separated `NAMES` of capabilities for every task, as in net_bind_service; none by default; Linux only")
	flags.StringSliceVar(&f.calls, "allow-task-calls", nil, "comma-separated `NAMES` of normally blocked system calls to allow, as in ptrace,io_uring_setup, or all;\nnone by default; Linux only")
	flags.StringVar(&f.isolation.cgroupRoot, "cgroup-root", "", "parent `cgroup` of all tasks, relative to the cgroup mount point; by default in the subtree that systemd\ndelegates, else meros")
	flags.IntVar(&f.isolation.processes, "task-processes", 4096, "maximum processes and threads per task, 0 for no limit; needs the cgroup isolator")
	flags.Int64Var(&f.isolation.totalMemory, "total-task-mem", 0, "`MB` of memory for all tasks together, -1 for no limit; by default it leaves 256 to 1024 MB of the\nmachine for the slave; needs the cgroup isolator")
	f.isolation.add(cmd)
	f.discovery.add(cmd, "off", slave.DefaultDNS)
	flags.StringVar(&f.serviceAddrs, "service-addresses", "", "`MODE` of serving service ports to other hosts: all for every address, or listen for those of --listen and\n"+
		"--advertise unless the service's access is anyone; by default $MEROS_SERVICE_ADDRESSES, or listen")
	flags.IntVar(&f.ready, "ready-supervisors", 2, "`number` of further tasks for which a running supervisor keeps room, so that they start faster; 0 for none")
	f.images.add(cmd)
	f.gpus.add(cmd)
	f.idle.add(cmd, false)
	flags.DurationVar(&f.sandboxAge, "sandbox-age", 7*24*time.Hour, "how long an ended task's sandbox is kept on an empty disk; shorter as the disk fills")
	flags.IntVar(&f.maxSandboxes, "max-sandboxes", 100_000, "`number` of ended tasks' sandboxes that are kept; beyond it the oldest tenth is deleted")
	flags.Float64Var(&f.headroom, "disk-headroom", 0.1, "`share` of the disk to keep free by purging the volumes' trash and ended tasks' sandboxes; 0 for none")
	flags.DurationVar(&f.keepDeleted, "keep-deleted-volumes", 24*time.Hour, "how long deleted or replaced data of volumes can be recovered, while the disk has room; 0 erases them at once")
	flags.Int64Var(&f.minFreeDisk, "min-free-disk", 256, "`MB` of free disk below which the slave takes no new work, capped by --disk-headroom; 0 for no minimum")
	flags.StringSliceVar(&f.fetchFiles, "fetch-files", nil, "`directory` that tasks' file:// URIs may read; repeatable; none by default")
	flags.StringSliceVar(&f.fetchAllow, "fetch-allow", nil, "address `range`, as in 127.0.0.0/8, that tasks' URIs and their redirects may reach although it is\nloopback, link-local or cloud metadata; repeatable; none by default")
	flags.Int64Var(&f.fetchCache, "fetch-cache", 2048, "`MB` of disk for cached URIs; 0 for no cache")
	flags.DurationVar(&f.fetchTimeout, "fetch-timeout", 0, "how long all URIs of one task may take; by default 15m, doubled after each timeout of the same URIs")
	flags.BoolVar(&f.sessions, "sessions", true, "let clients of --listen run commands in tasks' containers and attach to tasks")
	flags.Int64Var(&f.outputSize, "output-size", 10, "`MB` at which a task's stdout and stderr are rotated to stdout.1 and stderr.1")
	flags.IntVar(&f.outputKeep, "output-files", 1, "rotated files to keep of stdout and of stderr; 0 to 100")
	flags.BoolVar(&f.mesosCompat, "mesos-compat", false, "report Mesos' version and honour jsonp, so that the web pages of Mesos and Marathon show logs;\nany other web page can then read them too; off by default")
	flags.BoolVar(&f.ephemeral, "ephemeral", false, "declare that this slave will not return once it is lost, as in an autoscaling group;\nby default its loss is a warning for 14 days")
	flags.BoolVar(&f.leave, "leave", false, "at SIGTERM or SIGINT, kill all tasks and leave the cluster; by default tasks keep running")
	flags.BoolVar(&f.tasksEnd, "tasks-end-with-node", os.Getpid() == 1, "at SIGTERM or SIGINT, stop all tasks and report them as lost, but keep the slave's identity and volumes;\nfor containers, and by default on only if the slave is process 1")
	flags.DurationVar(&f.stopTimeout, "stop-timeout", 0, "how long a stop waits for tasks; by default 1m with --leave, else 8s with --tasks-end-with-node")
	flags.StringVar(&f.reclaimNotice, "reclaim-notice", "", "`URL` or absolute path that announces when this machine is taken away, as EC2's spot/instance-action\ndoes; the slave then drains itself; none by default")
	f.gossip.add(cmd)
	flags.Lookup("cluster").Usage = "`name` of the cluster: gossip with other names is refused and, if the flag is given, so are their masters"
	f.tls.Add(cmd)
	f.creds.add(cmd)
	f.audit.add(cmd)
	f.zk.Add(cmd)
	f.log.Add(cmd)
	return cmd
}

// fetch is what may be fetched for tasks.
func (f *slaveFlags) fetch() (fetch.Config, error) {
	var cfg fetch.Config
	for _, folder := range f.fetchFiles {
		abs, err := filepath.Abs(folder)
		if err != nil {
			return cfg, err
		}
		if st, err := shareddir.Glance(abs); !shareddir.IsSilent(err) && (err != nil || !st.IsDir()) {
			return cfg, cmdutil.BadFlag("fetch-files", folder, "must be an existing directory")
		}
		cfg.Files = append(cfg.Files, abs)
	}
	for _, text := range f.fetchAllow {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			return cfg, cmdutil.BadFlag("fetch-allow", text, "must be a range of addresses, as in 127.0.0.0/8")
		}
		cfg.Allow = append(cfg.Allow, p)
	}
	switch {
	case f.fetchCache < 0 || f.fetchCache > 1<<30:
		return cfg, cmdutil.BadFlag("fetch-cache", strconv.FormatInt(f.fetchCache, 10), "must be 0 or more, and at most 1073741824")
	case f.fetchCache == 0:
		cfg.Cache = "none"
	}
	if f.fetchTimeout < 0 {
		return cfg, cmdutil.BadFlag("fetch-timeout", f.fetchTimeout.String(), "must be above zero, or 0 for the default")
	}
	cfg.CacheBytes = f.fetchCache << 20
	cfg.Timeout = f.fetchTimeout
	return cfg, nil
}

// keep sets how long sandboxes and output are kept, and how many supervisors stay ready.
func (f *slaveFlags) keep(cfg *slave.Config) error {
	switch {
	case !(f.headroom >= 0 && f.headroom <= 1):
		return cmdutil.BadFlag("disk-headroom", fmt.Sprint(f.headroom), "must be at most 1, and not below 0")
	case f.minFreeDisk < 0 || f.minFreeDisk > 1<<30:
		return cmdutil.BadFlag("min-free-disk", strconv.FormatInt(f.minFreeDisk, 10), "must be 0 or more, and at most 1073741824")
	case f.keepDeleted < 0:
		return cmdutil.BadFlag("keep-deleted-volumes", f.keepDeleted.String(), "must be 0 or more, as in 24h")
	case f.sandboxAge <= 0:
		return cmdutil.BadFlag("sandbox-age", f.sandboxAge.String(), "must be more than zero, as in 168h")
	case f.maxSandboxes <= 0:
		return cmdutil.BadFlag("max-sandboxes", strconv.Itoa(f.maxSandboxes), "must be more than zero")
	case f.ready < 0 || f.ready > 1000:
		return cmdutil.BadFlag("ready-supervisors", strconv.Itoa(f.ready), "must be 0 or more, and at most 1000")
	}
	if cfg.ReadySupervisors = f.ready; f.ready == 0 {
		cfg.ReadySupervisors = -1
	}
	cfg.SandboxAge, cfg.MaxSandboxes, cfg.DiskHeadroom = f.sandboxAge, f.maxSandboxes, f.headroom
	cfg.MinFreeDisk = f.minFreeDisk << 20
	if f.minFreeDisk == 0 {
		cfg.MinFreeDisk = -1
	}
	cfg.KeepDeletedVolumes = f.keepDeleted
	if f.keepDeleted == 0 {
		cfg.KeepDeletedVolumes = -1
	}
	if f.headroom == 0 {
		cfg.DiskHeadroom = -1
	}
	switch {
	case f.outputSize < 1 || f.outputSize > offer.MaxOutputBytes>>20:
		return cmdutil.BadFlag("output-size", strconv.FormatInt(f.outputSize, 10), fmt.Sprintf("must be from 1 to %d", offer.MaxOutputBytes>>20))
	case f.outputKeep < 0 || f.outputKeep > offer.MaxOutputFiles:
		return cmdutil.BadFlag("output-files", strconv.Itoa(f.outputKeep), fmt.Sprintf("must be from 0 to %d", offer.MaxOutputFiles))
	}
	cfg.OutputBytes, cfg.OutputFiles, cfg.Sessions = f.outputSize<<20, f.outputKeep, f.sessions
	if f.outputKeep == 0 {
		cfg.OutputFiles = -1
	}
	return nil
}

func (f *slaveFlags) config(log *slog.Logger) (slave.Config, error) {
	cfg := slave.Config{Masters: f.masters, Listen: f.listen, Advertise: f.advertise, WorkDir: f.workDir, Hostname: f.hostname, Insecure: f.tls.Insecure, TLSDomain: f.tls.Domain,
		Version: cmdutil.Version(), MesosCompat: f.mesosCompat, Leave: f.leave, Ephemeral: f.ephemeral, ReclaimNotice: f.reclaimNotice, Logger: log,
		TasksEndWithNode: f.tasksEnd, StopTimeout: f.stopTimeout}
	if f.stopTimeout < 0 {
		return cfg, cmdutil.BadFlag("stop-timeout", f.stopTimeout.String(), "must be more than zero, as in 25s")
	}
	if err := cmdutil.CheckMasters("master", f.masters, &f.zk); err != nil {
		return cfg, err
	}
	if cmdutil.IsZK(f.masters) {
		cfg.Masters = nil // a detector takes their place
	}
	if err := f.tls.MayDial(cfg.Masters); err != nil {
		return cfg, err
	}
	cfg.NoTunnels = !f.tunnels
	if cfg.NoTunnels && f.advertise == "" {
		if err := f.reachable(cfg.Masters); err != nil {
			return cfg, err
		}
	}
	if cfg.ExecutorListen = f.executorListen; f.executorListen != "" {
		if err := cmdutil.CheckAddress("executor-listen", f.executorListen); err != nil {
			return cfg, err
		}
		if cmdutil.MayListen("executor-listen", f.executorListen, f.tls.Insecure) != nil {
			return cfg, cmdutil.BadFlag("executor-listen", f.executorListen, "must be a loopback address, because it speaks plain HTTP")
		}
	}
	if f.hostname == "" {
		cfg.Hostname, _ = os.Hostname()
	}
	err := configureResources(&cfg, f.resources)
	if err != nil {
		return cfg, err
	}
	if cfg.Attributes, err = parseAttributesFlag(f.attributes, log); err != nil {
		return cfg, err
	}
	if cfg.Domain = f.domain; f.domain.Zone != "" && f.domain.Region == "" {
		return cfg, cmdutil.BadFlag("zone", f.domain.Zone, "needs --region")
	}
	if _, err := privilege.Lookup(f.taskUser); err != nil {
		return cfg, cmdutil.BadFlag("task-user", f.taskUser, "must be a user of this machine")
	}
	cfg.Process = process.Config{User: f.taskUser, AllowRoot: f.allowRoot, Capabilities: f.grants, AllowCalls: f.calls}
	if err := (process.Config{Capabilities: f.grants}).Validate(); err != nil {
		return cfg, cmdutil.BadFlag("task-capabilities", strings.Join(f.grants, ","), "must be names of capabilities, as in net_bind_service")
	}
	if err := cfg.Process.Validate(); err != nil {
		return cfg, cmdutil.BadFlag("allow-task-calls", strings.Join(f.calls, ","), "must be all, or of "+strings.Join(process.DeniedCalls(), ", "))
	}
	if err := f.keep(&cfg); err != nil {
		return cfg, err
	}
	if err := f.isolation.config(&cfg); err != nil {
		return cfg, err
	}
	if err := f.idle.configure(&cfg); err != nil {
		return cfg, err
	}
	hideFromTasks(&cfg, f.tls.Key, f.creds.dir, f.audit.path, f.images.credentials, f.gossip.keyFile, f.zk.Key)
	if file, ok := strings.CutPrefix(f.creds.token, "file://"); ok {
		hideFromTasks(&cfg, file)
	}
	if cfg.Discovery, err = f.discovery.config(); err != nil {
		return cfg, err
	}
	if cfg.Discovery.AllAddresses, err = allServiceAddresses(f.serviceAddrs); err != nil {
		return cfg, err
	}
	if cfg.Fetch, err = f.fetch(); err != nil {
		return cfg, err
	}
	if cfg.Image, err = f.images.config(); err != nil {
		return cfg, err
	}
	if cfg.TLS, err = f.tls.Config(); err != nil {
		return cfg, err
	}
	if err := cmdutil.MayListen("listen", f.listen, cfg.TLS != nil || f.tls.Insecure); err != nil {
		return cfg, err
	}
	cfg.Fetch.Proxy = cfg.Image.Store.Proxy
	cfg.GPU, err = f.gpus.config(cfg.Resources, cfg.Logger)
	return cfg, err
}

// reachable refuses a slave that masters of other machines would be told to reach at a loopback address; names are looked at when they are dialed.
func (f *slaveFlags) reachable(masters []string) error {
	if host, _, _ := net.SplitHostPort(f.listen); host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return nil
	}
	own, _ := net.InterfaceAddrs()
	for _, a := range masters {
		host, _, _ := net.SplitHostPort(a)
		ip := net.ParseIP(host)
		here := slices.ContainsFunc(own, func(a net.Addr) bool { n, is := a.(*net.IPNet); return is && n.IP.Equal(ip) })
		if ip != nil && !ip.IsLoopback() && !here {
			return cmdutil.BadFlag("listen", f.listen, "must be an address that other machines reach, as --master "+a+" is one; or set --advertise to such an address")
		}
	}
	return nil
}

// checkIdentity checks the flags that decide where the slave's certificate is kept and what it says.
func (f *slaveFlags) checkIdentity() error {
	if f.workDir == "" {
		return cmdutil.BadFlag("work-dir", "", "is required: a directory that survives a restart")
	}
	if f.advertise != "" {
		if err := cmdutil.CheckAddress("advertise", f.advertise); err != nil {
			return err
		}
	}
	return cmdutil.CheckAddress("listen", f.listen)
}

func (f *slaveFlags) run(cmd *cobra.Command) error {
	if runtime.GOOS == "windows" { // before a join token is spent
		_, err := slave.New(slave.Config{})
		return err
	}
	if err := f.checkIdentity(); err != nil {
		return err
	}
	if err := nodedir.CheckSlave(f.workDir); err != nil { // before the credentials are opened
		return err
	}
	f.log.NonBlocking = true // a slave must go on renewing leases while its disk hangs
	log, err := f.log.Logger()
	if err != nil {
		return err
	}
	if !cmdutil.IsZK(f.masters) {
		f.creds.masters = f.masters
	}
	creds, err := f.creds.open(cmd.Context(), &f.tls, f.workDir, cmp.Or(f.advertise, f.listen), access.GroupSlave, log)
	if err != nil {
		return err
	}
	if creds != nil && len(f.masters) == 0 && len(f.gossip.join) == 0 {
		f.masters = creds.Masters()
	}
	cfg, err := f.config(log)
	if err != nil {
		return err
	}
	settings, _ := cmd.Flags().GetString("config") // it may hold a token
	hideFromTasks(&cfg, settings)
	auditor, closeAudit, err := f.audit.open(log)
	if err != nil {
		return err
	}
	defer closeAudit()
	if len(f.masters) == 0 && len(f.gossip.join) == 0 {
		return cmdutil.BadFlag("master", "", "is required, or --join: without either the slave cannot find a master")
	}
	if cmd.Flags().Changed("cluster") { // without it, a slave joins the cluster of any name at --master
		cfg.ClusterName = f.gossip.cluster
	}
	members, err := f.gossip.start(cmd.Context(), gossipSelf{role: "slave", address: cfg.Listen, advertise: cfg.Advertise, logger: cfg.Logger, insecure: f.tls.Insecure})
	if err != nil {
		return err
	}
	defer members.stop()
	if members.node != nil {
		cfg.Discovery.Members = func() map[string][]netip.Addr { return memberNames(members.node.Members()) }
	}
	if cmdutil.IsZK(f.masters) {
		d, err := cmdutil.ZKDetector("master", f.masters, &f.zk, cfg.Logger)
		if err != nil {
			return err
		}
		defer d.Close()
		cfg.Detector = d
	} else if len(f.masters) == 0 {
		cfg.Detector = members.detector()
	}
	s, err := meros.New(meros.Config{NoMaster: true, Credentials: creds, Auditor: auditor, Slave: cfg})
	if err != nil {
		return &cmdutil.UsageError{Err: err}
	}
	return s.Run(cmd.Context())
}
